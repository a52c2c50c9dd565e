/** The deadline, signal and metadata of a call that takes several requests, as one value that each of them gets. */

import { EtcdError } from "@etcd-ts/api";
import type { MetadataEntries } from "@etcd-ts/grpc";
import { bounded } from "./bounds.js";
import type { CallOptions } from "./caller.js";
import { type Loop, leavable } from "./leavable.js";
import { keyHeader, positionHeader } from "./retry-positions.js";
import type { ClientClock } from "./transport.js";

/** The options of a loop's requests. The signal is also aborted at the deadline, and when the loop is left. */
export interface LoopCall extends CallOptions {
  readonly signal: AbortSignal;
}

/**
 * The options for the requests of a call that begins now. `timeoutMs` is the time that is left when it is read, so copy the
 * result only when a request is made. If the call has no timeout, each request has the client's.
 */
export function wholeCall<Signal extends CallOptions["signal"]>(
  clock: ClientClock,
  { signal, timeoutMs, metadata }: CallOptions & { readonly signal?: Signal },
): CallOptions & { readonly signal: Signal } {
  const deadline = timeoutMs === undefined ? undefined : clock.now() + timeoutMs;
  return {
    signal: signal as Signal,
    metadata: sharedMetadata(metadata),
    get timeoutMs() {
      return deadline === undefined ? undefined : Math.max(0, deadline - clock.now());
    },
  };
}

/** A loop that is one call from now until it ends. */
export function loopCall<T>(
  clock: ClientClock,
  options: CallOptions,
  generate: (call: LoopCall) => AsyncGenerator<T, void, undefined>,
): Loop<T> {
  const { timeoutMs, metadata } = options;
  return leavable(clock, options, (signal) => generate(wholeCall(clock, { signal, timeoutMs, metadata })));
}

/** Waits for a request that comes before the call's write. If it fails, the write has certainly not been done. */
export function beforeWrite<T>(request: Promise<T>, { signal }: CallOptions): Promise<T> {
  return request.catch((error: unknown) => {
    if (signal?.aborted === true || !(error instanceof EtcdError) || error.outcome === "notDone") throw error;
    throw new EtcdError({ code: error.code, message: error.message, outcome: "notDone" }, error.cause);
  });
}

/** Waits for the asynchronous checks of a write's values. Resolves with the write's options, which have the time that is left. */
export async function afterChecks<Options extends CallOptions>(
  client: { readonly clock: ClientClock; readonly timeoutMs: number | undefined },
  checks: readonly Promise<unknown>[],
  options: Options,
): Promise<Options> {
  const { signal, timeoutMs = client.timeoutMs } = options;
  const call = wholeCall(client.clock, { signal, timeoutMs });
  await beforeWrite(
    bounded(client.clock, call, (bounds) => bounds.race(Promise.all(checks))),
    call,
  );
  return options.timeoutMs === undefined ? options : { ...options, timeoutMs: call.timeoutMs };
}

/** Leaves out a program's idempotency key. It names one request, and the server would refuse it on the next. */
export function sharedMetadata(metadata: MetadataEntries | undefined): MetadataEntries | undefined {
  return metadata?.filter(([name]) => name.toLowerCase() !== keyHeader && name.toLowerCase() !== positionHeader);
}
