import { expect, test } from "vitest";
import { DatabaseDamagedError } from "../storage/checksums/damage.js";
import { unconfirmedRecord } from "../storage/data-record.js";
import { DataStateKeeper } from "./data-state-keeper.js";
import { Quarantine, type QuarantinePorts } from "./quarantine.js";

const damage = new DatabaseDamagedError("data.mdb", "a row does not match");

/** Member 1 leads. A higher id has a longer log; 9 is a learner. Every transfer fails at once. */
function setUp(voters: bigint[], record = unconfirmedRecord) {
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
