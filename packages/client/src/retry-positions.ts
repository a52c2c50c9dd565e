/**
 * Finds out, for each connection, whether writes can be retried safely over it, and keeps the position that their attempts
 * carry. Go etcd and its proxy ignore the headers of a retry, so no write relies on them before a member has confirmed them on
 * that very connection. See docs/internals/retries.md.
 */

import { retries } from "@etcd-ts/api/internal/services";
import { GrpcError, type MetadataEntries, StatusCode, type UnaryRequest, unary } from "@etcd-ts/grpc";
import { Code } from "./errors.js";
import type { ClientClock, Connection } from "./transport.js";

export const keyHeader = "idempotency-key";
export const positionHeader = "retry-position";

/** What a member has given for the writes over one connection. */
export interface RetryGrant {
  readonly position: string;
  /** Random; a key is this, a dot and a number. */
  readonly keyPrefix: string;
}

interface Path {
  /** Undefined where writes cannot be retried. */
  grant: RetryGrant | undefined;
  /** After this time a write renews the grant in the background. After `usableUntilMs` it waits for the renewal. */
  freshUntilMs: number;
  usableUntilMs: number;
  fetching: Promise<RetryGrant | undefined> | undefined;
}

const freshMs = 2_000;
const usableMs = 60_000;
/** Longer than the default PING interval and timeout together, so that the transport finds a dead connection first. */
const fetchTimeoutMs = 20_000;
const echoed: MetadataEntries = [
  [keyHeader, "-"],
  [positionHeader, "-"],
];

const request: UnaryRequest<RetryGrant | undefined> = {
  sizeBytes: 0,
  write: () => {},
  decode: (message) => {
    const { position, keyPrefix } = retries.position.response.decode(message);
    return position === "" ? undefined : { position, keyPrefix };
  },
};

export class RetryPositions {
  readonly #clock: ClientClock;
  readonly #paths: WeakMap<Connection, Path> = new WeakMap();
  #keyCount = 0;

  constructor(clock: ClientClock) {
    this.#clock = clock;
  }

  /**
   * The grant of a connection; a promise when the server has to be asked first. That rejects with an unprocessed `GrpcError` when
   * the connection fails. `metadata` is sent along, for proxies that route or admit calls by it.
   */
  of(connection: Connection, metadata: MetadataEntries): RetryGrant | undefined | Promise<RetryGrant | undefined> {
    const path = this.#pathOf(connection);
    const now = this.#clock.now();
    if (now < path.freshUntilMs) return path.grant;
    if (path.fetching === undefined) {
      path.fetching = this.#fetch(connection, path, metadata).finally(() => {
        path.fetching = undefined;
      });
      // Only a write that waits for the grant needs to see a failure.
      path.fetching.catch(() => {});
    }
    return now < path.usableUntilMs ? path.grant : path.fetching;
  }

  /** Discards a connection's outdated grant, so that its next write waits for a new one. */
  expire(connection: Connection): void {
    const path = this.#pathOf(connection);
    path.freshUntilMs = Number.NEGATIVE_INFINITY;
    path.usableUntilMs = Number.NEGATIVE_INFINITY;
  }

  nextKey({ keyPrefix }: RetryGrant): string {
    return `${keyPrefix}.${(++this.#keyCount).toString(36)}`;
  }

  #pathOf(connection: Connection): Path {
    let path = this.#paths.get(connection);
    if (path === undefined) {
      const never = Number.NEGATIVE_INFINITY;
      path = { grant: undefined, freshUntilMs: never, usableUntilMs: never, fetching: undefined };
      this.#paths.set(connection, path);
    }
    return path;
  }

  async #fetch(connection: Connection, path: Path, metadata: MetadataEntries): Promise<RetryGrant | undefined> {
    const options = { metadata: [...metadata, ...echoed], timeoutMs: fetchTimeoutMs };
    const ask = (): Promise<{ readonly message: RetryGrant | undefined }> =>
      unary(connection, retries.position.path, request, options);
    let keptMs = freshMs;
    try {
      // A call on a connection that has closed is unprocessed. If the second fails like the first, a proxy refuses the method.
      const { message } = await ask().catch((error: unknown) =>
        hasCode(error, Code.unavailable) ? ask() : Promise.reject(error),
      );
      // One prefix for a connection keeps its keys on one of the server's counters.
      path.grant = message && { ...message, keyPrefix: path.grant?.keyPrefix ?? message.keyPrefix };
    } catch (error) {
      if (error instanceof GrpcError && (error.unprocessed || error.code === Code.deadlineExceeded)) {
        throw new GrpcError({ code: Code.unavailable, message: error.message, unprocessed: true });
      }
      path.grant = undefined;
      if (hasCode(error, StatusCode.unimplemented)) keptMs = usableMs;
    }
    path.freshUntilMs = this.#clock.now() + keptMs;
    // Without a grant, the next write waits for another response, unless the server does not implement the method.
    const staysUsable = path.grant !== undefined || keptMs === usableMs;
    path.usableUntilMs = path.freshUntilMs + (staysUsable ? usableMs - freshMs : 0);
    return path.grant;
  }
}

function hasCode(error: unknown, code: number): boolean {
  return error instanceof GrpcError && error.code === code;
}
