/** Publishes calls on a tracing channel of `node:diagnostics_channel`. Keys, values and metadata are never published. */

import { tracingChannel } from "node:diagnostics_channel";
import { EtcdError } from "@etcd-ts/api";
import { type MetadataEntries, StatusCode } from "@etcd-ts/grpc";
import { Code } from "./errors.js";
import type { CallReceiver, Connection, ConnectionCall } from "./transport.js";

/** The message of the tracing channel `etcd-ts:call`. It is one object for all events of a call. */
export interface TracedCall {
  /** The gRPC service and method, such as `etcdserverpb.KV/Range`. */
  readonly method: string;
  /** It begins empty. What a subscriber of `start` puts here, such as `traceparent`, is sent with every attempt. */
  readonly headers: Record<string, string>;
  /** The server that has responded, or that the last attempt went to. A Unix socket has its path as the address, and no port. */
  readonly server?: { readonly address: string; readonly port?: number } | undefined;
  /** What the call has failed with. It is set from the event `error` on. */
  readonly error?: unknown;
}

/** Gets the connection that a call uses. */
type OnConnection = (connection: Connection) => void;

const channel = tracingChannel<unknown, TracedCall>("etcd-ts:call");
const { start, end, asyncStart, asyncEnd, error } = channel;

/** Not every runtime has `hasSubscribers` on the tracing channel itself. */
export function isTraced(): boolean {
  return (
    start.hasSubscribers ||
    end.hasSubscribers ||
    asyncStart.hasSubscribers ||
    asyncEnd.hasSubscribers ||
    error.hasSubscribers
  );
}

/** Publishes a call that lasts until `work` settles. `work` gets the call's own metadata with the subscribers' headers. */
export async function traced<T>(
  path: string,
  metadata: MetadataEntries | undefined,
  work: (metadata: MetadataEntries, onConnection: OnConnection) => Promise<T>,
): Promise<T> {
  const call: TracedCall = { method: path.slice(1), headers: {} };
  let result: T | undefined;
  // The channel publishes what this function resolves with, so the response stays outside.
  await channel.tracePromise(async () => {
    result = await work(withHeaders(metadata ?? [], call.headers), ({ server }) => Object.assign(call, { server }));
  }, call);
  return result as T;
}

/** Publishes a stream from its opening to its end. Cancelling is the usual way to end one, so it is no error. */
export function tracedStream(
  path: string,
  metadata: MetadataEntries | undefined,
  receiver: CallReceiver,
  open: (metadata: MetadataEntries, receiver: CallReceiver, onConnection: OnConnection) => Promise<ConnectionCall>,
): Promise<ConnectionCall> {
  return new Promise((onOpen, onNotOpen) => {
    const untilEnd = (all: MetadataEntries, onConnection: OnConnection): Promise<void> =>
      new Promise((resolve, reject) => {
        const observed: CallReceiver = {
          onMessage: (message, mayKeep) => receiver.onMessage(message, mayKeep),
          onDrain: () => receiver.onDrain?.(),
          onEnd: (status) => {
            if (status.code === StatusCode.ok || status.code === Code.canceled) resolve();
            else reject(new EtcdError(status));
            receiver.onEnd(status);
          },
        };
        const opening = open(all, observed, onConnection);
        onOpen(opening);
        opening.catch(reject);
      });
    // The receiver is told of a later failure, for which this rejection does nothing.
    traced(path, metadata, untilEnd).catch(onNotOpen);
  });
}

/** A header that the program has set for this call takes precedence. */
function withHeaders(own: MetadataEntries, headers: TracedCall["headers"]): MetadataEntries {
  const isFree = (name: string): boolean => !own.some(([taken]) => taken.toLowerCase() === name.toLowerCase());
  return [...own, ...Object.entries(headers).filter(([name, value]) => typeof value === "string" && isFree(name))];
}
