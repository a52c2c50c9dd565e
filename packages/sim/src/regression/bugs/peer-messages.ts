/** A wrong variant of each rule of docs/internals/peer-messages.md. */

import type { Overrides } from "../../options.js";
import type { Bug } from "../bug.js";
import { small } from "../recorded-runs.js";

/** Many reads of few keys, while leaders are replaced without their knowledge. */
const deposedLeaders: Overrides = {
  ...small,
  faults: ["pause"],
  leaderChance: 0.8,
  heartbeatMs: 20,
  electionMs: 100,
  clients: 16,
  requestsPerSecond: 20,
  keys: 3,
  leases: false,
};

/** Heartbeats often meet a held commit notice for a follower outside the quorum. */
const heldNotices: Overrides = { members: 5, clients: 2, heartbeatMs: 20, heldMsMax: 200, seconds: 4 };

export const peerMessagesBugs: readonly Bug[] = [
  {
    name: "read-request-confirms-others",
    history: "a follower's request also confirms the reads that began at the leader after it was sent",
    file: "raft/src/step-leader.ts",
    find: "raft.respondToRead(message, index); return; }",
    replace:
      "const last = readOnly.heartbeatContext(); if (last !== undefined) confirmReads(raft, message.from, readOnly.position(last)); raft.respondToRead(message, index); return; }",
    replay: { seed: 52, overrides: { ...deposedLeaders, faults: ["pause", "delay"], faultIntervalMs: 400 } },
  },
  {
    name: "read-request-without-quorum",
    history: "a follower's request confirms its reads although five members vote",
    file: "raft/src/step-leader.ts",
    find: "raft.tracker.isQuorum([raft.id, from]);",
    replace: "from !== none;",
    replay: { seed: 21, overrides: { ...deposedLeaders, members: 5, faults: ["split"] } },
  },
  {
    name: "last-quorum-confirms-again",
    history: "the members that confirmed the previous read count for the next one before they respond",
    file: "raft/src/step-leader.ts",
    find: "raft.broadcastHeartbeat(asked);",
    replace: "raft.broadcastHeartbeat(asked); for (const id of asked ?? []) confirmReads(raft, id, position);",
    replay: { seed: 1, overrides: deposedLeaders },
  },
  {
    name: "commit-notice-acknowledges",
    history: "a leader that expects no response to a commit notice takes the entries before it for acknowledged",
    file: "raft/src/raft.ts",
    find: "to.sentCommit(committed);",
    replace:
      'to.sentCommit(committed); if (entries.length === 0 && to.state === "replicate") to.acknowledge(prevIndex);',
    replay: { seed: 1, overrides: { ...small, faults: ["isolate"] } },
  },
  {
    name: "held-commit-in-heartbeat",
    history: "a heartbeat carries the index of a held commit notice, and overtakes the entries",
    file: "server/src/consensus/pacing.ts",
    find: "if (notice !== undefined) sent.push(notice); sent.push(message);",
    replace:
      "if (notice !== undefined) sent.push(notice); sent.push({ ...message, commit: this.#takeNotice(to)?.commit ?? message.commit });",
    replay: { seed: 11, overrides: { ...small, ...heldNotices, faults: ["delay"], requestsPerSecond: 20 } },
  },
  {
    name: "lost-append-never-probed",
    history: "a leader waits for ever for the acknowledgement of a last append that was lost",
    file: "raft/src/progress.ts",
    find: " && this.match >= this.#sentAtEarlierBeat;",
    replace: ";",
    unitTest: "raft/src/thrifty.test.ts",
    replay: undefined,
  },
];
