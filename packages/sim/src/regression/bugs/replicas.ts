/** Wrong variants of what the voters do about replicas, and of what replicas serve. */

import type { Overrides } from "../../options.js";
import type { Bug } from "../bug.js";
import { small } from "../recorded-runs.js";

/** Only the replicas have faults. */
const spared: Overrides = { ...small, replicas: 2, seconds: 8, faultIntervalMs: 500, clients: 4 };
const everything: Overrides = {
  ...{ everything: true, members: 3, replicas: 1, features: [], faults: [], operations: [], users: false },
  ...{ clients: 2, requestsPerSecond: 2, heartbeatMs: 200, incidents: ["replica-faults"] },
};

export const replicasBugs: readonly Bug[] = [
  {
    name: "commit-waits-for-replica",
    history: "a wrong variant: an entry is committed only when the learners that have begun to follow have it too",
    file: "raft/src/raft.ts",
    find: "const index = this.tracker.committedIndex();",
    replace: `const followers = this.tracker.progress.filter((each) => each.isLearner && each.state === "replicate");
      const index = Math.min(this.tracker.committedIndex(), ...followers.map((each) => each.match));`,
    replay: { seed: 2, overrides: spared },
  },
  {
    name: "silent-replica-deposes-leader",
    history: "a wrong variant: the leader's check of its quorum counts the learners that have ever responded",
    file: "raft/src/tracker.ts",
    find: 'return this.#outcome(votes) === "won"; } resetVotes',
    replace: `const known = this.#progress.filter((each) => each.match > 0);
      return 2 * known.filter((each) => each.recentActive).length > known.length; } resetVotes`,
    replay: { seed: 1, overrides: { ...spared, members: 1, heartbeatMs: 100, electionMs: 500 } },
  },
  {
    name: "replica-campaigns",
    history: "a wrong variant: a replica that notices the loss of its leader begins an election",
    file: "raft/src/raft.ts",
    find: "return own !== undefined && !own.isLearner && !this.log.hasPendingSnapshot();",
    replace: "return own !== undefined && !this.log.hasPendingSnapshot();",
    replay: { seed: 4, overrides: { ...spared, preVote: false, heartbeatMs: 100, electionMs: 500 } },
  },
  {
    name: "replica-reads-alone",
    history: "a wrong variant: a replica serves a linearizable read at the commit index that it knows",
    file: "raft/src/step-follower.ts",
    find: "case MessageType.readIndex:",
    replace: `case MessageType.readIndex:
      if (raft.tracker.get(raft.id)?.isLearner === true) {
        raft.readStates.push({ index: raft.log.committed, requestContext: message.entries[0].data });
        return undefined;
      }`,
    replay: { seed: 2, overrides: { ...spared, clients: 8, requestsPerSecond: 10, keys: 3 } },
  },
  {
    name: "alarm-for-replica",
    history: "etcd, and our own: the leader raises CORRUPT for a learner whose hash differs, which stops all writes",
    file: "server/src/maintenance/corruption-monitor.ts",
    find: "if (memberId !== unknownMember && !voters.includes(memberId)) {",
    replace: "if (false) {",
    replay: { seed: 1, overrides: { ...everything, join: "urls", seconds: 8 } },
  },
  {
    name: "replica-promoted",
    history: "a wrong variant: --join fills the place of a lost voter with a learner that runs without the flag",
    file: "server/src/auto-membership/plan.ts",
    find: "if (!learner.isManaged || isBeyondSize(situation, learner)) return undefined;",
    replace: "if (isBeyondSize(situation, learner)) return undefined;",
    replay: { seed: 2, overrides: { ...small, replicas: 1, join: "urls", clients: 2 } },
  },
];
