/**
 * Follower pacing: while commits follow each other closely, a leader sends fewer messages. The followers in its quorum
 * get entries at once, but the commit index only once per period. The others, the paced followers, also get their
 * entries once per period, which costs them one wake-up and one sync for many writes.
 *
 * Clients of such a follower would see a write up to a period later, so only followers without clients are paced. Each
 * reports that in its heartbeat responses. Go members never do, and get everything at once.
 *
 * Nothing is held beyond the end of a period, which bounds the delay when a follower in the quorum fails.
 * See docs/internals/consensus.md.
 */

import { type Message, MessageType, type NodeId, type RawNode } from "@etcd-ts/raft";
import type { Clock, Timer } from "../env.js";

export interface PacingLimits {
  /** The length of a period, in milliseconds; 0 = nothing is ever held. */
  readonly heldMsMax: number;
  /** A member without watchers is quiet this long after the last message of a client, in milliseconds; 0 = always, Infinity = never. */
  readonly quietAfterMs: number;
}

export const pacingLimits: PacingLimits = { heldMsMax: 10, quietAfterMs: 1000 };

/** As leader the member paces nobody, and as follower it never reports that it has no clients. */
export const noPacing: PacingLimits = { heldMsMax: 0, quietAfterMs: Number.POSITIVE_INFINITY };

/** `index` of a response to a heartbeat, which raft neither sets nor reads: nobody waits for what this member applies. */
const quietSign = 1;

/** The response to a heartbeat, of a member for which nobody waits. */
export function quietResponse(response: Message): Message {
  return { ...response, index: quietSign };
}

/** Whether clients wait for what this member applies. */
export class ClientActivity {
  readonly #quietAfterMs: number;
  #receivedBytes = 0;
  #heardAtMs = Number.NEGATIVE_INFINITY;

  constructor({ quietAfterMs }: PacingLimits) {
    this.#quietAfterMs = quietAfterMs;
  }

  /** To be called at each tick. `receivedBytes`: of clients' messages since the start. */
  hasClients(watchers: number, receivedBytes: number, nowMs: number): boolean {
    if (this.#quietAfterMs === Number.POSITIVE_INFINITY) return true;
    if (receivedBytes !== this.#receivedBytes) this.#heardAtMs = nowMs;
    this.#receivedBytes = receivedBytes;
    return this.#quietAfterMs > 0 && (watchers > 0 || nowMs - this.#heardAtMs < this.#quietAfterMs);
  }
}

/** Commits are close while a period has so many. With a slower disk or network it is better to let all followers race. */
const commitsMin = 2;
/** Close commits before anything is held: a short burst is over before a timer would pay. */
const streakMin = 8;
/** The paced followers change when one of them was needed so often in a row: among equals, V8 is to optimise one and not all by halves. */
const upsetsMin = 8;

export interface PacingPorts {
  readonly raft: Pick<RawNode, "hold" | "sendHeld" | "status">;
  readonly clock: Pick<Clock, "now" | "setTimer">;
  /** Raft may have messages to send. */
  released(): void;
}

export class Pacing {
  readonly #ports: PacingPorts;
  readonly #heldMsMax: number;
  readonly #quiet = new Set<NodeId>();
  /** Followers of whom something is held back, and those of them that the quorum does without. */
  #held: NodeId[] = [];
  #paced: NodeId[] = [];
  /** Commits in a row for which one of the last paced followers was needed. */
  #upsets = 0;
  /** Since the period began. */
  #commits = 0;
  /** While nothing is held: close commits of late, and the time of the last. */
  #streak = 0;
  #committedAtMs = Number.NEGATIVE_INFINITY;
  /** Ends the period; runs while anything is held. */
  #timer: Timer | undefined;

  constructor(ports: PacingPorts, { heldMsMax }: PacingLimits) {
    this.#ports = ports;
    this.#heldMsMax = heldMsMax;
  }

  /** A message of a follower: its response to a heartbeat, or something that it asks for. */
  heard({ type, from, index }: Message): void {
    if (type !== MessageType.heartbeatResp || index !== quietSign) {
      if (this.#quiet.delete(from)) this.release();
    } else if (!this.#quiet.has(from)) {
      this.#quiet.add(from);
      // So that it is among those chosen next.
      this.release();
    }
  }

  /** The acknowledgement of a member has completed a quorum. */
  committed(by: NodeId): void {
    if (this.#timer !== undefined) {
      this.#commits++;
      if (this.#paced.includes(by)) this.release();
    } else if (this.#quiet.size > 0) {
      const nowMs = this.#ports.clock.now();
      const isClose = nowMs - this.#committedAtMs < this.#heldMsMax / commitsMin;
      this.#committedAtMs = nowMs;
      // One pause, as for a garbage collection, does not undo all.
      this.#streak = isClose ? Math.min(this.#streak + 1, streakMin) : this.#streak >> 1;
      if (this.#streak === streakMin) this.#hold();
    }
  }

  /** Sends all that is held, and goes on holding. */
  sendHeld(): void {
    if (this.#timer === undefined) return;
    for (const id of this.#held) this.#ports.raft.sendHeld(id);
    this.#ports.released();
  }

  /** Sends all that is held, and holds nothing until commits follow each other closely again. */
  release(): void {
    if (this.#timer === undefined) return;
    for (const id of this.#held) this.#ports.raft.hold(id, "nothing");
    this.sendHeld();
    this.#timer.cancel();
    this.#timer = undefined;
  }

  /** This member leads no more, which has ended all holds in raft, or stops. */
  end(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#quiet.clear();
  }

  /** The quorum of the commit just made is to make the next ones. */
  #hold(): void {
    const { raft } = this.#ports;
    const { progress, hardState } = raft.status();
    const quiet = progress.filter(({ id }) => this.#quiet.has(id));
    const paced = quiet.filter(({ match }) => match < hardState.commit).map(({ id }) => id);
    if (!this.#paced.every((id) => paced.includes(id)) && ++this.#upsets < upsetsMin) return;
    this.#upsets = 0;
    this.#paced = paced;
    this.#held = quiet.map(({ id }) => id);
    for (const id of this.#held) raft.hold(id, this.#paced.includes(id) ? "appends" : "commits");
    this.#beginPeriod();
  }

  #beginPeriod(): void {
    this.#commits = 0;
    this.#timer = this.#ports.clock.setTimer(this.#heldMsMax, () => {
      if (this.#commits < commitsMin) return this.release();
      this.sendHeld();
      this.#beginPeriod();
    });
  }
}
