/** A worker's view of the front of its queue: one page of tickets, whatever the backlog. */

import type { KeyValue } from "@etcd-ts/api/mvccpb";
import { Event_EventType } from "@etcd-ts/api/mvccpb";
import { bounded } from "../../bounds.js";
import type { EtcdClient } from "../../client.js";
import { readPairs } from "../../concurrency/queue.js";
import { toText } from "../../keys.js";
import { op } from "../../ops.js";
import type { LoopCall } from "../../whole-call.js";
import { needsNewRead } from "../follow.js";
import { type Layout, nameAt, type Ticket, timeMsOf, wallTimeMs } from "./layout.js";

/** A ticket that nobody had claimed when it was read, or that this worker has claimed without learning of it. */
export interface Candidate extends Ticket {
  /** The value of that claim. */
  readonly token: string | undefined;
}

/** The worker, as the claims show it. */
export interface Claimant {
  readonly lease: bigint;
  /** The names of the tickets whose jobs it is running. */
  busyNames(): ReadonlySet<string>;
}

const pageLimit = 256;
/** A busy worker reads from the front this often, and so finds the jobs of dead workers and those that were committed late. */
const frontMs = 1_000;
/** An idle worker reads again after this time, in case its clock was set or a claim of its own has arrived late. */
const idleMsMax = 10_000;

export class Backlog {
  readonly #client: EtcdClient;
  readonly #layout: Layout;
  #candidates: Candidate[] = [];
  /** The name from which the next page is read. It is undefined at the end of the queue. */
  #from: string | undefined;
  /** The time that a page should cover. etcd counts all keys of a range despite a limit, so an open range costs with the backlog. */
  #spanMs: number = Number.POSITIVE_INFINITY;
  #firstMs = 0;
  #frontReadAt: number = Number.NEGATIVE_INFINITY;
  /** The revision of the last read from the front, and when the next delayed job was due then. */
  #revision = 0;
  #dueMs: number = Number.POSITIVE_INFINITY;

  constructor(client: EtcdClient, layout: Layout) {
    this.#client = client;
    this.#layout = layout;
  }

  /** Up to `count` candidates in their order. It is empty only if a read from the front has just found none. */
  async next(count: number, claimant: Claimant, call: LoopCall): Promise<readonly Candidate[]> {
    const { clock } = this.#client;
    if (clock.now() - this.#frontReadAt >= frontMs) this.rewind();
    for (let isFresh = false; this.#candidates.length === 0;) {
      if (this.#from === undefined && isFresh) break;
      isFresh ||= this.#from === undefined;
      await this.#readPage(claimant, call);
    }
    return this.#candidates.slice(0, count);
  }

  /** The first `count` candidates have been taken, by this worker or by others. */
  drop(count: number): void {
    this.#candidates.splice(0, count);
  }

  /** The next read begins at the front. */
  rewind(): void {
    this.#candidates = [];
    this.#from = undefined;
  }

  /** Resolves when a job may have become ready since `next` found none. */
  wait({ signal: outer, metadata }: LoopCall): Promise<void> {
    const { clock } = this.#client;
    return bounded(clock, { signal: outer }, async (bounds) => {
      const { signal } = bounds;
      const wakeAt = (timeMs: number) =>
        clock.setTimer(Math.max(0, Math.min(timeMs - wallTimeMs(clock), idleMsMax)), () => bounds.end());
      let timer = wakeAt(this.#dueMs);
      let dueMs = Math.min(this.#dueMs, wallTimeMs(clock) + idleMsMax);
      // The values of jobs sort below `dead/`, and are not watched.
      const range = { rangeEnd: this.#layout.end("running"), startRevision: this.#revision + 1 };
      const options = { ...range, signal, metadata, onInterrupted: (error: unknown) => bounds.end(error) };
      try {
        for await (const { events } of this.#client.watch(this.#layout.key("delayed"), options)) {
          const deleted = events.flatMap(({ type, kv }) => (type === Event_EventType.DELETE && kv ? kv : []));
          const created = events.flatMap(({ kv }) => (kv?.version === 1 ? kv : []));
          if (this.#namesIn("ready", created).length > 0 || this.#freesJob(deleted)) return;
          const soonestMs = this.#namesIn("delayed", created).reduce(
            (min, name) => Math.min(min, timeMsOf(name) || min),
            dueMs,
          );
          if (soonestMs === dueMs) continue;
          timer.cancel();
          [dueMs, timer] = [soonestMs, wakeAt(soonestMs)];
        }
      } catch (error) {
        if (!signal.aborted && !needsNewRead(error)) throw error;
      } finally {
        timer.cancel();
        bounds.end();
      }
    });
  }

  /** A job that has ended loses its ticket with its claim. */
  #freesJob(deleted: readonly KeyValue[]): boolean {
    const ended = new Set([...this.#namesIn("ready", deleted), ...this.#namesIn("delayed", deleted)]);
    return this.#namesIn("running", deleted).some((name) => !ended.has(name));
  }

  #namesIn(directory: Ticket["lane"] | "running", pairs: readonly KeyValue[]): string[] {
    const prefix = this.#layout.key(directory);
    return pairs.flatMap(({ key }) => (toText(key).startsWith(prefix) ? this.#layout.nameOf(directory, key) : []));
  }

  async #readPage(claimant: Claimant, call: LoopCall): Promise<void> {
    const layout = this.#layout;
    const { clock } = this.#client;
    const [from, startedAt, nowMs] = [this.#from ?? "", clock.now(), wallTimeMs(clock)];
    const toMs = (from === "" ? this.#firstMs : timeMsOf(from)) + this.#spanMs;
    const to = Number.isFinite(toMs) && nameAt(toMs) > from ? nameAt(toMs) : undefined;
    const due = nameAt(nowMs + 1);
    const page = { limit: pageLimit, keysOnly: true };
    const reads = [
      op.get(layout.key("ready", from), { ...page, rangeEnd: to ? layout.key("ready", to) : layout.end("ready") }),
      op.get(layout.key("delayed", from), { ...page, rangeEnd: layout.key("delayed", to && to < due ? to : due) }),
      op.get(layout.key("running", from), { rangeEnd: to ? layout.key("running", to) : layout.end("running") }),
    ];
    const later = { limit: 1, keysOnly: true, rangeEnd: layout.key("delayed", nameAt(nowMs + idleMsMax)) };
    if (from === "") reads.push(op.get(layout.key("delayed", due), later));
    // A job that ends during the read must not pass for one whose claim has arrived unnoticed.
    const busy = claimant.busyNames();
    const response = await this.#client.kv.txn({ success: reads }, call);
    const lanes = (["ready", "delayed"] as const).map((lane, index) =>
      readPairs(response, index).map(({ key, createRevision }) => ({
        lane,
        name: layout.nameOf(lane, key),
        createRevision,
      })),
    );
    // Beyond the end of a full page, the other lane's tickets would be out of order.
    const [last] = lanes.flatMap((tickets) => tickets[pageLimit - 1]?.name ?? []).sort();
    const tickets = lanes.flat().filter(({ name }) => last === undefined || name <= last);
    // Within a millisecond, the revision knows the order better than the producers' clocks.
    tickets.sort((a, b) => timeMsOf(a.name) - timeMsOf(b.name) || a.createRevision - b.createRevision);
    const claims = new Map(readPairs(response, 2).map((claim) => [layout.nameOf("running", claim.key), claim]));
    this.#candidates = tickets.flatMap(({ lane, name }): Candidate | [] => {
      const claim = claims.get(name);
      const isFree = claim === undefined || (claim.lease === claimant.lease && !busy.has(name));
      return isFree ? { lane, name, token: claim && toText(claim.value) } : [];
    });
    // The next page begins right after the last ticket, and not at `to`, because jobs may still be added in between.
    const end = last ?? tickets.reduce((max, { name }) => (name > max ? name : max), "");
    this.#from = last === undefined && to === undefined ? undefined : end === "" ? from : `${end}\0`;
    const firstMs = timeMsOf(tickets[0]?.name ?? "");
    // After a page that was not full, the next one is open, so that a gap in the times costs one read.
    this.#spanMs = last === undefined ? Number.POSITIVE_INFINITY : 4 * (timeMsOf(last) - firstMs + 1);
    if (this.#candidates.length > 0) this.#firstMs = timeMsOf(this.#candidates[0]?.name ?? "");
    if (from !== "") return;
    const [next] = readPairs(response, 3);
    this.#dueMs = (next && timeMsOf(layout.nameOf("delayed", next.key))) || Number.POSITIVE_INFINITY;
    [this.#revision, this.#frontReadAt] = [response.header.revision, startedAt];
  }
}
