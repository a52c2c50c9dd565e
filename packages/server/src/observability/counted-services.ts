/** Counts the calls of a service table, as grpc-prometheus and etcd's own interceptors do. */

import { methodsByPath } from "@etcd-ts/api";
import { retries } from "@etcd-ts/api/services";
import type { CallObserver, MethodHandler, ServerCall, ServiceTable, StatusCode } from "@etcd-ts/grpc";
import type { Cell } from "../metrics/labelled.js";
import type { GrpcMethodMetrics, MemberMetrics } from "../metrics/member-metrics.js";
import { type CallListener, CallListeners } from "./telemetry/call-listeners.js";

/** Returns the monotonic time in milliseconds. */
export type Now = () => number;

/**
 * The same table, with every call and message counted, and told to `listeners`. Methods that are not etcd's pass
 * uncounted.
 */
export function countCalls(
  services: ServiceTable,
  metrics: MemberMetrics,
  now: Now,
  listeners: readonly CallListener[] = [],
): ServiceTable {
  const counted = new Map<string, MethodHandler>();
  for (const [path, handler] of services) {
    const counts = metrics.grpcMethods.get(path);
    const method = methodsByPath.get(path);
    if (counts === undefined || method === undefined) {
      counted.set(path, handler);
      continue;
    }
    const observer = new CallCounts(metrics, counts, now);
    // The SDK asks for positions by itself, and no data is read or changed, so only the metrics show these calls.
    const listening = path === retries.position.path ? [] : listeners.filter((listener) => listener.hears(method));
    const combined = listening.length === 0 ? observer : new CallListeners(observer, method, listening);
    counted.set(path, { ...handler, observer: combined });
  }
  return counted;
}

/** Series of client versions that are kept apart; a cluster's clients have a handful. */
const clientVersionsMax = 64;

/** Counts the calls of one method. */
class CallCounts implements CallObserver {
  readonly #metrics: MemberMetrics;
  readonly #method: GrpcMethodMetrics;
  readonly #now: Now;
  /** The cell of the version seen last, since a client sends the same one with each call. */
  #version: string | undefined;
  #requests: Cell | undefined;

  constructor(metrics: MemberMetrics, method: GrpcMethodMetrics, now: Now) {
    this.#metrics = metrics;
    this.#method = method;
    this.#now = now;
  }

  /** Returns when the call arrived. */
  started(call: ServerCall): number {
    this.#method.started++;
    const version = call.header("client-api-version") ?? "unknown";
    if (version !== this.#version || this.#requests === undefined) {
      this.#version = version;
      // Any client may send any text, and a series is kept for ever.
      const { clientRequests } = this.#metrics;
      const isKept = /^\d{1,3}(\.\d{1,3}){1,2}$/.test(version) && clientRequests.size < clientVersionsMax;
      const type = this.#method.type === "unary" ? "unary" : "stream";
      this.#requests = clientRequests.with(isKept ? version : "unknown", type);
    }
    this.#requests.value++;
    return call.arrivedMs;
  }

  received(message: Uint8Array): void {
    this.#method.messagesReceived++;
    this.#metrics.clientReceivedBytes += message.length;
  }

  sent(sizeBytes: number): void {
    this.#method.messagesSent++;
    this.#metrics.clientSentBytes += sizeBytes;
  }

  ended(code: StatusCode, startedAt: number): void {
    const { handled, handlingSeconds, type } = this.#method;
    // As grpc-ecosystem's collector has it, which counts a response whether there is one or not.
    if (type === "unary" && code !== 0) this.#method.messagesSent++;
    handled[code] = (handled[code] ?? 0) + 1;
    handlingSeconds?.observe((this.#now() - startedAt) / 1000);
  }
}
