import { createMessage, MemoryStorage, type Message, MessageType, noLimit, RawNode } from "@etcd-ts/raft";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Pacing, pacingLimits } from "./pacing.js";
import { withQuietMark } from "./quiet.js";

const { heldMsMax, quietAfterMs } = pacingLimits;
const clock = {
  now: () => Date.now(),
  setTimer(delayMs: number, callback: () => void) {
    const timeout = setTimeout(callback, delayMs);
    return { cancel: () => clearTimeout(timeout) };
  },
};

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Member 1 leads members 2 and 3, whose answers the test gives. */
class Leader {
  readonly #storage = new MemoryStorage();
  readonly raft: RawNode;
  readonly pacing: Pacing;
  quiet: readonly bigint[];
  readonly #sent: string[] = [];
  /** The last entry that each follower was sent. */
  readonly #reached = new Map<bigint, number>();

  constructor(quiet: readonly bigint[] = [2n, 3n]) {
    const storage = this.#storage;
    const confState = { voters: [1n, 2n, 3n], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
    storage.applySnapshot({ data: undefined, metadata: { index: 1, term: 1, confState } });
    const limits = { electionTick: 10, heartbeatTick: 1, maxSizePerMessage: noLimit, maxInflightMessages: 256 };
    this.raft = new RawNode({ id: 1n, storage, random: () => 0, ...limits });
    const send = (messages) => this.#send(messages);
    this.pacing = new Pacing({ raft: this.raft, clock, released: () => this.#turn(), send }, pacingLimits);
    this.quiet = quiet;
    this.raft.campaign();
    this.step({ type: MessageType.voteResp, from: 2n });
    this.acknowledge([2n, 3n]);
    vi.advanceTimersByTime(quietAfterMs);
  }

  /** Appends since the last call: to whom, and how many entries. */
  sent(): string {
    return this.#sent.splice(0).join(" ");
  }

  /** Each is acknowledged by `answering` in this order, as far as they were sent it. Returns what the last one sent. */
  write(count = 1, { answering = [2n, 3n], afterMs = 0 } = {}): string {
    for (let i = 0; i < count; i++) {
      vi.advanceTimersByTime(afterMs);
      this.sent();
      this.raft.propose(new Uint8Array(1));
      this.#turn();
      this.acknowledge(answering);
    }
    return this.sent();
  }

  acknowledge(followers: readonly bigint[]): void {
    for (const from of followers) this.step({ type: MessageType.appResp, from, index: this.#reached.get(from) ?? 0 });
  }

  step(fields: Partial<Message> & Pick<Message, "type" | "from">): void {
    const { committed, term } = this.raft;
    const plain = createMessage({ to: 1n, term, ...fields });
    const message = this.quiet.includes(plain.from) ? withQuietMark(plain) : plain;
    this.raft.step(message);
    if (message.type === MessageType.appResp) this.pacing.acknowledged(message);
    if (this.raft.committed > committed) this.pacing.committed(fields.from);
    this.#turn();
  }

  #turn(): void {
    while (this.raft.hasReady()) {
      const ready = this.raft.ready();
      this.#storage.append(ready.entries);
      this.#send(this.pacing.filter(ready.messages));
      this.raft.advance();
    }
  }

  #send(messages: readonly Message[]): void {
    for (const { type, to, index, entries } of messages) {
      if (type !== MessageType.app) continue;
      this.#sent.push(`${to}:${entries.length}`);
      this.#reached.set(to, index + entries.length);
    }
  }
}

const asEtcd = "2:1 3:1 2:0 3:0";
const withoutNotices = "2:1 3:1";

/** Member 3 is paced, and three entries behind. Its last notice from before that is still held. */
function pacingLeader(): Leader {
  const leader = new Leader();
  expect(leader.write(9)).toBe(withoutNotices);
  expect(leader.write(3)).toBe("2:1");
  return leader;
}

test("nothing is held while commits are far apart", () => {
  expect([new Leader().write(50, { afterMs: 2 * heldMsMax }), vi.getTimerCount()]).toEqual([asEtcd, 0]);
});

test("only notices are held at a moderate rate and in short bursts, and the last ones leave after a period", () => {
  const leader = new Leader();
  expect(leader.write(50, { afterMs: heldMsMax / 2 })).toBe(withoutNotices);
  for (let i = 0; i < 50; i++) {
    vi.advanceTimersByTime(heldMsMax);
    expect([leader.sent(), vi.getTimerCount()]).toEqual(["2:0 3:0", 0]);
    expect(leader.write(4)).toBe(withoutNotices);
  }
});

test.each([
  [[], asEtcd],
  [[2n], "2:1 3:1 3:0"],
  [[3n], "2:1 2:0"],
])("only of quiet followers is anything held: %s", (quiet, sent) => {
  expect(new Leader(quiet).write(20)).toBe(sent);
});

test("all that is held leaves at the end of each period, and a period without commits is the last", () => {
  const leader = pacingLeader();
  vi.advanceTimersByTime(heldMsMax);
  expect(leader.sent()).toBe("3:0 2:0 3:3");
  expect(leader.write(2)).toBe("2:1");
  vi.advanceTimersByTime(2 * heldMsMax);
  expect([leader.sent(), vi.getTimerCount()]).toEqual(["2:0 3:2", 0]);
  expect(leader.write()).toBe(asEtcd);
});

test("when the follower of the quorum fails, one write waits for the period's end, and the spare takes its place", () => {
  const leader = pacingLeader();
  const { committed } = leader.raft;
  const answering = [3n];
  leader.write(1, { answering });
  expect(leader.raft.committed).toBe(committed);
  vi.advanceTimersByTime(heldMsMax);
  leader.acknowledge(answering);
  expect(leader.write(30, { answering })).toBe("3:1");
  expect(leader.raft.committed).toBe(committed + 31);
});

test("a spare that is the quicker one now and then stays the spare", () => {
  const leader = pacingLeader();
  leader.pacing.release();
  expect(leader.write(5, { answering: [3n, 2n] })).toBe(withoutNotices);
  expect(leader.write(2)).toBe("2:1");
});

test.each([
  ["a read index", MessageType.readIndex, withoutNotices],
  ["a write", MessageType.prop, "2:1 3:1 3:0"],
])("a paced follower that asks for %s gets its entries at once, and is not paced for a while", (_, type, next) => {
  const leader = pacingLeader();
  leader.pacing.requested(createMessage({ type, from: 3n }));
  expect([leader.sent(), leader.write()]).toEqual(["3:3", next]);
  expect(leader.write(quietAfterMs - 1, { afterMs: 1 })).toBe(withoutNotices);
  expect(leader.write(3, { afterMs: 1 })).toBe("2:1");
});

test("an acknowledgement without the mark ends all holds of that follower", () => {
  const leader = pacingLeader();
  leader.quiet = [];
  leader.acknowledge([2n, 3n]);
  expect([leader.sent(), leader.write(20), vi.getTimerCount()]).toEqual(["3:0 2:0 3:3", asEtcd, 0]);
});

test("a probe is not held", () => {
  const leader = pacingLeader();
  leader.raft.reportUnreachable(3n);
  expect(leader.write(1, { answering: [] })).toBe("2:1 3:4");
});

test("holds end with the leadership", () => {
  const leader = pacingLeader();
  leader.step({ type: MessageType.heartbeat, from: 2n, term: 5 });
  leader.pacing.reset();
  leader.quiet = [];
  expect(vi.getTimerCount()).toBe(0);
  leader.raft.campaign();
  leader.step({ type: MessageType.voteResp, from: 2n });
  leader.acknowledge([2n, 3n]);
  expect(leader.write(20)).toBe(asEtcd);
});
