/** Members that join, are promoted or removed. */

import type { Bug } from "../bug.js";
import { small } from "../recorded-runs.js";

/** Members count as healthy, and may be removed, only after five seconds. */
const removals = {
  ...small,
  members: 2,
  seconds: 8,
  clients: 3,
  operations: ["member-change"],
  operationIntervalMs: 2500,
} as const;

export const membershipBugs: readonly Bug[] = [
  {
    name: "change-applied-before-commit-is-secured",
    history: "our own: a change of membership is applied before its commit is stored, or sent to the removed follower",
    file: "server/src/consensus/applier.ts",
    find: "if (entry.type !== EntryType.normal && this.#waitsForCommit(entry)) return;",
    replace: "",
    unitTest: "sim/src/removal.test.ts",
    replay: undefined,
  },
  {
    name: "removed-member-does-not-respond",
    history: "our own: a member stops without responding to the call that has removed it",
    file: "server/src/peers/peer-network.ts",
    find: "this.#member?.removalReported(by) === true",
    replace: "false",
    replay: { seed: 14, overrides: removals },
  },
  {
    name: "removed-leader-responds-at-once",
    history: "our own: the leader of two responds to its removal and is killed, before the other voter has the commit",
    file: "server/src/consensus/own-removal.ts",
    find: 'if (outcome.kind === "refused" || !isNeeded) end(outcome);',
    replace: "end(outcome);",
    unitTest: "sim/src/removal.test.ts",
    replay: { seed: 121, overrides: removals },
  },
  {
    name: "last-voter-leads-beside-go",
    history: "our own: the last voter acknowledges writes while the removed leader of Go etcd still serves reads",
    file: "server/src/consensus/departing-leader.ts",
    find: "return this.#wait !== undefined;",
    replace: "return false;",
    unitTest: "sim/src/removal.test.ts",
    replay: undefined,
  },
  {
    name: "removed-leader-stops-at-once",
    history: "our own: a leader that removed itself stops before the other voter knows that this is committed",
    file: "server/src/peers/peer-network.ts",
    find: "this.#options.env.clock.setTimer(removedDelayMs, () => this.#removed());",
    replace: "this.#removed();",
    replay: { seed: 156, overrides: { ...small, members: 1, operations: ["member-change"], operationIntervalMs: 700 } },
  },
  {
    name: "promotion-not-stored",
    history: "etcd 19557: a learner is promoted in raft and not in the member table",
    file: "store/src/membership/membership.ts",
    find: 'return { kind: "learnerPromoted", member: this.#store({ ...current, isLearner: false }) };',
    replace: 'return { kind: "learnerPromoted", member: { ...current, isLearner: false } };',
    replay: { seed: 6, overrides: { ...small, members: 1, operations: ["member-change"], operationIntervalMs: 700 } },
  },
  {
    name: "removal-not-stored",
    history: "etcd PR 20995, zombie members: a removed member is there again after a restart",
    file: "store/src/membership/membership.ts",
    find: 'this.#backend.delete("members", memberKey(id));',
    replace: "",
    replay: {
      seed: 20,
      overrides: {
        ...small,
        seconds: 20,
        members: 5,
        faults: ["kill"],
        operations: ["member-change"],
        operationIntervalMs: 200,
        heartbeatMs: 20,
        electionMs: 100,
        clients: 4,
        requestsPerSecond: 2,
        leases: false,
      },
    },
  },
  {
    name: "joins-by-first-response",
    history:
      "our own, etcd's as well: a joining member goes by the first member table it gets, of a learner that is behind",
    file: "server/src/bootstrap/join.ts",
    find: "reason ??= error;",
    replace: "throw error;",
    unitTest: "server/src/bootstrap/join.test.ts",
    replay: undefined,
  },
];
