/** Streaming calls as Node's streams of messages. */

import { Duplex } from "node:stream";
import { EtcdError as ClientError } from "@etcd-ts/api";
import type { Caller } from "../../caller.js";
import { decodeCopy } from "../../decode-copy.js";
import type { ConnectionCall } from "../../transport.js";
import { type Fields, fromMessage, toMessage } from "./convert.js";
import { castGrpcError } from "./errors.js";

interface Codec {
  readonly typeName: string;
  size(message: object): number;
  encode(message: object, target: Uint8Array, offset: number): number;
}

interface StreamMethod {
  readonly path: string;
  readonly request: Codec;
  readonly response: { readonly typeName: string; decode(bytes: Uint8Array): object };
}

/** Opens the call; with `params` it has this one request. Reading slowly holds the server up. */
export async function openCallStream(
  caller: Caller,
  method: StreamMethod,
  params: Fields | undefined,
  timeoutMs: number | undefined,
): Promise<Duplex & { cancel(): void }> {
  const { request, response } = method;
  let call: ConnectionCall | undefined;
  /** Called when the connection takes more. */
  let drained: (() => void) | undefined;
  const stream = new Duplex({
    objectMode: true,
    read: () => call?.resumeReceiving(),
    write(item: Fields, _encoding, done) {
      const message = toMessage(request.typeName, item);
      const write = (target: Uint8Array, offset: number): void => void request.encode(message, target, offset);
      if (call?.send(request.size(message), write) === false) drained = done;
      else done();
    },
    final(done) {
      call?.halfClose();
      done();
    },
    destroy(error, done) {
      call?.cancel();
      caller.setBusy(false);
      done(error);
    },
  });
  // A stream that is cancelled ends with an error, for which the program need not have a listener.
  stream.on("error", () => {});
  caller.setBusy(true);
  const receiver = {
    onMessage(bytes: Uint8Array): void {
      const item = fromMessage(response.typeName, decodeCopy(response, bytes));
      if (!stream.push(item)) call?.pauseReceiving();
    },
    onDrain(): void {
      const done = drained;
      drained = undefined;
      done?.();
    },
    onEnd(status: { readonly code: number; readonly message: string }): void {
      if (status.code === 0) stream.push(null);
      else stream.destroy(castGrpcError(new ClientError(status)));
    },
  };
  try {
    call = await caller.openStream(method, receiver, { timeoutMs });
  } catch (error) {
    stream.destroy();
    throw error instanceof Error ? castGrpcError(error) : error;
  }
  if (params !== undefined) stream.end(params);
  return Object.assign(stream, { cancel: () => call?.cancel() });
}
