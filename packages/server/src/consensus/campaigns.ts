/** When this member campaigns before Raft's election timeout: as the only voter, at its start, after a leader's death or removal, and in a takeover. */

import { type Message, RaftState } from "@etcd-ts/raft";
import type { Applier } from "./applier.js";
import { DepartingLeader } from "./departing-leader.js";
import { FastFailover } from "./fast-failover.js";
import { ForcedElection } from "./forced-election.js";
import { HeadStart } from "./head-start.js";
import type { Leadership } from "./leadership.js";
import type { ConsensusParts, ConsensusPorts } from "./ports.js";
import type { RaftLoop } from "./raft-loop.js";

interface Node {
  readonly loop: RaftLoop;
  readonly applier: Pick<Applier, "confState">;
  readonly leadership: Pick<Leadership, "leader">;
}

export class Campaigns {
  readonly headStart: HeadStart;
  readonly failover: FastFailover;
  readonly forced: ForcedElection;
  readonly departing: DepartingLeader;
  readonly #parts: ConsensusParts;
  readonly #node: Node;
  /** Whether a campaign that is under way began with this member as the only voter. */
  #beganAlone = false;

  constructor(
    parts: ConsensusParts,
    ports: Pick<ConsensusPorts, "activeSince" | "connectedSince" | "probe" | "supportsRetries">,
    node: Node,
  ) {
    this.#parts = parts;
    this.#node = node;
    const { memberId, clock, logger, random, raft } = parts;
    const { electionTicks, heartbeatMs, preVote } = parts.settings;
    const { loop, applier, leadership } = node;
    const role = (): RaftState => raft.basicStatus().softState.raftState;
    const voters = (): readonly bigint[] => applier.confState.voters;
    this.headStart = new HeadStart({
      ...{ memberId, logger, random, electionTicks, heartbeatMs, preVote, voters },
      hasLeader: () => leadership.leader !== 0n,
      isActive: (id) => ports.activeSince(id) !== undefined,
      campaign: () => {
        // A new campaign would discard the votes that are in flight.
        if (role() !== RaftState.candidate) loop.campaign();
        return role() !== RaftState.follower;
      },
    });
    this.failover = new FastFailover({
      ...{ memberId, clock, logger, heartbeatMs, role, voters },
      electionTimeoutMs: electionTicks * heartbeatMs,
      leader: () => raft.lead,
      connectedSince: (id) => ports.connectedSince(id),
      // A removed leader is as certainly gone as one whose port refuses.
      probe: (id, done) => (parts.membership.isRemoved(id) ? done(true) : ports.probe(id, done)),
      compareLog: (request) => this.#compareLog(request),
      forgetLeader: () => loop.forgetLeader(),
      campaign: () => {
        if (!loop.isSuspended && voters().includes(memberId)) loop.campaign();
      },
      releaseProposals: () => loop.poke(),
    });
    this.forced = new ForcedElection({
      ...{ memberId, electionTicks, raft, voters },
      compareLog: (request) => this.#compareLog(request),
      campaign: () => {
        const { term } = raft;
        if (!loop.isSuspended) loop.campaignAtOnce();
        // The old leader has not agreed, and may go on renewing leases.
        if (raft.term > term) this.failover.noteEarlyElection();
        return raft.term > term;
      },
    });
    this.departing = new DepartingLeader({
      ...{ memberId, clock, logger, voters },
      electionTimeoutMs: electionTicks * heartbeatMs,
      isOurs: (id) => ports.supportsRetries(id) === true,
      probe: (id, done) => ports.probe(id, done),
      campaign: () => loop.campaign(),
    });
  }

  start(): void {
    this.campaignIfAlone();
    if (this.#parts.settings.hastensFirstElection) this.headStart.start();
  }

  /** The only voter campaigns at once, because there is no other leader to wait for. */
  campaignIfAlone(): void {
    const { loop, applier, leadership } = this.#node;
    const { voters } = applier.confState;
    const isDue = leadership.leader === 0n && voters.length === 1 && voters[0] === this.#parts.memberId;
    // Its own vote may be waiting for the disk, and a new campaign would discard it.
    const isUnderWay =
      isDue && this.#beganAlone && this.#parts.raft.basicStatus().softState.raftState !== RaftState.follower;
    this.#beganAlone = isDue;
    if (isDue && !isUnderWay) loop.campaign();
  }

  /** A candidate with an older log cannot get this member's vote, so this member campaigns soon. */
  preVoteRequested(request: Message): void {
    if (this.#compareLog(request) <= 0) return;
    this.headStart.preferred();
    this.#node.loop.hastenElection();
  }

  peerDisconnected(id: bigint): void {
    // Without pre-vote a single follower that is cut off would depose the leader.
    if (this.#parts.settings.preVote) this.failover.peerDisconnected(id);
  }

  /**
   * Positive if this member's last entry is newer than that of the member that requests votes, and 0 if it is the same.
   */
  #compareLog({ logTerm, index }: Message): number {
    const { log } = this.#parts;
    const lastIndex = log.lastIndex();
    const lastTerm = log.term(lastIndex);
    return typeof lastTerm === "number" ? lastTerm - logTerm || lastIndex - index : -1;
  }
}
