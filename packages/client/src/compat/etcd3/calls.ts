/** What calls are made with, and the port through which builders and service clients make them. */

import type { CallContext, Services } from "./gen/rpc.js";

/** The deadline is the only one of grpc-js's call options that has an effect here. */
export interface CallOptions {
  /** The call times out at this time, given as a Date or in milliseconds since 1970. By default it never does. */
  deadline?: Date | number | undefined;
}

/** Options for every call, or a function that returns them for a given call. */
export type CallOptionsFactory = CallOptions | ((context: CallContext) => CallOptions);

export type ServiceName = keyof typeof Services;

/** Makes calls: the client's connection, or what `client.mock` was given in its place. */
export interface ICallable<_Resource = unknown> {
  /** `params` and the response are messages as in `gen/rpc.ts`. */
  exec<T>(service: ServiceName, method: string, params: unknown, options?: CallOptions): Promise<T>;
  /** `params` undefined: requests are written to the stream. */
  openStream<T>(service: ServiceName, method: string, params: unknown, options?: CallOptions): Promise<T>;
}

/** A call with a stream of responses. */
export interface IResponseStream<T> {
  /** Events of Node's streams, each message as `data`. */
  on(event: "data", fn: (item: T) => void): this;
  /** Events of Node's streams, each message as `data`. */
  on(event: "end", fn: () => void): this;
  /** Events of Node's streams, each message as `data`. */
  on(event: "error", fn: (error: Error) => void): this;
}

/** A call to which messages are written. */
export interface IRequestStream<T> {
  /** Sends a message. */
  write(item: T): void;
  /** Closes the sending side. Responses may still arrive. */
  end(): void;
  /** Cancels the call. */
  cancel(): void;
}

/** A call with many messages both ways. */
export interface IDuplexStream<T, R> extends IRequestStream<T>, IResponseStream<R> {}

/** Returns a call's timeout in milliseconds, or undefined if it has none. */
export function timeoutOf(
  own: CallOptions | undefined,
  defaults: CallOptionsFactory | undefined,
  context: CallContext,
): number | undefined {
  const { deadline } = { ...(typeof defaults === "function" ? defaults(context) : defaults), ...own };
  return deadline === undefined || deadline === Number.POSITIVE_INFINITY ? undefined : Number(deadline) - Date.now();
}
