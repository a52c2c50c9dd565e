/**
 * Reports each call to listeners: the audit log, traces and slow calls. It uses the transports' observer, so it costs
 * nothing without listeners, and sees every call: over gRPC or the gateway, served or refused at admission.
 */

import type { AnyMethod } from "@etcd-ts/api";
import type { CallObserver, ServerCall, StatusCode } from "@etcd-ts/grpc";

/** A listener's record of one call. */
export interface CallRecord {
  /** A message arrived; a view that is valid during the call. */
  received(message: Uint8Array): void;
  sent?(sizeBytes: number): void;
  ended(code: StatusCode): void;
}

export interface CallListener {
  hears(method: AnyMethod): boolean;
  /** Returns undefined if the listener ignores this call. */
  begin(call: ServerCall, method: AnyMethod): CallRecord | undefined;
}

/** A call and its handle in `counts`. */
interface OpenCall {
  readonly counted: number;
  readonly records: readonly CallRecord[];
}

export class CallListeners implements CallObserver {
  readonly #counts: CallObserver;
  readonly #method: AnyMethod;
  readonly #listeners: readonly CallListener[];
  /** Indexed by the handle that the transport holds. A slot is reused once its call has ended. */
  readonly #open: (OpenCall | undefined)[] = [];
  readonly #free: number[] = [];

  constructor(counts: CallObserver, method: AnyMethod, listeners: readonly CallListener[]) {
    this.#counts = counts;
    this.#method = method;
    this.#listeners = listeners;
  }

  /**
   * A call that no listener records keeps the number that `counts` gave it, which is not negative; others get one below
   * 0.
   */
  started(call: ServerCall): number {
    let records: CallRecord[] | undefined;
    for (const listener of this.#listeners) {
      const record = listener.begin(call, this.#method);
      if (record !== undefined) records = [...(records ?? []), record];
    }
    const counted = this.#counts.started(call);
    if (records === undefined && counted >= 0) return counted;
    const place = this.#free.pop() ?? this.#open.length;
    this.#open[place] = { counted, records: records ?? [] };
    return ~place;
  }

  received(message: Uint8Array, known: number): void {
    if (known >= 0) return this.#counts.received(message, known);
    const open = this.#open[~known];
    if (open === undefined) return;
    this.#counts.received(message, open.counted);
    for (const record of open.records) record.received(message);
  }

  sent(sizeBytes: number, known = 0): void {
    this.#counts.sent(sizeBytes);
    if (known < 0) for (const record of this.#open[~known]?.records ?? []) record.sent?.(sizeBytes);
  }

  ended(code: StatusCode, known: number): void {
    if (known >= 0) return this.#counts.ended(code, known);
    const open = this.#open[~known];
    if (open === undefined) return;
    this.#open[~known] = undefined;
    this.#free.push(~known);
    this.#counts.ended(code, open.counted);
    for (const record of open.records) record.ended(code);
  }
}
