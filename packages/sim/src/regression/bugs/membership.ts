/** Members that join, are promoted or removed. */

import type { Bug } from "../bug.js";
import { small } from "../recorded-runs.js";

export const membershipBugs: readonly Bug[] = [
  {
    name: "removed-leader-stops-at-once",
    history: "our own: a leader that removed itself stops before the other voter knows that this is committed",
    file: "server/src/peers/peer-network.ts",
    find: "this.#options.env.clock.setTimer(removedDelayMs, () => this.#options.removed());",
    replace: "this.#options.removed();",
    replay: { seed: 116, overrides: { ...small, members: 1, operations: ["member-change"], operationIntervalMs: 700 } },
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
