/**
 * The one kind of queue in which requests wait. It is bounded, serves its flows in equal shares of cost and each flow in the order
 * of arrival, and applies the overload rule to the calls that leave it. The cost of a request is charged after it has left, so it
 * may be measured. The owner limits the work in flight.
 *
 * Source: Shreedhar and Varghese, "Efficient Fair Queuing using Deficit Round Robin".
 */

import type { Clock } from "../env.js";
import type { Histogram } from "../metrics/histogram.js";
import type { Cell } from "../metrics/labelled.js";
import type { QueueMetrics } from "../metrics/queue-metrics.js";
import { fullQueue, overload, type QueueLimits, type QueueName, quantumMs, queueLimits } from "./limits.js";
import type { Overload, TimedCall } from "./overload.js";

/** Whose request it is: a user, else the name in a client certificate, else a connection. */
export type Flow = string;
/** The flow of work that no client is charged for. */
export const memberFlow: Flow = "";

export interface Queued<Item> {
  readonly flow: Flow;
  readonly item: Item;
  readonly bytes: number;
  readonly sinceMs: number;
  readonly timed: Timed | undefined;
  /** `shift` clears it if the call has ended, or is refused now. */
  mayBegin: boolean;
}

/** A call, and the rule for its kind. */
export interface Timed {
  readonly call: TimedCall;
  readonly rule: Overload;
}

/** A queue whose items come here next. */
export interface EarlierQueue {
  /** The waiting items of one flow, or of all. */
  depth(flow?: Flow): number;
}

interface FlowState<Item> {
  readonly flow: Flow;
  readonly waiting: Fifo<Queued<Item>>;
  bytes: number;
  /** The flow is served while this is positive. */
  creditMs: number;
}

export class FairQueue<Item> {
  readonly #limits: Required<QueueLimits>;
  readonly #clock: Pick<Clock, "now"> | undefined;
  readonly #series: { readonly depth: Cell; readonly rejections: Cell; readonly waits: Histogram } | undefined;
  /** A flow with nothing waiting stays until it has paid its debt, or until the whole queue is empty. */
  readonly #flows = new Map<Flow, FlowState<Item>>();
  #round = new Fifo<FlowState<Item>>();
  #depth = 0;
  #waitingFlows = 0;
  #bytes = 0;

  /** `bytesMax` lowers the queue's limit in bytes, if it has one. */
  constructor(name: QueueName, clock?: Pick<Clock, "now">, metrics?: QueueMetrics, bytesMax: number = Infinity) {
    const limits = queueLimits[name];
    const lowered = limits.bytesMax === undefined ? Infinity : Math.min(limits.bytesMax, bytesMax);
    this.#limits = { depthMax: Infinity, flowDepthMax: Infinity, ...limits, bytesMax: lowered };
    this.#clock = clock;
    this.#series = metrics && {
      depth: metrics.depth.with(name),
      rejections: metrics.rejections.with(name),
      waits: metrics.waitSeconds.with(name),
    };
  }

  get depth(): number {
    return this.#depth;
  }

  /** What the waiting items keep in memory. */
  get bytes(): number {
    return this.#bytes;
  }

  depthOf(flow: Flow): number {
    return this.#depth === 0 ? 0 : (this.#flows.get(flow)?.waiting.length ?? 0);
  }

  /** About how many items would leave before a further one of the flow. It is 0 for a flow that has none waiting. */
  aheadOf(flow: Flow, earlier?: EarlierQueue): number {
    const own = this.depthOf(flow) + (earlier?.depth(flow) ?? 0);
    return Math.min(own * Math.max(1, this.#flows.size), this.#depth + (earlier?.depth() ?? 0));
  }

  /** Whether a new request of the flow must be refused, which is then counted. `push` itself refuses nothing. */
  rejects(flow: Flow): boolean {
    if (this.#depth === 0) return false;
    const depth = this.depthOf(flow);
    const isLight = this.#load(depth, this.#flows.get(flow)?.bytes ?? 0) < fullQueue.flowShare;
    const loadMax = isLight ? fullQueue.overflow : 1;
    if (depth < this.#limits.flowDepthMax && this.#load(this.#depth, this.#bytes) < loadMax) return false;
    if (this.#series !== undefined) this.#series.rejections.value++;
    return true;
  }

  /** `bytes`: what the item keeps in memory. */
  push(flow: Flow, item: Item, bytes = 0, timed?: Timed): void {
    let state = this.#flows.get(flow);
    if (state === undefined) {
      state = { flow, waiting: new Fifo(), bytes: 0, creditMs: quantumMs };
      this.#flows.set(flow, state);
      this.#round.push(state);
    }
    state.waiting.push({ flow, item, bytes, sinceMs: this.#clock?.now() ?? 0, timed, mayBegin: true });
    this.#count(state, 1, bytes);
  }

  /** Takes the next item out; with `isEligible`, the next of a flow that passes it. */
  shift(isEligible?: (flow: Flow) => boolean): Queued<Item> | undefined {
    for (let passed = 0; this.#depth > 0 && passed < this.#round.length;) {
      const state = this.#round.first as FlowState<Item>;
      const mayRun = isEligible?.(state.flow) !== false;
      if (mayRun && state.creditMs > 0 && state.waiting.length > 0) return this.#begin(state);
      this.#round.shift();
      if (state.creditMs > 0 && state.waiting.length === 0) {
        this.#flows.delete(state.flow);
        continue;
      }
      this.#round.push(state);
      if (mayRun) state.creditMs += quantumMs;
      passed = mayRun ? 0 : passed + 1;
    }
    return undefined;
  }

  /** Takes out the oldest items of each flow for as long as they pass the test. */
  shiftWhile(test: (queued: Queued<Item>) => boolean): Queued<Item>[] {
    const taken: Queued<Item>[] = [];
    for (const state of this.#flows.values()) {
      while (state.waiting.first !== undefined && test(state.waiting.first)) taken.push(this.#take(state));
    }
    return taken;
  }

  /** Does nothing while nobody waits: there is then nobody to be fair to. */
  charge(flow: Flow, costMs: number): void {
    const state = this.#flows.get(flow);
    if (state !== undefined) state.creditMs -= costMs;
  }

  #begin(state: FlowState<Item>): Queued<Item> {
    const nowMs = this.#clock?.now() ?? 0;
    const queued = this.#take(state, nowMs);
    const { timed, sinceMs } = queued;
    if (timed === undefined) return queued;
    const own = state.waiting.length;
    // Nothing could be served instead of the last call. A flow with far fewer calls than the others has waited because the
    // queue stood still, and serving it costs them little.
    const othersMean = (this.#depth - own) / Math.max(1, this.#waitingFlows - Math.sign(own));
    const isSpared = this.#depth === 0 || (own + 1) * overload.lightFactor <= othersMean;
    // A flow's only call has delayed nobody, so only this queue counts for it.
    const waitedMs = isSpared ? 0 : nowMs - (own > 0 ? timed.call.arrivedMs : sinceMs);
    queued.mayBegin = timed.rule.begins(timed.call, sinceMs, nowMs, waitedMs);
    return queued;
  }

  #take(state: FlowState<Item>, nowMs: number = this.#clock?.now() ?? 0): Queued<Item> {
    const queued = state.waiting.shift() as Queued<Item>;
    this.#count(state, -1, -queued.bytes);
    this.#series?.waits.observe((nowMs - queued.sinceMs) / 1000);
    if (this.#depth === 0) {
      this.#flows.clear();
      this.#round = new Fifo();
    }
    return queued;
  }

  #count(state: FlowState<Item>, depth: number, bytes: number): void {
    if (state.waiting.length === Math.max(depth, 0)) this.#waitingFlows += depth;
    state.bytes += bytes;
    this.#bytes += bytes;
    this.#depth += depth;
    if (this.#series !== undefined) this.#series.depth.value = this.#depth;
  }

  /** 1 is the limit. */
  #load(depth: number, bytes: number): number {
    return Math.max(depth / this.#limits.depthMax, bytes / this.#limits.bytesMax);
  }
}

/** `Array.prototype.shift` copies a long array. */
class Fifo<Item> {
  #items: (Item | undefined)[] = [];
  #head = 0;

  get length(): number {
    return this.#items.length - this.#head;
  }

  get first(): Item | undefined {
    return this.#items[this.#head];
  }

  push(item: Item): void {
    this.#items.push(item);
  }

  shift(): Item | undefined {
    const item = this.first;
    this.#items[this.#head++] = undefined;
    if (this.#head >= 64 && this.#head >= this.length) {
      this.#items = this.#items.slice(this.#head);
      this.#head = 0;
    }
    return item;
  }
}
