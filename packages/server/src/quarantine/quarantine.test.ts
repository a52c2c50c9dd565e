import { expect, test, vi } from "vitest";
import { DatabaseDamagedError } from "../storage/checksums/damage.js";
import { unconfirmedRecord } from "../storage/data-record.js";
import { DataStateKeeper } from "./data-state-keeper.js";
import { Quarantine, type QuarantinePorts } from "./quarantine.js";

const damage = new DatabaseDamagedError("data.mdb", "a row does not match");

/** Member 1 leads. A higher id has a longer log; 9 is a learner. Every transfer fails at once. */
function setUp(voters: bigint[], record = unconfirmedRecord, ports = {}) {
  const world = { alarmed: [] as bigint[], disconnected: [] as bigint[], asked: [] as bigint[], changes: 0 };
  let due: (() => void)[] = [];
  const later = (callback: () => void) => {
    due.push(callback);
    return { cancel: () => (due = due.filter((other) => other !== callback)) };
  };
  const disk = { readFile: async (path: string) => (path.endsWith("CURRENT") ? Buffer.from("lmdb-2") : undefined) };
  const quarantine = new Quarantine({
    data: new DataStateKeeper({ disk } as never, "member", { directory: undefined, record }),
    memberId: 1n,
    clock: { defer: later, setTimer: (_ms: number, callback: () => void) => later(callback) },
    logger: { log: () => {} },
    alarms: { get: () => world.alarmed.map((memberId) => ({ memberId })) },
    membership: { voters: () => voters.map((id) => ({ id })) },
    isLeader: () => true,
    ...{ successor: () => undefined, avoidLeadership: () => {}, stepDown: () => {} },
    progress: () => [...voters, 9n].map((id) => ({ id, match: Number(id), isLearner: id === 9n })),
    isConnected: (id: bigint) => !world.disconnected.includes(id),
    moveLeader: (to: bigint, done: () => void) => {
      world.asked.push(to);
      done();
    },
    raiseCorrupt: (done: () => void) => {
      world.alarmed.push(1n);
      done();
    },
    ...ports,
  } as unknown as QuarantinePorts);
  quarantine.onChange(() => world.changes++);
  const run = (steps: number) => {
    for (let i = 0; i < steps; i++) due.shift()?.();
  };
  return { world, quarantine, run };
}

test("a leader asks the other voters in turn, but none that is alarmed or disconnected, and raises no alarm", () => {
  const { world, quarantine, run } = setUp([1n, 2n, 3n, 4n, 5n]);
  world.alarmed.push(5n);
  world.disconnected.push(4n);
  quarantine.damaged(damage);
  expect(quarantine.refusesReads).toBe(true);
  run(3);
  expect(world).toMatchObject({ asked: [3n, 2n, 3n], alarmed: [5n], changes: 1 });
});

test("the only voter raises the alarm once, and serves the rows that pass", () => {
  const { world, quarantine, run } = setUp([1n]);
  quarantine.damaged(damage);
  run(3);
  quarantine.update();
  expect(world).toMatchObject({ asked: [], alarmed: [1n] });
  expect(quarantine).toMatchObject({ isActive: true, refusesReads: false });
});

test.each([
  ["checksum", false],
  ["outvoted", true],
] as const)("the only voter restarts with a recorded finding (%s) and refuses all reads: %s", (kind, refusesReads) => {
  const { quarantine } = setUp([1n], { ...unconfirmedRecord, state: "damaged", finding: { kind, text: "found" } });
  quarantine.update();
  expect(quarantine).toMatchObject({ isActive: true, finding: "found", refusesReads });
});

test.each([
  [0n, false],
  [1n, true],
  [2n, false],
])("an alarm for member %s quarantines member 1 until it is cleared: %s", (id, isActive) => {
  const { world, quarantine } = setUp([1n, 2n, 3n]);
  world.alarmed = [id];
  quarantine.update();
  expect(quarantine.refusesReads).toBe(isActive);
  world.alarmed = [];
  quarantine.update();
  expect(quarantine.isActive).toBe(false);
});

test("the member's own finding outlasts the alarm, and ends when a snapshot replaces the database", async () => {
  const { world, quarantine, run } = setUp([1n, 2n, 3n]);
  quarantine.damaged(damage);
  quarantine.update();
  expect(quarantine.isActive).toBe(true);
  await quarantine.data.loadReplacement();
  quarantine.databaseReplaced();
  run(3);
  expect(quarantine).toMatchObject({ isActive: false, finding: undefined, hasFailedChecksum: false });
  expect(world.asked).toEqual([]);
});

test("a repair and a halt hold up apply, but an alarm or damage that nobody can repair does not", () => {
  const { world, quarantine } = setUp([1n, 2n, 3n]);
  world.alarmed.push(1n);
  quarantine.update();
  expect(quarantine).toMatchObject({ refusesReads: true, holdsUpApply: false });
  quarantine.damaged(damage);
  const holding = ["waiting", "copying", "no-healthy-peer", "unsupported"].filter((state) => {
    quarantine.repairState = state;
    return quarantine.holdsUpApply;
  });
  expect(holding).toEqual(["waiting", "copying"]);
  quarantine.halted(damage);
  expect(quarantine.holdsUpApply).toBe(true);
});

const events = {
  nothing: (quarantine) => quarantine.update(),
  "a failed checksum": (quarantine) => quarantine.damaged(damage),
  "a halt": (quarantine) => quarantine.halted(damage),
  "a lost database": (quarantine) => quarantine.startedWithoutDatabase(damage),
  "a lost vote": (quarantine) => quarantine.outvoted("it differs"),
};

test.each([
  ["nothing", [1n, 2n], "waiting", ""],
  ["a failed checksum", [1n, 2n], "waiting", "refusesReads avoidsLeadership handsOver"],
  ["a failed checksum", [1n, 2n], "no-healthy-peer", "raisesAlarm"],
  ["a halt", [1n, 2n], "no-healthy-peer", "refusesReads avoidsLeadership handsOver"],
  ["a lost vote", [1n, 2n], "no-healthy-peer", "refusesReads avoidsLeadership handsOver"],
  ["a lost vote", [1n], "waiting", "refusesReads raisesAlarm"],
  ["a lost database", [1n], "no-healthy-peer", "refusesReads avoidsLeadership"],
])("after %s, the leader of %s whose repair is %s does this: %j", (event, voters, repairState, expected) => {
  const avoidLeadership = vi.fn();
  const { world, quarantine, run } = setUp(voters, unconfirmedRecord, { avoidLeadership });
  events[event](quarantine);
  quarantine.repairState = repairState;
  run(3);
  const actions = {
    refusesReads: quarantine.refusesReads,
    avoidsLeadership: avoidLeadership.mock.lastCall[0],
    handsOver: world.asked.length > 0,
    raisesAlarm: world.alarmed.length > 0,
  };
  expect(
    Object.keys(actions)
      .filter((name) => actions[name])
      .join(" "),
  ).toBe(expected);
});

test.each([
  ["a failed checksum", "checksum", false],
  ["a halt", "checksum", false],
  ["a lost database", "checksum", true],
  ["a lost vote", "outvoted", false],
])("%s starts one repair, after which nothing holds up apply", async (event, kind, isWithoutDatabase) => {
  const { quarantine } = setUp([1n, 2n]);
  quarantine.onFinding = vi.fn();
  for (let i = 0; i < 2; i++) {
    events[event](quarantine);
    expect(quarantine.onFinding).toHaveBeenCalledOnce();
  }
  quarantine.repairState = "copying";
  expect(quarantine).toMatchObject({ data: { finding: { kind } }, isWithoutDatabase, repairState: "copying" });
  await quarantine.data.loadReplacement();
  quarantine.databaseReplaced();
  quarantine.repairState = "waiting";
  expect(quarantine).toMatchObject({ holdsUpApply: false, isWithoutDatabase: false, repairState: undefined });
});

test.each([
  ["follows", { isLeader: () => false }],
  ["reaches no other voter", { isConnected: () => false }],
])("a damaged member that %s neither hands over nor raises the alarm", (_, ports) => {
  const { world, quarantine, run } = setUp([1n, 2n], unconfirmedRecord, ports);
  quarantine.damaged(damage);
  run(3);
  expect(world).toMatchObject({ asked: [], alarmed: [] });
});

test.each([
  ["moveLeader", [1n, 2n]],
  ["raiseCorrupt", [1n]],
])("%s is not called again while it is under way", (port, voters) => {
  const call = vi.fn();
  const { quarantine, run } = setUp(voters, unconfirmedRecord, { [port]: call });
  quarantine.damaged(damage);
  run(3);
  expect(call).toHaveBeenCalledOnce();
});

test.each([0, 1])("a member that stops after %i transfers begins no other", (count) => {
  const { world, quarantine, run } = setUp([1n, 2n]);
  quarantine.damaged(damage);
  run(count);
  quarantine.stop();
  run(3);
  expect(world.asked).toHaveLength(count);
});

test.each([
  [[1n], true, 1],
  [[1n], false, 0],
  [[1n, 2n], true, 0],
])("only a leader without another voter steps down for a copy: voters %s, leads %s", (voters, leads, count) => {
  const stepDown = vi.fn();
  setUp(voters, unconfirmedRecord, { isLeader: () => leads, stepDown }).quarantine.stepDownIfAlone();
  expect(stepDown).toHaveBeenCalledTimes(count);
});

test.each([
  ["checksum", true],
  ["outvoted", false],
])("a recorded finding (%s) is a failed checksum: %s", (kind, expected) => {
  const { quarantine } = setUp([1n], { ...unconfirmedRecord, state: "damaged", finding: { kind, text: "found" } });
  expect(quarantine.hasFailedChecksum).toBe(expected);
});

test("a read that halts apply is counted once, and reported once to those who still listen", () => {
  const { world, quarantine, run } = setUp([1n, 2n]);
  const unsubscribe = quarantine.onChange(() => world.changes++);
  unsubscribe();
  quarantine.damaged(damage);
  quarantine.halted(damage);
  run(3);
  expect([quarantine.checksumFailures, world.changes]).toEqual([1, 1]);
});
