/** Linearizable reads. */

import type { Bug } from "../bug.js";
import { small } from "../recorded-runs.js";

export const readsBugs: readonly Bug[] = [
  {
    name: "read-index-reused",
    history: "etcd 20418: the response to an old ReadIndex request confirms readers that came after it",
    file: "server/src/consensus/read-index.ts",
    find: "if (!round.ids.has(new DataView(context.buffer, context.byteOffset, 8).getBigUint64(0))) {",
    replace: "if (false) {",
    replay: {
      seed: 799,
      overrides: {
        ...small,
        faults: ["hold", "delay"],
        faultIntervalMs: 400,
        leaderChance: 0,
        heartbeatMs: 200,
        electionMs: 4000,
        clients: 16,
        requestsPerSecond: 20,
        keys: 3,
        leases: false,
      },
    },
  },
  {
    name: "reads-without-quorum",
    history: "etcd 741: a member that believes to lead serves linearizable reads from its own state",
    file: "server/src/consensus/consensus.ts",
    find: "this.#reads.read(done); this.#loop.poke();",
    replace: "if (this.leadership.isLeader) return done(undefined); this.#reads.read(done); this.#loop.poke();",
    replay: { seed: 70, overrides: { ...small, faults: ["isolate"], leaderChance: 0.8 } },
  },
  {
    name: "reads-before-own-term",
    history: "etcd PR 14258: a new leader responds to ReadIndex before it has committed in its term",
    file: "raft/src/step-leader.ts",
    find: "if (!raft.committedInOwnTerm()) raft.readsBeforeFirstCommit.push(message); else ",
    replace: "",
    replay: {
      seed: 66,
      overrides: {
        ...small,
        faults: ["kill", "disk-slow"],
        faultIntervalMs: 300,
        leaderChance: 0.8,
        heartbeatMs: 20,
        electionMs: 100,
        clients: 16,
        requestsPerSecond: 20,
        keys: 3,
        leases: false,
      },
    },
  },
  {
    name: "reads-not-applied",
    history: "a confirmed read does not wait until its index is applied",
    file: "server/src/consensus/read-index.ts",
    find: "this.applied(this.#ports.appliedIndex());",
    replace: "this.applied(Number.MAX_SAFE_INTEGER);",
    replay: { seed: 10, overrides: { ...small, clients: 12, requestsPerSecond: 20, keys: 3 } },
  },
];
