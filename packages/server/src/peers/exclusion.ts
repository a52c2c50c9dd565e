/**
 * Decides what a member does when peers refuse it: as removed, or because their data come from another restore. A real
 * removal and a forced start look the same, so the member goes by its own quorum. While that works, it never stops.
 * See "A member that its peers refuse" in docs/internals/recovery.md.
 */

import { latin1FromBytes, leaderlessTimeoutsMin } from "@etcd-ts/api";
import { type Message, MessageType } from "@etcd-ts/raft";
import type { Env, Timer } from "../env.js";
import type { Member } from "../member/member.js";
import { replaceFile } from "../storage/backend/directory.js";
import { readOptionalFile } from "../storage/optional-file.js";
import { hexId, parseHexId } from "./identity.js";

/** Why a peer refuses this member. */
export type PeerRefusal = "removed" | "earlier restore" | "later restore";

/** A leader without a quorum steps down within two election timeouts, and its followers notice within two more. */
export const leaderLossTimeouts = 4;

/** It lists the peers beside whose refusal this member's quorum has gone on working. Their word no longer stops it. */
const overruledName = "OVERRULED";
const overruledMax = 16;
/** A peer that runs responds within this time, however long the election timeout is. */
const awaitMsMax = 1000;
const voteTypes: readonly MessageType[] = [
  MessageType.vote,
  MessageType.voteResp,
  MessageType.preVote,
  MessageType.preVoteResp,
];
/** Four types of messages from each of more voters than a cluster has. */
const heldMax = 64;

export interface ExclusionPorts {
  readonly env: Pick<Env, "clock" | "disk" | "logger">;
  readonly member: Member;
  readonly memberDirectory: string;
  isConnected(id: bigint): boolean;
  /** `reason` is undefined for a removal. */
  stop(reason: string | undefined): void;
}

interface Report {
  readonly refusal: PeerRefusal;
  readonly lastMs: number;
  /** Whether the member had a leader at the last report, and since when that has been so while the reports came. */
  readonly hasLeader: boolean;
  readonly sinceMs: number;
}

export class Exclusion {
  readonly #ports: ExclusionPorts;
  readonly #reports = new Map<bigint, Report>();
  /** The peers that a starting member has not heard from yet. */
  readonly #awaited = new Set<bigint>();
  /** The latest message of each type and sender, so that an election goes on without delay. */
  readonly #held = new Map<string, Message>();
  #overruledIds: readonly bigint[] = [];
  #leaderSeenMs = Number.NEGATIVE_INFINITY;
  #timer: Timer | undefined;

  constructor(ports: ExclusionPorts) {
    this.#ports = ports;
  }

  /** The member takes part in no election until each of `awaitedIds` was dialled, or for a second at most. */
  async start(awaitedIds: readonly bigint[]): Promise<void> {
    const { env, member, memberDirectory } = this.#ports;
    const bytes = await readOptionalFile(env.disk, `${memberDirectory}/${overruledName}`);
    this.#overruledIds = (bytes ? latin1FromBytes(bytes).split("\n") : []).flatMap((text) => parseHexId(text) ?? []);
    member.onLeaderChange(() => {
      this.#leaderSeenMs = env.clock.now();
      this.#awaited.clear();
    });
    for (const id of awaitedIds) this.#awaited.add(id);
    if (awaitedIds.length === 0) return;
    this.#timer = env.clock.setTimer(Math.min(member.electionTimeoutMs, awaitMsMax), () => {
      this.#awaited.clear();
      this.#release();
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#held.clear();
  }

  /** Whether Raft must not get this message yet. Lost members that boot together would otherwise elect a leader. */
  holds(message: Message): boolean {
    if (!voteTypes.includes(message.type) || this.#mayVote()) return false;
    if (this.#held.size < heldMax) this.#held.set(`${message.from} ${message.type}`, message);
    return true;
  }

  /** Call this with the result of each attempt to open a stream from a peer. Those that fail are repeated ten times a second. */
  dialled(id: bigint, refusal: PeerRefusal | undefined): void {
    this.#awaited.delete(id);
    if (refusal !== undefined) this.#refused(id, refusal);
    else if (this.#ports.isConnected(id)) this.#reports.delete(id);
    this.#release();
  }

  #refused(id: bigint, refusal: PeerRefusal): void {
    const { env, member } = this.#ports;
    const [nowMs, hasLeader] = [env.clock.now(), this.#hasLeader()];
    const last = this.#currentReports().get(id);
    const sinceMs = last?.hasLeader === hasLeader ? last.sinceMs : nowMs;
    this.#reports.set(id, { refusal, lastMs: nowMs, hasLeader, sinceMs });
    if (hasLeader) this.#leaderSeenMs = nowMs;
    const hasLasted = nowMs - sinceMs >= leaderLossTimeouts * member.electionTimeoutMs;
    const voterIds = member.membership.voters().map((voter) => voter.id);
    // Nobody confirms the only voter, whose files may be an old copy.
    const isAlone = voterIds.length === 1 && voterIds[0] === member.memberId;
    if (isAlone ? this.#counts(id, refusal) : !hasLeader && this.#leavesNoQuorum(voterIds)) return this.#stop(refusal);
    if (!hasLasted || !this.#counts(id, refusal)) return;
    if (hasLeader) this.#overrule(id, refusal);
    else if (this.#isOutsideQuorum()) this.#stop(refusal);
  }

  /** A peer that a restore has left behind says nothing against this member, unless the quorum needs it. */
  #counts(id: bigint, refusal: PeerRefusal): boolean {
    return refusal !== "earlier restore" && !this.#overruledIds.includes(id);
  }

  /** The table of a member that has just joined or has lost its database does not show the quorum. */
  #leavesNoQuorum(voterIds: readonly bigint[]): boolean {
    const reports = this.#currentReports();
    return voterIds.length > 0 && 2 * voterIds.filter((id) => !reports.has(id)).length <= voterIds.length;
  }

  #currentReports(): ReadonlyMap<bigint, Report> {
    const { env, member } = this.#ports;
    const oldestMs = env.clock.now() - leaderLossTimeouts * member.electionTimeoutMs;
    for (const [id, { lastMs }] of this.#reports) if (lastMs < oldestMs) this.#reports.delete(id);
    return this.#reports;
  }

  /** A learner does not notice that its leader is gone, so the connection counts too. */
  #hasLeader(): boolean {
    const { member, isConnected } = this.#ports;
    return member.isLeader || isConnected(member.leader);
  }

  /** It has had no leader since its start, or for so long that a recovery may have been made. */
  #isOutsideQuorum(): boolean {
    const { env, member } = this.#ports;
    const leaderlessMs = env.clock.now() - this.#leaderSeenMs;
    return !this.#hasLeader() && leaderlessMs >= leaderlessTimeoutsMin * member.electionTimeoutMs;
  }

  #mayVote(): boolean {
    if (this.#awaited.size > 0) return false;
    const isRefused = [...this.#currentReports()].some(([id, { refusal }]) => this.#counts(id, refusal));
    return !isRefused || !this.#isOutsideQuorum();
  }

  #release(): void {
    if (this.#held.size === 0 || !this.#mayVote()) return;
    const messages = [...this.#held.values()];
    this.#held.clear();
    for (const message of messages) this.#ports.member.receive(message);
  }

  #stop(refusal: PeerRefusal): void {
    const names = [...this.#currentReports().keys()].map((id) => this.#nameOf(id)).join(", ");
    if (refusal === "removed") {
      this.#ports.env.logger.log("warn", "peers have removed this member, and it has not seen that being committed", {
        peers: names,
        advice:
          "after a recovery or a forced start, its files may have writes that the cluster has lost, so move them aside and do not delete them; see docs/incidents/quorum.md",
      });
      return this.#ports.stop(undefined);
    }
    this.#ports.stop(
      `this member's data do not come from the same restore as those of ${names}: it was not restored with them, or they ` +
        'were not with it. No data was changed. To recover: replace this member ("etcdctl member replace"), or see docs/incidents/backups.md',
    );
  }

  #overrule(id: bigint, refusal: PeerRefusal): void {
    const { env, memberDirectory } = this.#ports;
    const cause =
      refusal === "removed"
        ? "has removed this member in a forced start or a recovery"
        : "was restored without this member";
    env.logger.log("error", `there are two clusters: a peer ${cause}, but this member's quorum works, so it goes on`, {
      peer: this.#nameOf(id),
      "remote-member-id": hexId(id),
      advice: "stop the members of the cluster that you do not want; see docs/incidents/quorum.md",
    });
    this.#overruledIds = [...this.#overruledIds, id].slice(-overruledMax);
    const text = this.#overruledIds.map((each) => `${hexId(each)}\n`).join("");
    replaceFile(env.disk, memberDirectory, overruledName, text).catch((error: unknown) =>
      env.logger.log("warn", "failed to write a file", {
        path: `${memberDirectory}/${overruledName}`,
        error: String(error),
      }),
    );
  }

  #nameOf(id: bigint): string {
    return this.#ports.member.membership.member(id)?.name || hexId(id);
  }
}
