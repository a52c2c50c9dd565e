/**
 * While commits follow each other closely, a leader saves messages. The followers that make its quorum are sent entries at
 * once, but hear of the commit index once in a period. The others, the spares, are sent their entries only then as
 * well: one wake-up and one sync for many writes.
 *
 * Clients of such a follower would hear of a write up to a period later. So this is done only to quiet ones, for which nobody
 * waits, as each says itself in its answers to heartbeats. Members of Go etcd never say so, and are sent all at once.
 *
 * Nothing is held beyond the end of a period, so that is what a write loses when a follower of the quorum fails.
 * See docs/design/0020-pacing.md.
 */

import { type Message, MessageType, type NodeId, type RawNode } from "@etcd-ts/raft";
import type { Clock, Timer } from "../env.js";

export interface PacingLimits {
  /** The length of a period, in milliseconds; 0 = nothing is ever held. */
  readonly heldMsMax: number;
  /** A member without watchers is quiet this long after the last message of a client, in milliseconds; 0 = each always is. */
  readonly quietAfterMs: number;
}

export const pacingLimits: PacingLimits = { heldMsMax: 10, quietAfterMs: 1000 };

/** `index` of an answer to a heartbeat, which raft neither sets nor reads: nobody waits for what this member applies. */
const quietSign = 1;

/** The answer to a heartbeat, of a member for which nobody waits. */
export function quietAnswer(answer: Message): Message {
  return { ...answer, index: quietSign };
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
    if (receivedBytes !== this.#receivedBytes) this.#heardAtMs = nowMs;
    this.#receivedBytes = receivedBytes;
    return this.#quietAfterMs > 0 && (watchers > 0 || nowMs - this.#heardAtMs < this.#quietAfterMs);
  }
}

/** Commits are close while a period has so many. With a slower disk or network it is better to let all followers race. */
const commitsMin = 2;
/** Close commits before anything is held: a short burst is over before a timer would pay. */
const streakMin = 8;
/** Spares change when one of them was needed so often in a row: among equals, V8 is to optimise one and not all by halves. */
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
  #spares: NodeId[] = [];
  /** Commits in a row for which one of the last spares was needed. */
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

  /** A message of a follower: its answer to a heartbeat, or something that it asks for. */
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
      if (this.#spares.includes(by)) this.release();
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
    const spares = quiet.filter(({ match }) => match < hardState.commit).map(({ id }) => id);
    if (!this.#spares.every((id) => spares.includes(id)) && ++this.#upsets < upsetsMin) return;
    this.#upsets = 0;
    this.#spares = spares;
    this.#held = quiet.map(({ id }) => id);
    for (const id of this.#held) raft.hold(id, this.#spares.includes(id) ? "appends" : "commits");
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
