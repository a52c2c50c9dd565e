/**
 * What a leader holds back from quiet followers (quiet.ts) while commits follow each other closely:
 * - A commit notice, which is an append without entries, waits for the next append. That saves both members a wake-up.
 * - The paced followers, which the quorum does not need, get their entries once per period. That costs them one wake-up
 *   and one sync for many writes.
 *
 * All that is held leaves at the end of the period, which bounds the delay when a follower in the quorum fails.
 * See docs/internals/peer-messages.md.
 */

import { type Message, MessageType, type NodeId, type RawNode } from "@etcd-ts/raft";
import type { Clock, Timer } from "../env.js";
import { hasQuietMark } from "./quiet.js";

export interface PacingLimits {
  /** The length of a period, in milliseconds; 0 = nothing is ever held. */
  readonly heldMsMax: number;
  /**
   * For this many milliseconds, a follower is not quiet after a serializable read, and is not paced after a request to the
   * leader. With 0, watchers do not count either. With Infinity, the member is never quiet.
   */
  readonly quietAfterMs: number;
}

export const pacingLimits: PacingLimits = { heldMsMax: 10, quietAfterMs: 1000 };

/** As leader the member paces nobody, and as follower it is never quiet. */
export const noPacing: PacingLimits = { heldMsMax: 0, quietAfterMs: Number.POSITIVE_INFINITY };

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
  /** Sends notices that no append has replaced in time. */
  send(notices: readonly Message[]): void;
}

interface Follower {
  isQuiet: boolean;
  /** Whether it is quiet and has made no recent request. The next request would have to wait for the held entries. */
  mayBePaced: boolean;
  requestedAtMs: number;
}

export class Pacing {
  readonly #ports: PacingPorts;
  readonly #limits: PacingLimits;
  readonly #followers = new Map<NodeId, Follower>();
  /** The number of followers that may be paced. */
  #candidateCount = 0;
  readonly #notices = new Map<NodeId, Message>();
  /** Whether the next messages announce a commit that followed closely on the one before. */
  #mayHoldNotices = false;
  #isPacing = false;
  /** The followers that are paced, or were paced last. */
  #paced: NodeId[] = [];
  /** Commits in a row for which one of the last paced followers was needed. */
  #upsets = 0;
  /** Commits since the period began. */
  #commits = 0;
  /** The number of recent frequent commits. */
  #streak = 0;
  #committedAtMs = Number.NEGATIVE_INFINITY;
  /** Ends the period. It runs during pacing, and while a notice is held. */
  #timer: Timer | undefined;

  constructor(ports: PacingPorts, limits: PacingLimits) {
    this.#ports = ports;
    this.#limits = limits;
  }

  /** Called with each response to an append that Raft has taken. */
  acknowledged(response: Message): void {
    const { from } = response;
    let follower = this.#followers.get(from);
    if (follower === undefined) {
      follower = { isQuiet: false, mayBePaced: false, requestedAtMs: Number.NEGATIVE_INFINITY };
      this.#followers.set(from, follower);
    }
    follower.isQuiet = hasQuietMark(response);
    if (!follower.isQuiet && this.#notices.has(from)) this.#sendNotices();
    const { isQuiet, requestedAtMs } = follower;
    this.#allowPacing(follower, isQuiet && this.#ports.clock.now() - requestedAtMs >= this.#limits.quietAfterMs);
  }

  /** Called with a follower's proposal or ReadIndex request. */
  requested({ type, from }: Message): void {
    const follower = this.#followers.get(from);
    if (follower === undefined) return;
    // The proposal may be committed before this follower's next acknowledgement arrives.
    if (type === MessageType.prop) follower.isQuiet = false;
    follower.requestedAtMs = this.#ports.clock.now();
    this.#allowPacing(follower, false);
  }

  /** The acknowledgement of a member has completed a quorum. */
  committed(by: NodeId): void {
    const { heldMsMax } = this.#limits;
    const nowMs = this.#ports.clock.now();
    const gapMs = nowMs - this.#committedAtMs;
    this.#committedAtMs = nowMs;
    this.#commits++;
    // An occasional write is announced at once, because no append is likely to follow it.
    this.#mayHoldNotices = gapMs < 2 * heldMsMax;
    // A single pause, such as a garbage collection, only halves the streak.
    this.#streak = gapMs < heldMsMax / commitsMin ? Math.min(this.#streak + 1, streakMin) : this.#streak >> 1;
    if (this.#isPacing) {
      if (this.#paced.includes(by)) this.release();
    } else if (this.#streak === streakMin && this.#candidateCount > 0) this.#beginPacing();
  }

  /** Returns what is to be sent now in place of `messages`. */
  filter(messages: readonly Message[]): readonly Message[] {
    const sent: Message[] = [];
    for (const message of messages) {
      const { type, to } = message;
      if (type !== MessageType.app) {
        // A follower that asked for a read index, or that is to take over, needs the commit index now.
        const notice = type === MessageType.heartbeat ? undefined : this.#takeNotice(to);
        if (notice !== undefined) sent.push(notice);
        sent.push(message);
      } else if (this.#mayHoldNotices && message.entries.length === 0 && this.#followers.get(to)?.isQuiet === true) {
        this.#notices.set(to, message);
      } else {
        this.#notices.delete(to);
        sent.push(message);
      }
    }
    this.#mayHoldNotices = false;
    this.#updateTimer();
    return sent;
  }

  /** Sends the held entries, and goes on pacing. */
  sendHeld(): void {
    if (!this.#isPacing) return;
    for (const id of this.#paced) this.#ports.raft.sendHeld(id);
    this.#ports.released();
  }

  /** Sends the held entries, and paces nobody until commits follow each other closely again. */
  release(): void {
    if (!this.#isPacing) return;
    for (const id of this.#paced) this.#ports.raft.hold(id, "nothing");
    this.sendHeld();
    this.#isPacing = false;
    this.#updateTimer();
  }

  /** Sends the notices and forgets the followers. Raft's holds end with the leadership, or else with `release` before. */
  reset(): void {
    this.#isPacing = false;
    this.#sendNotices();
    this.#updateTimer();
    this.#followers.clear();
    this.#candidateCount = 0;
  }

  /** After a change, the paced followers are chosen anew. */
  #allowPacing(follower: Follower, mayBePaced: boolean): void {
    if (follower.mayBePaced === mayBePaced) return;
    follower.mayBePaced = mayBePaced;
    this.#candidateCount += mayBePaced ? 1 : -1;
    this.release();
  }

  /** The quorum that made the last commit is expected to make the next ones. */
  #beginPacing(): void {
    const { raft } = this.#ports;
    const { progress, hardState } = raft.status();
    const behind = progress.filter(({ match }) => match < hardState.commit).map(({ id }) => id);
    const paced = behind.filter((id) => this.#followers.get(id)?.mayBePaced);
    if (!this.#paced.every((id) => paced.includes(id)) && ++this.#upsets < upsetsMin) return;
    this.#upsets = 0;
    this.#commits = 0;
    this.#paced = paced;
    this.#isPacing = true;
    for (const id of paced) raft.hold(id, "appends");
    this.#updateTimer();
  }

  #takeNotice(to: NodeId): Message | undefined {
    const notice = this.#notices.get(to);
    this.#notices.delete(to);
    return notice;
  }

  #sendNotices(): void {
    if (this.#notices.size === 0) return;
    const notices = [...this.#notices.values()];
    this.#notices.clear();
    this.#updateTimer();
    this.#ports.send(notices);
  }

  #updateTimer(): void {
    if (this.#isPacing || this.#notices.size > 0) {
      this.#timer ??= this.#ports.clock.setTimer(this.#limits.heldMsMax, this.#endPeriod);
    } else {
      this.#timer?.cancel();
      this.#timer = undefined;
    }
  }

  readonly #endPeriod = (): void => {
    this.#timer = undefined;
    this.#sendNotices();
    if (this.#commits < commitsMin) this.release();
    else this.sendHeld();
    this.#commits = 0;
    this.#updateTimer();
  };
}
