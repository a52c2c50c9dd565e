import type { KeyValueHash } from "@etcd-ts/store";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { permits } from "../quarantine/data-state.js";
import { DataStateKeeper } from "../quarantine/data-state-keeper.js";
import { unconfirmedRecord } from "../storage/data-record.js";
import { type CheckedMember, CorruptionMonitor, type PeerHash } from "./corruption-monitor.js";

const self = 1n;

let own: (KeyValueHash | string)[];
let compactions: KeyValueHash[];
let peers: Record<number, PeerHash[]>;
let memberIds: bigint[];
let learnerIds: bigint[];
let connected: bigint[];
let finding: string | undefined;
let alarmed: bigint[];
let isLeader: boolean;
let isCompacting: boolean;
let timers: (() => void)[];
let time: number;
let monitor: CorruptionMonitor;
let member: CheckedMember;
let data: DataStateKeeper;

function hash(revision: number, value = 7, compactRevision = 3): KeyValueHash {
  return { hash: value, compactRevision, hashRevision: revision };
}

function peer(id: bigint, value = 7, compactRevision = 3, revision = 10): PeerHash {
  return { id, revision, hash: value, compactRevision };
}

beforeEach(() => {
  own = [hash(10)];
  compactions = [];
  peers = {};
  memberIds = [1n, 2n, 3n];
  learnerIds = [];
  connected = [];
  finding = undefined;
  alarmed = [];
  isLeader = true;
  isCompacting = false;
  timers = [];
  time = 0;
  data = new DataStateKeeper({} as never, "member", { directory: undefined, record: unconfirmedRecord });
  member = {
    memberId: self,
    leader: 2n,
    get isLeader() {
      return isLeader;
    },
    clock: {
      now: () => time,
      setTimer: (delay: number, callback: () => void) => {
        timers.push(() => {
          time += delay;
          callback();
        });
        return { cancel: () => {} };
      },
    },
    logger: { log: () => {} },
    mvcc: {
      currentRevision: () => 10,
      compactionHashes: () => compactions,
      hasStableHash: () => !isCompacting,
    },
    membership: { members: () => memberIds.map((id) => ({ id, isLearner: learnerIds.includes(id) })) },
    connections: { isActive: (id: bigint) => connected.includes(id) },
    quarantine: {
      data,
      may: (action) => finding === undefined && permits(data.state, action, { isAlarmed: false }),
      outvoted: (text: string) => {
        finding = text;
        data.damaged({ kind: "outvoted", text });
      },
    },
    hashKv: (_revision: number, done: (result: unknown) => void) => done(own.length > 1 ? own.shift() : own[0]),
    linearizableRead: (done: (refusal: undefined) => void) => done(undefined),
    raiseCorrupt: (memberId: bigint) => alarmed.push(memberId),
  } as unknown as CheckedMember;
  monitor = new CorruptionMonitor({
    member,
    peerHashes: (revision, ids) => Promise.resolve((peers[revision] ?? []).filter(({ id }) => ids.includes(id))),
    allEveryMs: 0,
    compactionsEveryMs: 1000,
  });
});

/** Waits for a check whose timers run as soon as they are set. */
async function finished(check: Promise<void>): Promise<void> {
  let isDone = false;
  void check.finally(() => (isDone = true));
  while (!isDone) {
    await new Promise((resolve) => setImmediate(resolve));
    timers.shift()?.();
  }
  await check;
}

/** Runs the timers that are set, and those that they set, `count` in all. */
async function runTimers(count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    timers.shift()?.();
    await new Promise((resolve) => setImmediate(resolve));
  }
}

/**
 * Sets up a cluster from one character for each other member: its hash, where this member's is 7, or "-" when it does
 * not respond. Those behind a "+" are learners.
 */
function setCluster(description: string, revision: number): void {
  const others = [...description.replace("+", "")].map((hash, i) => ({ hash, id: BigInt(i + 2) }));
  memberIds = [self, ...others.map(({ id }) => id)];
  learnerIds = description.includes("+") ? memberIds.slice(description.indexOf("+") + 1) : [];
  peers[revision] = others.filter(({ hash }) => hash !== "-").map(({ id, hash }) => peer(id, Number(hash)));
  connected = peers[revision].map(({ id }) => id);
}

test.each([
  { same: [2n], needsHashes: true, hashes: false },
  { same: [], needsHashes: false, hashes: false },
  { same: [], needsHashes: true, hashes: true },
])("with the same digest at $same, a start hashes values: $hashes", async ({ hashes, same, needsHashes }) => {
  const digests = { ballots: new Map(same.map((id) => [id, { opinion: 0 }])), needsHashes };
  let hasAsked = false;
  const peerHashes = async () => {
    hasAsked = true;
    return [peer(2n, 8), peer(3n, 8)];
  };
  const options = { member, peerHashes, compareDigests: async () => digests, allEveryMs: 0, compactionsEveryMs: 0 };
  const finding = await new CorruptionMonitor(options).checkInitially();
  expect({ hasAsked, isOutvoted: finding !== undefined }).toEqual({ hasAsked: hashes, isOutvoted: hashes });
});

test.each([
  [true, []],
  [false, [3n]],
])("an outvoted member that can repair itself: %s; the alarm names %s", async (canRepair, expected) => {
  const reported: unknown[] = [];
  compactions = [hash(5)];
  await new CorruptionMonitor({
    member,
    peerHashes: async () => [peer(2n), peer(3n, 8)],
    reportOutvoted: async (...args) => reported.push(args) > 0 && canRepair,
    allEveryMs: 0,
    compactionsEveryMs: 0,
  }).checkCompactions();
  expect({ reported, alarmed }).toEqual({ reported: [[3n, 5]], alarmed: expected });
});

describe("learners", () => {
  test("a learner that differs is told to repair itself", async () => {
    const reported: bigint[] = [];
    compactions = [hash(10)];
    setCluster("77+8", 10);
    const reportOutvoted = async (id) => reported.push(id) < 0;
    const options = { member, peerHashes: async () => peers[10], reportOutvoted, allEveryMs: 0, compactionsEveryMs: 0 };
    await new CorruptionMonitor(options).checkCompactions();
    expect({ reported, alarmed }).toEqual({ reported: [4n], alarmed: [] });
  });

  test("a learner leaves the alarm for a dispute to the voters", async () => {
    setCluster("78", 10);
    learnerIds = [self];
    await monitor.checkInitially();
    monitor.start();
    await runTimers(12);
    expect({ isDisputed: data.isDisputed, alarmed }).toEqual({ isDisputed: true, alarmed: [] });
  });

  test.each(["checkAll", "checkCompactions"])("the only voter reports a dispute that %s finds", async (check) => {
    const reported: bigint[] = [];
    const reportOutvoted = async (id) => reported.push(id) > 0;
    const options = { member, peerHashes: async () => peers[10], reportOutvoted, allEveryMs: 0, compactionsEveryMs: 0 };
    monitor = new CorruptionMonitor(options);
    compactions = [hash(10)];
    setCluster("+88", 10);
    monitor.start();
    await monitor[check]();
    for (const learners of ["+88", "+7-", "+--"]) {
      setCluster(learners, 10);
      await runTimers(12);
      expect({ isDisputed: data.isDisputed, reported, alarmed }).toEqual({
        isDisputed: true,
        reported: [],
        alarmed: [],
      });
    }
    setCluster("+77", 10);
    await runTimers(12);
    expect(data.state).toBe("confirmed");
  });

  test("the only voter's dispute ends when its learners are removed", async () => {
    data.doubt({ isDisputed: true });
    setCluster("+8", 10);
    monitor.start();
    await runTimers(12);
    expect(data.isDisputed).toBe(true);
    setCluster("", 10);
    await runTimers(12);
    expect(data.state).toBe("confirmed");
  });

  test("a start does not wait for a learner", async () => {
    setCluster("77+7", 10);
    const asked: bigint[] = [];
    const peerHashes = async (_revision, ids) => {
      asked.push(...ids);
      return peers[10].filter(({ id }) => ids.includes(id));
    };
    await new CorruptionMonitor({ member, peerHashes, allEveryMs: 0, compactionsEveryMs: 0 }).checkInitially();
    expect({ asked, state: data.state }).toEqual({ asked: [2n, 3n], state: "confirmed" });
  });
});

describe("before serving", () => {
  test.each(["77", "--", "78", "8-", "89", "8", "7788", "88--", "8899", "7-+88", "8-+88", "+8"])(
    "a member starts beside %s",
    async (others) => {
      setCluster(others, 10);
      expect(await monitor.checkInitially()).toBeUndefined();
    },
  );

  test.each(["88", "888-", "7888", "88+77"])("a member is outvoted by %s", async (others) => {
    setCluster(others, 10);
    expect(await monitor.checkInitially()).toMatch(/^1 found data inconsistency with peers.*the majority/);
  });

  test("a member with an unfinished compaction starts, and is compared when that has ended", async () => {
    setCluster("88", 10);
    isCompacting = true;
    expect(await monitor.checkInitially()).toBeUndefined();
    monitor.start();
    await runTimers(40);
    expect(finding).toBeUndefined();
    isCompacting = false;
    await runTimers(12);
    expect(finding).toMatch("differ from those of the majority");
  });

  test("a learner that differs from the only voter starts, and reports a dispute", async () => {
    setCluster("8", 10);
    learnerIds = [self];
    expect(await monitor.checkInitially()).toBeUndefined();
    expect(data.isDisputed).toBe(true);
  });

  test("members that have compacted at another revision have no vote", async () => {
    peers[10] = [peer(2n, 8, 4), peer(3n, 8, 4)];
    expect(await monitor.checkInitially()).toBeUndefined();
  });

  test.each<[string[], boolean, bigint[]]>([
    [["--", "8-", "88"], true, []],
    [["--", "8-", "87"], false, []],
    [["8-", "8-"], false, []],
    [["--", "89"], false, [0n]],
    [["-", "8"], false, [0n]],
    [["----", "88--", "888-"], true, []],
    [["----", "88--", "887-", "8877"], false, []],
  ])("a check without a majority is finished as the members come: %j", async (stages, isOutvoted, alarms) => {
    setCluster(stages[0]!, 10);
    expect(await monitor.checkInitially()).toBeUndefined();
    monitor.start();
    for (const stage of stages) {
      expect(finding).toBeUndefined();
      setCluster(stage, 10);
      await runTimers(12);
    }
    expect(finding !== undefined).toBe(isOutvoted);
    expect(alarmed).toEqual(alarms);
  });

  test("alone there is nothing to compare", async () => {
    memberIds = [self];
    peers[10] = [peer(2n, 8)];
    expect(await monitor.checkInitially()).toBeUndefined();
  });
});

describe("the state of the data", () => {
  const standing = (state: "confirmed" | "unconfirmed", ...sharesVoteWith: string[]) => ({
    ...{ state, sharesVoteWith, keepsOtherVersion: false },
  });

  test.each([
    ["77", "confirmed", false],
    ["78", "confirmed", false],
    ["--", "unconfirmed", false],
    ["7---", "unconfirmed", false],
    ["8-", "unconfirmed", true],
    ["+8", "confirmed", false],
  ])("confirmed before a restart, beside %s they are %s; disputed: %s", async (others, state, isDisputed) => {
    data.confirm({ isIndependent: true });
    setCluster(others, 10);
    await monitor.checkInitially();
    expect({ state: data.state, isDisputed: data.isDisputed }).toEqual({ state, isDisputed });
  });

  test("one confirmed peer confirms equal data, unless another differs", async () => {
    setCluster("----", 10);
    peers[10] = [{ ...peer(2n), standing: standing("confirmed") }, peer(3n, 8)];
    await monitor.checkInitially();
    expect(data.state).toBe("unconfirmed");
    peers[10].pop();
    await monitor.checkInitially();
    expect(data.state).toBe("confirmed");
  });

  test.each([
    [true, "unconfirmed", [0n]],
    [false, "confirmed", []],
  ])("beside equal hashes a replaced version is there: %s; the data are %s", async (exists, state, alarms) => {
    const record = { ...unconfirmedRecord, sharesVoteWith: ["2"], kept: [{ name: "lmdb-1", differs: true }] };
    data = new DataStateKeeper({ disk: { exists: async () => exists } } as never, "member", {
      directory: undefined,
      record,
    });
    Object.assign(member.quarantine, { data });
    setCluster("77", 10);
    peers[10] = [peer(2n), { ...peer(3n), standing: standing("unconfirmed", "2") }];
    await monitor.checkInitially();
    monitor.start();
    await runTimers(20);
    expect({ state: data.state, alarmed }).toEqual({ state, alarmed: alarms });
  });

  test("a dispute raises the alarm once, is checked less and less often, and ends when the data agree", async () => {
    setCluster("88", 10);
    peers[10] = [peer(2n, 8), { ...peer(3n, 8), standing: standing("unconfirmed", "2") }];
    let hashes = 0;
    member.hashKv = (_revision, done) => {
      hashes++;
      done(hash(10));
    };
    expect(await monitor.checkInitially()).toBeUndefined();
    monitor.start();
    await runTimers(300);
    expect({ finding, alarmed, isDisputed: data.isDisputed }).toEqual({ alarmed: [0n], isDisputed: true });
    expect(hashes).toBeLessThan(12);
    setCluster("7-", 10);
    await runTimers(4);
    expect({ state: data.state, isDisputed: data.isDisputed }).toEqual({ state: "confirmed", isDisputed: false });
  });

  test("a dispute ends soon after a repair during which no check could be made", async () => {
    setCluster("8", 10);
    await monitor.checkInitially();
    monitor.start();
    await runTimers(300);
    setCluster("-", 10);
    await runTimers(4);
    expect(data.isDisputed).toBe(true);
    setCluster("7", 10);
    await runTimers(4);
    expect({ state: data.state, isDisputed: data.isDisputed }).toEqual({ state: "confirmed", isDisputed: false });
  });

  test("the leader does not outvote a member with a copy of its own unconfirmed data", async () => {
    await data.copyingTo(2n);
    setCluster("78", 10);
    await finished(monitor.checkAll());
    expect(alarmed).toEqual([0n]);
  });

  test("without the check at the start, a member can be confirmed but does not outvote itself", async () => {
    setCluster("88", 10);
    monitor.start();
    await runTimers(12);
    expect({ finding, alarmed, state: data.state }).toEqual({ alarmed: [], state: "unconfirmed" });
    setCluster("7-", 10);
    await runTimers(4);
    expect(data.state).toBe("confirmed");
  });
});

describe("hashes of compactions", () => {
  test.each<[string, PeerHash[], bigint[]]>([
    ["equal", [peer(2n), peer(3n)], []],
    ["one differs from two", [peer(2n, 8), peer(3n)], [2n]],
    ["the leader differs from two", [peer(2n, 8), peer(3n, 8)], [self]],
    ["all differ", [peer(2n, 8), peer(3n, 9)], [0n]],
    ["one differs, one stays away: nobody has a quorum", [peer(2n, 8)], [0n]],
    ["compacted elsewhere", [peer(2n, 8, 4), peer(3n, 8, 4)], []],
  ])("%s", async (_name, answers, expected) => {
    compactions = [hash(9)];
    peers[9] = answers;
    await finished(monitor.checkCompactions());
    expect(alarmed).toEqual(expected);
  });

  test.each<[string, PeerHash[]]>([
    ["did not answer", [peer(2n, 8)]],
    ["has not compacted yet", [peer(2n, 8), peer(3n, 5, 2)]],
  ])("who is wrong is told by a member that first %s", async (_name, early) => {
    compactions = [hash(9)];
    peers[9] = early;
    const check = monitor.checkCompactions();
    await new Promise((resolve) => setImmediate(resolve));
    expect(alarmed).toEqual([]);
    peers[9] = [peer(2n, 8), peer(3n)];
    await finished(check);
    expect(alarmed).toEqual([2n]);
  });

  test("only the missing member's hash is taken from a repeated request", async () => {
    compactions = [hash(9)];
    const peerHashes = vi.fn(async () => [peer(2n), peer(3n)]).mockResolvedValueOnce([peer(2n, 8)]);
    monitor = new CorruptionMonitor({ member, peerHashes, allEveryMs: 0, compactionsEveryMs: 1000 });
    await finished(monitor.checkCompactions());
    expect(alarmed).toEqual([2n]);
  });

  test("no alarm is raised by who leads no more when the missing member answers", async () => {
    compactions = [hash(9)];
    peers[9] = [peer(2n, 8)];
    const check = monitor.checkCompactions();
    await new Promise((resolve) => setImmediate(resolve));
    isLeader = false;
    await finished(check);
    expect(alarmed).toEqual([]);
  });

  test("older ones are compared until one was compared with all members, and never again", async () => {
    compactions = [hash(9), hash(8), hash(7)];
    peers = { 9: [peer(2n)], 8: [peer(2n), peer(3n)], 7: [peer(2n, 8), peer(3n)] };
    await monitor.checkCompactions();
    expect(alarmed).toEqual([]);
    peers[8] = [peer(2n, 8), peer(3n)];
    await monitor.checkCompactions();
    expect(alarmed).toEqual([]);
    peers[9] = [peer(2n, 8), peer(3n)];
    await monitor.checkCompactions();
    expect(alarmed).toEqual([2n]);
  });

  test("only the leader compares, and goes on when it leads again", async () => {
    compactions = [hash(9)];
    peers[9] = [peer(2n, 8), peer(3n)];
    isLeader = false;
    data.confirm({ isIndependent: true });
    monitor.start();
    timers.shift()?.();
    expect(alarmed).toEqual([]);
    isLeader = true;
    timers.shift()?.();
    await new Promise((resolve) => setImmediate(resolve));
    expect(alarmed).toEqual([2n]);
    expect(timers.length).toBe(1);
  });
});

describe("all data", () => {
  test.each<[string, (KeyValueHash | string)[], PeerHash[], bigint[]]>([
    ["equal", [hash(10), hash(12)], [peer(2n), peer(3n)], []],
    ["a peer differs", [hash(10), hash(12)], [peer(2n, 8), peer(3n)], [2n]],
    ["this member differs from itself", [hash(10), hash(10, 8)], [peer(2n, 8)], [self]],
    ["a peer is ahead of what is committed", [hash(10), hash(12)], [peer(2n), peer(3n, 7, 3, 13)], [3n]],
    ["the leader is behind all others", [hash(10)], [peer(2n, 7, 3, 13), peer(3n, 7, 3, 14)], [self]],
    ["a peer has compacted what was never to be", [hash(10), hash(12)], [peer(2n), peer(3n, 7, 4)], [3n]],
    ["a write changes this member's hash", [hash(10), hash(12, 8)], [peer(2n), peer(3n)], []],
    ["a compaction changes this member's hash", [hash(10), hash(10, 8, 4)], [peer(2n), peer(3n)], []],
    ["the first hash is refused", ["compacted", hash(10)], [peer(2n, 8), peer(3n)], []],
    ["the second hash is refused", [hash(10), "compacted"], [peer(2n, 8), peer(3n)], []],
    ["compacted meanwhile", [hash(10), hash(12, 7, 4)], [peer(3n, 8, 4)], []],
  ])("%s", async (_name, hashes, answers, expected) => {
    own = hashes;
    peers[10] = answers;
    await finished(monitor.checkAll());
    expect(alarmed).toEqual(expected);
  });
});

describe.each([
  ["all data", () => monitor.checkAll()],
  ["hashes of compactions", () => monitor.checkCompactions()],
])("the majority of the voters decides: %s", (_name, check) => {
  test.each<[string, bigint[]]>([
    ["88", [self]],
    ["87", [2n]],
    ["89", [0n]],
    ["8", [0n]],
    ["7-", []],
    ["8978", [0n]],
    ["7878", [3n, 5n]],
    ["7888", [self, 2n]],
    ["877-", [2n]],
    ["77+888", []],
    ["88+77", [self]],
    ["78+8", [3n]],
    ["+8", []],
    ["--+8", []],
  ])("beside %s the alarm names %s", async (others, expected) => {
    compactions = [hash(10)];
    setCluster(others, 10);
    await finished(check());
    expect(alarmed).toEqual(expected);
  });

  test("a leader that knows its data to be wrong blames nobody", async () => {
    compactions = [hash(10)];
    finding = "damaged";
    setCluster("8-", 10);
    await finished(check());
    expect(alarmed).toEqual([]);
  });
});

test("the alarm for a dispute is proposed again until it is raised", async () => {
  member.raiseCorrupt = (id, done) => done({ kind: alarmed.push(id) < 3 ? "failed" : "alarm" });
  setCluster("89", 10);
  await monitor.checkInitially();
  monitor.start();
  await runTimers(40);
  expect(alarmed).toEqual([0n, 0n, 0n]);
});

test("checks that fail accuse nobody, and are repeated", async () => {
  setCluster("78", 10);
  compactions = [hash(10)];
  member.raiseCorrupt = (id, done) => alarmed.push(id) && done({ kind: "failed" });
  let isBroken = true;
  const peerHashes = () => (isBroken ? Promise.reject(new Error("a bug")) : Promise.resolve(peers[10]));
  new CorruptionMonitor({ member, peerHashes, allEveryMs: 0, compactionsEveryMs: 1000 }).start();
  await runTimers(6);
  expect([data.state, alarmed]).toEqual(["unconfirmed", []]);
  isBroken = false;
  await runTimers(40);
  expect([data.state, alarmed[0]]).toEqual(["confirmed", 3n]);
});

describe("as time passes", () => {
  let clock: FakeClock;
  const standing = (state, more = {}) => ({ state, sharesVoteWith: [], keepsOtherVersion: false, ...more });
  const damaged = (id: bigint) => ({ id, standing: standing("damaged") });

  /** `others` is as for `setCluster`. Returns the mock of `peerHashes`, which responds after `delayMs`. */
  function setUp(others: string, { record = {}, delayMs = 0, ...options } = {}) {
    setCluster(others, 10);
    compactions = [hash(10)];
    clock = new FakeClock();
    const disk = {
      exists: async () => true,
      readFile: async (path) => (path.endsWith("CURRENT") ? Buffer.from("lmdb-2") : undefined),
    };
    data = new DataStateKeeper({ clock, disk, logger: member.logger }, "member", {
      record: { ...unconfirmedRecord, ...record },
    });
    Object.assign(member, { clock, quarantine: { ...member.quarantine, data } });
    const peerHashes = vi.fn(async (revision, ids) => {
      if (delayMs > 0) await new Promise((resolve) => clock.setTimer(delayMs, resolve));
      return (peers[revision] ?? []).filter(({ id }) => ids.includes(id));
    });
    monitor = new CorruptionMonitor({ member, peerHashes, allEveryMs: 0, compactionsEveryMs: 0, ...options });
    return peerHashes;
  }

  async function start(): Promise<void> {
    await monitor.checkInitially();
    monitor.start();
  }

  test.each([
    [true, 1000, 2],
    [true, 0, 0],
    [false, 1000, 0],
  ])(
    "a member (leader: %s) with an interval of %i ms compares all data %i times before it stops",
    async (leads, allEveryMs, count) => {
      const peerHashes = setUp("77", { record: { state: "confirmed" }, allEveryMs });
      isLeader = leads;
      monitor.start();
      await clock.advance(2500);
      monitor.stop();
      await clock.advance(2500);
      expect(peerHashes).toHaveBeenCalledTimes(count);
    },
  );

  test.each([
    ["two votes", true, "7", () => {}],
    ["a copy of them", false, "7", () => data.copyingTo(2n)],
    ["the damage of all others", false, "77", () => (peers[10] = [damaged(2n), damaged(3n)])],
    [
      "a confirmed peer beside a damaged one",
      false,
      "7---",
      () => (peers[10] = [{ ...peer(2n), standing: standing("confirmed") }, damaged(3n)]),
    ],
    ["the only voter", false, "", () => {}],
    ["never having had a key", false, "--", () => (member.mvcc.currentRevision = () => 1)],
  ])(
    "data are confirmed at the start by %s, and kept databases are obsolete: %s",
    async (_, isIndependent, others, prepare) => {
      setUp(others);
      await prepare();
      const confirm = vi.spyOn(data, "confirm");
      await start();
      expect(confirm.mock.calls).toEqual([[{ isIndependent }]]);
    },
  );

  test("the removal of all other members does not make kept databases obsolete", async () => {
    setUp("-");
    const confirm = vi.spyOn(data, "confirm");
    await start();
    setCluster("", 10);
    await clock.advance(1000);
    expect(confirm.mock.calls).toEqual([[{ isIndependent: false }]]);
  });

  test.each([
    [[self], "unconfirmed"],
    [[], "confirmed"],
  ])(
    "a confirmed peer disproves a kept version unless it is the only voter (learners: %s)",
    async (learners, state) => {
      setUp("7", { record: { sharesVoteWith: ["2"], kept: [{ name: "lmdb-1", differs: true }] } });
      learnerIds = learners;
      peers[10] = [{ ...peer(2n), standing: standing("confirmed") }];
      await start();
      expect(data.state).toBe(state);
    },
  );

  test("a member that equals all others leaves the dispute to the one that keeps another version", async () => {
    setUp("7", { record: { sharesVoteWith: ["2"], isDisputed: true } });
    peers[10] = [{ ...peer(2n), standing: standing("unconfirmed", { keepsOtherVersion: true }) }];
    await start();
    await clock.advance(2000);
    expect([data.state, data.isDisputed, alarmed]).toEqual(["unconfirmed", false, []]);
  });

  test("learners that agree or are damaged do not dispute the only voter's data", async () => {
    setUp("+7-");
    peers[10].push(damaged(3n));
    await monitor.checkAll();
    expect(data.isDisputed).toBe(false);
  });

  test.each([
    ["89", 0],
    ["8-", 10_000],
  ])("beside %s the leader raises the alarm and records a dispute after %i ms", async (others, ms) => {
    setUp(others, { reportOutvoted: async () => true });
    member.raiseCorrupt = vi.fn(() => clock.now());
    void monitor.checkAll();
    await clock.advance(20_000);
    expect(member.raiseCorrupt).toHaveReturnedWith(ms);
    expect(data.isDisputed).toBe(true);
  });

  test("an outvoted leader quarantines itself without an alarm", async () => {
    setUp("88", { reportOutvoted: async () => true });
    await monitor.checkAll();
    expect([data.state, alarmed]).toEqual(["damaged", []]);
  });

  test("a leader that cannot confirm its leadership blames nobody", async () => {
    setUp("78");
    member.linearizableRead = (done) => done("noLeader");
    await monitor.checkAll();
    expect(alarmed).toEqual([]);
  });

  test("a leader that is deposed during a check blames nobody", async () => {
    const reportOutvoted = vi.fn();
    setUp("78", { reportOutvoted });
    const check = monitor.checkAll();
    isLeader = false;
    await check;
    expect(reportOutvoted).not.toHaveBeenCalled();
  });

  test("a peer that is ahead and its copy do not outvote the leader", async () => {
    setUp("77");
    peers[10] = [
      peer(2n, 7, 3, 13),
      { ...peer(3n, 7, 3, 13), standing: standing("unconfirmed", { sharesVoteWith: ["2"] }) },
    ];
    await monitor.checkAll();
    expect(alarmed).toEqual([0n]);
  });

  test("an older compaction shows the wrong member that lacks the newest one", async () => {
    setUp("7-");
    compactions.push(hash(9));
    peers[9] = [peer(2n), peer(3n, 8)];
    await monitor.checkCompactions();
    expect(alarmed).toEqual([3n]);
  });

  test("the alarm for a dispute at the start waits for a leader, but not for another check", async () => {
    setUp("89");
    await start();
    connected = [];
    member.leader = 0n;
    await clock.advance(2000);
    expect(alarmed).toEqual([]);
    member.leader = 2n;
    await clock.advance(500);
    expect(alarmed).toEqual([0n]);
  });

  test.each([
    ["89", [0n, 0n]],
    ["--", [0n]],
  ])("after a dispute has ended, new doubt beside %s brings the alarms to %s", async (others, expected) => {
    setUp("89");
    let finishProposal;
    member.raiseCorrupt = (id, done) => {
      alarmed.push(id);
      finishProposal = done;
    };
    await start();
    setCluster("77", 10);
    await clock.advance(2000);
    finishProposal({ kind: "failed" });
    setCluster(others, 10);
    data.doubt();
    await clock.advance(2000);
    expect(alarmed).toEqual(expected);
  });

  test.each([
    ["nothing happens", true, () => {}],
    ["the database is replaced", false, () => data.replaced()],
    ["a row fails its checksum", false, () => data.damaged({ kind: "checksum", text: "a row" })],
    ["the member stops", false, () => monitor.stop()],
  ])("if %s while a member hashes its data, the result outvotes it: %s", async (_, isOutvoted, happen) => {
    setUp("--");
    await data.loadReplacement();
    await start();
    setCluster("88", 10);
    member.hashKv = vi.fn();
    await clock.advance(1000);
    happen();
    member.hashKv.mock.lastCall[1](hash(10));
    await clock.advance(2000);
    expect(finding !== undefined).toBe(isOutvoted);
  });

  test("a member hashes nothing and repeats no check while it reaches no peer", async () => {
    const peerHashes = setUp("--");
    const hashKv = vi.spyOn(member, "hashKv");
    await start();
    await clock.advance(2000);
    expect([peerHashes.mock.calls.length, hashKv.mock.calls.length]).toEqual([1, 0]);
  });

  test("a slow check is followed by a pause of several times its length, also after a replacement", async () => {
    const peerHashes = setUp("8-", { delayMs: 2000 });
    await data.loadReplacement();
    monitor.start();
    data.replaced();
    await clock.advance(10_000);
    expect(peerHashes).toHaveBeenCalledOnce();
    await clock.advance(12_000);
    expect(peerHashes.mock.calls.length).toBeGreaterThan(1);
  });

  test("a stop during a check ends the checks", async () => {
    const peerHashes = setUp("77", { delayMs: 2000 });
    const hashKv = vi.spyOn(member, "hashKv");
    monitor.start();
    await clock.advance(1000);
    monitor.stop();
    await clock.advance(5000);
    expect([peerHashes.mock.calls.length, hashKv.mock.calls.length]).toEqual([1, 0]);
  });

  test("a long compaction does not delay the check that follows it", async () => {
    setUp("77");
    isCompacting = true;
    monitor.start();
    await clock.advance(20_000);
    isCompacting = false;
    await clock.advance(1000);
    expect(data.state).toBe("confirmed");
  });

  test("a check that could not be made does not lengthen the next pause", async () => {
    const peerHashes = setUp("8-");
    isCompacting = true;
    monitor.start();
    await clock.advance(20_000);
    isCompacting = false;
    await clock.advance(2000);
    expect(peerHashes).toHaveBeenCalledTimes(2);
  });

  test("a repeated check that finds a dispute raises the alarm at once", async () => {
    setUp("--");
    await start();
    setCluster("89", 10);
    await clock.advance(1000);
    expect(alarmed).toEqual([0n]);
  });

  test("a deposed leader compares no older compactions", async () => {
    const peerHashes = setUp("7-");
    compactions.push(hash(9));
    isLeader = false;
    await monitor.checkCompactions();
    expect(peerHashes).toHaveBeenCalledOnce();
  });

  test("checks that fail are repeated less and less often", async () => {
    const peerHashes = setUp("77").mockRejectedValue(new Error("a bug"));
    monitor.start();
    await clock.advance(20_000);
    expect(peerHashes.mock.calls.length).toBeLessThan(8);
  });
});
