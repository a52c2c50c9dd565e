/**
 * Sends renewals to the leader: together if it takes batches, and one by one otherwise. A renewal only ever gets the
 * response to a request that was sent after it had arrived.
 *
 * Source of the single request: etcd server/lease/leasehttp/http.go, server/etcdserver/v3_server.go LeaseRenew.
 */

import { lease, messageBytes } from "@etcd-ts/api";
import { decodeLeaseKeepAliveResponse } from "@etcd-ts/api/etcdserverpb";
import type { PostResponse, Timer } from "../env.js";
import type { RenewOptions, RenewOutcome } from "../member/leases.js";
import type { Refusal } from "../refusal.js";
import { askLeader, type LeaderLookup } from "./leader-requests.js";
import { batchLeasesMax, batchPath, decodeResults, encodeBatch, waitingBatchPath } from "./renewal-batch.js";
import { type RenewalTimes, UnansweredRenewals } from "./unanswered-renewals.js";

export interface LeaseLookup extends LeaderLookup, RenewalTimes {
  /** A request without a response for this long is repeated on a new connection. */
  readonly repeatAfterMs: number;
  /** How long a renewal may wait for others to join it. */
  readonly gatherMs: number;
  /** Undefined while no leader is known. */
  leaderTakesBatches(): boolean | undefined;
}

interface Renewal {
  readonly id: bigint;
  done(result: RenewOutcome): void;
}

export const protobuf: Readonly<Record<string, string>> = { "content-type": "application/protobuf" };
const binary = { "content-type": "application/octet-stream" };
/** What a server without the route responds, such as a leader that has just been rolled back. */
const unknownRouteStatuses: readonly number[] = [400, 403, 404, 405, 501];

export class RenewalForwarder {
  readonly unanswered: UnansweredRenewals;
  readonly #lookup: LeaseLookup;
  #gathered: Renewal[] = [];
  #isUrgent = false;
  #timer: Timer | undefined;
  /** The last batch that was sent, until its first response. */
  #inFlight: readonly Renewal[] | undefined;
  /** The callers of the single requests that wait for a connection. A client that renews again thus adds nothing to a backlog. */
  readonly #queued = new Map<bigint, Renewal["done"][]>();

  constructor(lookup: LeaseLookup) {
    this.#lookup = lookup;
    this.unanswered = new UnansweredRenewals(lookup);
  }

  renew(id: bigint, caller: Renewal["done"], { isUrgent }: RenewOptions = { isUrgent: true }): void {
    const done = this.unanswered.countRenewal(caller);
    const { clock, gatherMs, requestTimeoutMs } = this.#lookup;
    if (this.#lookup.leaderTakesBatches() === false)
      return this.#sendSingle({ id, done }, clock.now() + requestTimeoutMs);
    if (this.#gathered.push({ id, done }) === batchLeasesMax) return this.#flush();
    this.#timer ??= clock.setTimer(gatherMs, () => this.#flush());
    if (!isUrgent || this.#isUrgent) return;
    this.#isUrgent = true;
    clock.defer(() => this.#flushIfUrgent());
  }

  #flushIfUrgent(): void {
    if (this.#isUrgent && this.#inFlight === undefined) this.#flush();
  }

  #flush(): void {
    const batch = this.#gathered;
    this.#gathered = [];
    this.#isUrgent = false;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#inFlight = batch;
    void this.#sendBatch(batch);
  }

  /** Never rejects. */
  async #sendBatch(batch: readonly Renewal[]): Promise<void> {
    const { clock, requestTimeoutMs } = this.#lookup;
    const deadlineMs = clock.now() + requestTimeoutMs;
    const open = { renewals: batch, deadlineMs };
    try {
      let takesBatches = await this.unanswered.countBatch(this.#ask(batchPath, open)).finally(() => {
        if (this.#inFlight === batch) this.#inFlight = undefined;
        this.#flushIfUrgent();
      });
      if (takesBatches && open.renewals.length > 0) takesBatches = await this.#ask(waitingBatchPath, open);
      if (!takesBatches) for (const renewal of open.renewals) this.#sendSingle(renewal, deadlineMs);
    } catch (refusal) {
      for (const { done } of open.renewals) done({ refusal: refusal as Refusal });
    }
  }

  /** Takes the renewals that get a result out of `open`. False if the leader takes no batches. */
  #ask(path: string, open: { renewals: readonly Renewal[]; readonly deadlineMs: number }): Promise<boolean> {
    const lookup = this.#lookup;
    const ids = (): bigint[] => open.renewals.map(({ id }) => id);
    const judge = ({ status, body }: PostResponse): boolean | undefined => {
      if (status !== 200) return unknownRouteStatuses.includes(status) ? false : undefined;
      const results = decodeResults(body, ids());
      if (results === undefined) return false;
      const { renewals } = open;
      open.renewals = renewals.filter((_, index) => results[index] === undefined);
      for (const [index, result] of results.entries()) {
        // Outside the promise, so that an exception of the caller's is not taken for a refusal.
        if (result !== undefined) lookup.clock.defer(() => renewals[index]?.done(result));
      }
      return path === batchPath || open.renewals.length === 0 ? true : undefined;
    };
    const request = {
      ...{ path, headers: binary, deadlineMs: open.deadlineMs, repeatAfterMs: lookup.repeatAfterMs },
      body: () => encodeBatch(ids()),
      instead: () => (lookup.leaderTakesBatches() === false ? false : undefined),
    };
    return askLeader<boolean>(lookup, request, judge);
  }

  #sendSingle({ id, done }: Renewal, deadlineMs: number): void {
    const queued = this.#queued.get(id);
    if (queued !== undefined) return void queued.push(done);
    const callers = [done];
    const onQueued = (isQueued: boolean): void => {
      if (isQueued) this.#queued.set(id, callers);
      else if (this.#queued.get(id) === callers) this.#queued.delete(id);
    };
    const body = (): Uint8Array => {
      // The attempt before may still wait for a connection to a former leader.
      onQueued(false);
      return messageBytes(lease.leaseKeepAlive.request, { id });
    };
    const end = (result: RenewOutcome): void => {
      onQueued(false);
      for (const caller of callers) caller(result);
    };
    const { repeatAfterMs } = this.#lookup;
    const request = { path: "/leases", headers: protobuf, body, deadlineMs, repeatAfterMs, onQueued };
    askLeader<RenewOutcome>(this.#lookup, request, (response) => {
      if (response.status === 404) return { refusal: "leaseNotFound" };
      if (response.status !== 200) return undefined;
      const decoded = decodeLeaseKeepAliveResponse(response.body);
      return decoded.id === id ? { ttl: decoded.ttl } : undefined;
    }).then(end, (refusal: Refusal) => end({ refusal }));
  }
}
