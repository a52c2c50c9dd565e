/**
 * A client that retries writes has confirmed support on its connection to this proxy, but the member behind it can change, for
 * example when it restarts with Go etcd or an earlier release. Such a member would apply a repeat again, so an attempt with a
 * position goes only over a connection that has given one itself. See docs/internals/retries.md.
 */

import { retries } from "@etcd-ts/api/services";
import type { Connection } from "@etcd-ts/client";
import { GrpcError, type Status, StatusCode, type UnaryRequest, unary } from "@etcd-ts/grpc";
import { forgottenStatus } from "@etcd-ts/server/internal";

export const positionHeader = "retry-position";

/** The end of an attempt that was not sent. `unprocessed`: another connection may take it. */
export type Unsent = Status & { readonly unprocessed: boolean };

const unsupported: Unsent = { code: StatusCode.aborted, message: forgottenStatus.message, unprocessed: false };
const options = {
  metadata: [
    ["idempotency-key", "-"],
    [positionHeader, "-"],
  ],
  timeoutMs: 20_000,
} as const;
const request: UnaryRequest<boolean> = {
  sizeBytes: 0,
  write: () => {},
  decode: (message) => retries.position.response.decode(message).position !== "",
};

/** A connection leads to one process, so a confirmation holds for as long as it does. Refusals are not kept. */
const checks = new WeakMap<Connection, Promise<Unsent | undefined>>();

/** Resolves with undefined when attempts with a position may be sent over this connection. Never rejects. */
export function checkRetrySupport(connection: Connection): Promise<Unsent | undefined> {
  let check = checks.get(connection);
  if (check === undefined) {
    check = ask(connection).then((unsent) => {
      if (unsent !== undefined) checks.delete(connection);
      return unsent;
    });
    checks.set(connection, check);
  }
  return check;
}

async function ask(connection: Connection): Promise<Unsent | undefined> {
  try {
    return (await unary(connection, retries.position.path, request, options)).message ? undefined : unsupported;
  } catch (error) {
    if (!(error instanceof GrpcError)) return unsupported;
    const isLost = error.code === StatusCode.unavailable || error.code === StatusCode.deadlineExceeded;
    return isLost ? { code: StatusCode.unavailable, message: error.message, unprocessed: true } : unsupported;
  }
}
