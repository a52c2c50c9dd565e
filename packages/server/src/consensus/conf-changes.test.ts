import type { ConfChange, StepRefusal } from "@etcd-ts/raft";
import { beforeEach, expect, test } from "vitest";
import type { Refusal } from "../refusal.js";
import { ConfChanges } from "./conf-changes.js";
import { RequestIds } from "./request-ids.js";

const dropped = { kind: "proposal-dropped", message: "raft proposal dropped" } as unknown as StepRefusal;
const initial = () => ({
  ...{ isSuspended: false, isLeader: true, hasUnappliedConfChange: false, term: 1 },
  ...{ hasWorkingLeader: true, appliedTerm: 1, refusal: undefined as StepRefusal | undefined },
  proposed: [] as { change: ConfChange; markers: number }[],
});
const loop = {
  ...initial(),
  proposeConfChange(change: ConfChange, following: readonly Uint8Array[]): StepRefusal | undefined {
    if (this.refusal === undefined) this.proposed.push({ change, markers: following.length });
    return this.refusal;
  },
};
let ids: RequestIds;
let changes: ConfChanges;
let outcomes: string[];

beforeEach(() => {
  Object.assign(loop, initial());
  outcomes = [];
  ids = new RequestIds(1n, 0);
  changes = new ConfChanges({
    ...{ ids, loop, strayMs: 100 },
    appliedTerm: () => loop.appliedTerm,
    hasWorkingLeader: () => loop.hasWorkingLeader,
  });
});

function change(nodeId: bigint, refusal: () => Refusal | undefined = () => undefined): () => void {
  const proposed = { type: 0, nodeId, context: new Uint8Array(0) } as const;
  return changes.propose({ change: proposed, refusal }, (outcome) => {
    outcomes.push(`${nodeId} ${outcome.kind === "refused" ? outcome.reason : "changed"}`);
  });
}

const proposedNodes = (): bigint[] => loop.proposed.map(({ change }) => change.nodeId);

function applyLast(): void {
  const { id, nodeId } = loop.proposed[loop.proposed.length - 1].change;
  changes.settle(id, { kind: "changed", effect: { kind: "memberRemoved", id: nodeId } });
}

/** However long that takes: only the client's deadline ends it. */
function tickLong(): void {
  for (let now = 0; now < 1_000_000; now += 100_000) changes.tick(now);
}

test("a leader proposes a change at once, and without a marker", () => {
  change(1n);
  expect(loop.proposed).toMatchObject([{ change: { nodeId: 1n }, markers: 0 }]);
});

test("without a leader a change waits for the next one, and those behind it wait for its result", () => {
  loop.hasWorkingLeader = false;
  change(1n);
  change(2n);
  tickLong();
  expect(proposedNodes()).toEqual([]);
  loop.hasWorkingLeader = true;
  changes.tick(0);
  changes.tick(50);
  expect(proposedNodes()).toEqual([1n]);
  applyLast();
  changes.tick(60);
  tickLong();
  expect(proposedNodes()).toEqual([1n, 2n]);
  expect(outcomes).toEqual(["1 changed"]);
});

test("a change that was lost on its way does not hold back the next one", () => {
  loop.isLeader = false;
  change(1n);
  change(2n);
  changes.tick(100);
  expect(proposedNodes()).toEqual([1n, 2n]);
});

test("a leader holds a change back while another member's is not applied", () => {
  loop.hasUnappliedConfChange = true;
  change(1n);
  tickLong();
  expect(proposedNodes()).toEqual([]);
  loop.hasUnappliedConfChange = false;
  changes.tick(0);
  expect(proposedNodes()).toEqual([1n]);
});

test("a follower proposes a change again once for each marker that is applied without it", () => {
  loop.isLeader = false;
  change(1n);
  tickLong();
  expect(loop.proposed).toMatchObject([{ markers: 1 }]);
  for (const now of [0, 1000]) {
    changes.entryApplied(ids.full(2));
    changes.tick(now);
  }
  expect(proposedNodes()).toEqual([1n, 1n]);
  applyLast();
  changes.entryApplied(ids.full(3));
  tickLong();
  expect([proposedNodes(), outcomes]).toEqual([[1n, 1n], ["1 changed"]]);
});

test("a marker proves nothing after a snapshot, which may contain the change", () => {
  loop.isLeader = false;
  change(1n);
  changes.snapshotInstalled();
  changes.entryApplied(ids.full(2));
  tickLong();
  expect(proposedNodes()).toEqual([1n]);
});

test("a change that has waited is checked against the result of the one before it", () => {
  const keepsQuorum = (): Refusal | undefined => (outcomes.length > 0 ? "unhealthy" : undefined);
  change(1n, keepsQuorum);
  change(2n, keepsQuorum);
  change(3n);
  applyLast();
  changes.tick(0);
  expect(outcomes).toEqual(["1 changed", "2 unhealthy"]);
  expect(proposedNodes()).toEqual([1n, 3n]);
});

test("a change waits while a leader that hands over drops it", () => {
  loop.refusal = dropped;
  change(1n);
  changes.tick(0);
  loop.refusal = undefined;
  changes.tick(0);
  expect([proposedNodes(), outcomes]).toEqual([[1n], []]);
});

test("a cancelled change is not proposed, and gets no outcome", () => {
  loop.hasWorkingLeader = false;
  change(1n)();
  change(2n);
  loop.hasWorkingLeader = true;
  tickLong();
  changes.stop();
  expect([proposedNodes(), outcomes]).toEqual([[2n], ["2 stopped"]]);
});

test("while the disk hangs and nobody leads, a change is refused once, and so are those that wait", () => {
  loop.hasWorkingLeader = false;
  change(1n);
  loop.isSuspended = true;
  change(2n)();
  changes.tick(0);
  expect(outcomes).toEqual(["2 noLeader", "1 noLeader"]);
});

test("at most 16 changes wait", () => {
  for (let nodeId = 1n; nodeId <= 17n; nodeId++) change(nodeId);
  expect(outcomes).toEqual(["17 requestTooManyRequests"]);
});

test("a change that was sent to a failed leader fails soon after its successor's first entry is applied", () => {
  changes.tick(0);
  change(1n);
  loop.term = 2;
  change(2n);
  changes.tick(200);
  loop.appliedTerm = 2;
  changes.tick(300);
  changes.tick(399);
  expect(outcomes).toEqual([]);
  changes.tick(400);
  changes.tick(10_000);
  expect(outcomes).toEqual(["1 timeoutDueToLeaderFail"]);
});
