/**
 * Tracks each configuration change from its proposal until it is in force or refused.
 *
 * Until one change is applied, a leader silently puts an empty entry in the place of any further one. A member that leads
 * therefore holds its change back. A follower cannot know what the leader will do, and that may be Go etcd. So it sends a
 * request without an effect in the same message, as a marker. If the marker is applied and the change was not, the change
 * has certainly been dropped, and it is proposed again.
 */

import { encodeInternalRequest, InternalField, sizeInternalRequest } from "@etcd-ts/api";
import type { ConfChange } from "@etcd-ts/raft";
import type { Refusal } from "../refusal.js";
import { waitLimits } from "../scheduler/limits.js";
import type { ConfChangeOutcome } from "./applier.js";
import type { RaftLoop } from "./raft-loop.js";
import type { RequestIds } from "./request-ids.js";

/** Says why a change must not be made now. It is asked before each attempt, since other changes may have come first. */
export type ConfChangeCheck = () => Refusal | undefined;

interface ConfChangeRequest {
  readonly change: Omit<ConfChange, "id">;
  readonly refusal: ConfChangeCheck | undefined;
}

export interface ConfChangePorts {
  readonly ids: RequestIds;
  readonly loop: Pick<RaftLoop, "hasUnappliedConfChange" | "isLeader" | "isSuspended" | "proposeConfChange" | "term">;
  /** How long a change may still be in flight after the first entry of a new leader has been applied. */
  readonly strayMs: number;
  /** The term of the entry that was applied last. */
  appliedTerm(): number;
  /** Whether there is a leader that has applied the entries of earlier terms. */
  hasWorkingLeader(): boolean;
}

interface Awaited extends ConfChangeRequest {
  readonly done: (outcome: ConfChangeOutcome) => void;
  /** The term in which Raft took the change; undefined while it waits here. */
  term: number | undefined;
  /** The request id of the marker that follows the change, if applying it would prove that the change was dropped. */
  markerId: bigint | undefined;
  /** The time of the last tick before Raft took it. */
  sentAtMs: number;
}

export class ConfChanges {
  readonly #ports: ConfChangePorts;
  /** By request id, in the order of arrival. */
  readonly #awaited = new Map<bigint, Awaited>();
  /** The applied term at the last tick, and the time at which a tick first saw it. */
  #term = 0;
  #termSince = 0;
  #tickedAtMs = 0;

  constructor(ports: ConfChangePorts) {
    this.#ports = ports;
  }

  /**
   * Proposes a change as soon as a leader accepts one. Waits without a timeout until it takes effect or that leader has
   * failed. Returns a function that cancels the wait.
   */
  propose(request: ConfChangeRequest, done: (outcome: ConfChangeOutcome) => void): () => void {
    const { loop, ids } = this.#ports;
    const isFull = this.#awaited.size >= waitLimits.confChanges;
    const reason =
      request.refusal?.() ?? (loop.isSuspended ? "noLeader" : isFull ? "requestTooManyRequests" : undefined);
    if (reason !== undefined) {
      done({ kind: "refused", reason });
      return () => {};
    }
    const id = ids.next();
    this.#awaited.set(id, { ...request, done, term: undefined, markerId: undefined, sentAtMs: 0 });
    if (this.#awaited.size === 1) this.#handOverNext();
    return () => void this.#awaited.delete(id);
  }

  /** Delivers the result of a change, if it was proposed on this member. */
  settle(id: bigint, outcome: ConfChangeOutcome): void {
    const awaited = this.#awaited.get(id);
    this.#awaited.delete(id);
    awaited?.done(outcome);
  }

  /** The entry of a request is applied. */
  entryApplied(id: bigint): void {
    if (this.#awaited.size === 0) return;
    for (const awaited of this.#awaited.values()) {
      if (awaited.markerId !== id) continue;
      awaited.term = undefined;
      awaited.markerId = undefined;
    }
  }

  /** A snapshot has replaced entries that this member never saw. Any change that has been sent may be among them. */
  snapshotInstalled(): void {
    for (const awaited of this.#awaited.values()) awaited.markerId = undefined;
  }

  tick(nowMs: number): void {
    const { loop, strayMs } = this.#ports;
    this.#tickedAtMs = nowMs;
    const appliedTerm = this.#ports.appliedTerm();
    if (appliedTerm !== this.#term) {
      this.#term = appliedTerm;
      this.#termSince = nowMs;
    }
    const isSettled = nowMs - this.#termSince >= strayMs;
    for (const [id, { term }] of this.#awaited) {
      if (term === undefined && loop.isSuspended) this.#refuse(id, "noLeader");
      else if (term !== undefined && term < appliedTerm && isSettled) this.#refuse(id, "timeoutDueToLeaderFail");
    }
    this.#handOverNext();
  }

  stop(): void {
    for (const id of this.#awaited.keys()) this.#refuse(id, "stopped");
  }

  #handOverNext(): void {
    const { loop, ids, strayMs } = this.#ports;
    if (this.#awaited.size === 0 || !this.#ports.hasWorkingLeader() || loop.hasUnappliedConfChange) return;
    // The next change is judged by the result of the one in flight, unless that one seems to be lost.
    const isInFlight = ({ term, sentAtMs }: Awaited): boolean =>
      term !== undefined && this.#tickedAtMs - sentAtMs < strayMs;
    if ([...this.#awaited.values()].some(isInFlight)) return;
    for (const [id, awaited] of this.#awaited) {
      if (awaited.term !== undefined) continue;
      const reason = awaited.refusal?.();
      if (reason !== undefined) {
        this.#refuse(id, reason);
        continue;
      }
      const markerId = loop.isLeader ? undefined : ids.next();
      const following = markerId === undefined ? [] : [markerEntry(markerId)];
      if (loop.proposeConfChange({ ...awaited.change, id }, following) !== undefined) return;
      awaited.term = loop.term;
      awaited.markerId = markerId;
      awaited.sentAtMs = this.#tickedAtMs;
      return;
    }
  }

  #refuse(id: bigint, reason: Refusal): void {
    this.settle(id, { kind: "refused", reason });
  }
}

/** An empty alarm request lists the alarms, which changes nothing and needs no permission. */
function markerEntry(id: bigint): Uint8Array {
  const header = { id, username: "", authRevision: 0 };
  const data = new Uint8Array(sizeInternalRequest(InternalField.alarm, 0, header));
  encodeInternalRequest(InternalField.alarm, 0, header, data, 0);
  return data;
}
