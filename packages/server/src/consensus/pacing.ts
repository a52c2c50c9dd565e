/**
 * Follower pacing: while commits follow each other closely, a leader sends fewer messages. The followers in its quorum
 * get entries at once. The others, the paced followers, get theirs once per period, which costs them one wake-up and one
 * sync for many writes.
 *
 * Clients of such a follower would see a write up to a period later, so only followers without clients are paced. Each
 * reports that in its heartbeat responses. Go members never do, and get everything at once.
 *
 * Nothing is held beyond the end of a period, which bounds the delay when a follower in the quorum fails.
 * See docs/internals/peer-messages.md.
 */

import { type Message, MessageType, type NodeId, type RawNode } from "@etcd-ts/raft";
import type { Clock, Timer } from "../env.js";

export interface PacingLimits {
  /** The length of a period, in milliseconds; 0 = nothing is ever held. */
  readonly heldMsMax: number;
  /**
   * A member without watchers counts as having no clients this many milliseconds after the last client message. 0 means
   * always, and Infinity never.
   */
  readonly quietAfterMs: number;
}

export const pacingLimits: PacingLimits = { heldMsMax: 10, quietAfterMs: 1000 };

/** As leader the member paces nobody, and as follower it never reports that it has no clients. */
export const noPacing: PacingLimits = { heldMsMax: 0, quietAfterMs: Number.POSITIVE_INFINITY };

/**
 * The `index` of a heartbeat response that means "this member has no clients". Raft neither sets nor reads that field.
 */
const quietSign = 1;

/** Marks a heartbeat response as coming from a member without clients. */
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

  /** To be called at each tick. `receivedBytes` is the total size of client messages since the start. */
  hasClients(watchers: number, receivedBytes: number, nowMs: number): boolean {
    if (this.#quietAfterMs === Number.POSITIVE_INFINITY) return true;
    if (receivedBytes !== this.#receivedBytes) this.#heardAtMs = nowMs;
    this.#receivedBytes = receivedBytes;
    return this.#quietAfterMs > 0 && (watchers > 0 || nowMs - this.#heardAtMs < this.#quietAfterMs);
  }
}

/**
 * Commits count as frequent if a period has this many. With a slower disk or network it is better to send to all
 * followers at once and commit with the fastest.
 */
const commitsMin = 2;
/** The number of frequent commits before pacing begins. A shorter burst is over before a timer would pay off. */
const streakMin = 8;
/**
 * The set of paced followers changes only after one of them was needed this many times in a row. Among equally fast
 * followers, it is better that V8 fully optimises one than that it partly optimises all.
 */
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
  /** The quiet followers that the quorum does not need. */
  #paced: NodeId[] = [];
  /** Commits in a row for which one of the last paced followers was needed. */
  #upsets = 0;
  /** Commits since the period began. */
  #commits = 0;
  /** While nothing is held: the number of recent frequent commits, and the time of the last commit. */
  #streak = 0;
  #committedAtMs = Number.NEGATIVE_INFINITY;
  /** Ends the period; runs while anything is held. */
  #timer: Timer | undefined;

  constructor(ports: PacingPorts, { heldMsMax }: PacingLimits) {
    this.#ports = ports;
    this.#heldMsMax = heldMsMax;
  }

  /** Called with a follower's heartbeat response, or with another message that shows that it has clients. */
  heard({ type, from, index }: Message): void {
    if (type !== MessageType.heartbeatResp || index !== quietSign) {
      if (this.#quiet.delete(from)) this.release();
    } else if (!this.#quiet.has(from)) {
      this.#quiet.add(from);
      // End the current holds, so that this follower is considered when the paced followers are next chosen.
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
      // A single pause, such as a garbage collection, only halves the streak.
      this.#streak = isClose ? Math.min(this.#streak + 1, streakMin) : this.#streak >> 1;
      if (this.#streak === streakMin) this.#hold();
    }
  }

  /** Sends all that is held, and goes on holding. */
  sendHeld(): void {
    if (this.#timer === undefined) return;
    for (const id of this.#paced) this.#ports.raft.sendHeld(id);
    this.#ports.released();
  }

  /** Sends all that is held, and holds nothing until commits follow each other closely again. */
  release(): void {
    if (this.#timer === undefined) return;
    for (const id of this.#paced) this.#ports.raft.hold(id, "nothing");
    this.sendHeld();
    this.#timer.cancel();
    this.#timer = undefined;
  }

  /** Called when this member stops, or loses leadership, which has already ended all holds in Raft. */
  end(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#quiet.clear();
  }

  /** Starts pacing. The quorum that made the last commit is expected to make the next ones. */
  #hold(): void {
    const { raft } = this.#ports;
    const { progress, hardState } = raft.status();
    const quiet = progress.filter(({ id }) => this.#quiet.has(id));
    const paced = quiet.filter(({ match }) => match < hardState.commit).map(({ id }) => id);
    if (!this.#paced.every((id) => paced.includes(id)) && ++this.#upsets < upsetsMin) return;
    this.#upsets = 0;
    this.#paced = paced;
    for (const id of paced) raft.hold(id, "appends");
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
