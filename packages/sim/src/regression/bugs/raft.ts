/** Consensus: who may lead, what is committed, and what a deposed leader may still do. */

import type { Bug } from "../bug.js";
import { small } from "../recorded-runs.js";

export const raftBugs: readonly Bug[] = [
  {
    name: "stale-candidate-elected",
    history: "Raft §5.4.1 left out: a candidate whose log is behind gets votes",
    file: "raft/src/raft.ts",
    find: "if (canVote && this.log.isUpToDate(message.index, message.logTerm)) {",
    replace: "if (canVote) {",
    replay: {
      seed: 3,
      overrides: { ...small, faults: ["isolate", "delay"], heartbeatMs: 20, electionMs: 100, preVote: false },
    },
  },
  {
    name: "votes-twice",
    history: "a member votes for two candidates in one term",
    file: "raft/src/raft.ts",
    find: "const canVote = this.vote === from || (this.vote === none && this.lead === none) ||",
    replace: "const canVote = this.vote === from || this.lead === none ||",
    replay: {
      seed: 1,
      overrides: {
        ...small,
        members: 5,
        faults: ["mute", "isolate"],
        heartbeatMs: 20,
        electionMs: 100,
        preVote: false,
      },
    },
  },
  {
    name: "old-term-append",
    history: "Raft §5.1 left out: appends of a deposed leader are taken",
    file: "raft/src/raft.ts",
    find: "else if (message.term < this.term && message.term !== 0) {",
    replace: "else if (message.term < this.term && message.term !== 0 && message.type !== MessageType.app) {",
    replay: {
      seed: 5,
      overrides: { ...small, faults: ["isolate", "mute"], leaderChance: 0.8, heartbeatMs: 20, electionMs: 100 },
    },
  },
  {
    name: "commit-without-quorum",
    history: "a leader commits what only it has",
    file: "raft/src/tracker.ts",
    find: "return this.#quorumValue((progress) => progress.match);",
    replace: "return Math.max(...this.progress.map((progress) => progress.match));",
    replay: { seed: 1, overrides: { ...small, faults: ["isolate"] } },
  },
  {
    name: "commits-old-terms",
    history: "Raft §5.4.2, figure 8 left out: entries of earlier terms are committed by counting",
    file: "raft/src/raft.ts",
    find: "if (index <= this.log.committed || !this.log.matchTerm(index, this.term))",
    replace: "if (index <= this.log.committed)",
    replay: {
      seed: 63,
      overrides: {
        ...small,
        seconds: 20,
        members: 5,
        faults: ["mute"],
        faultIntervalMs: 500,
        heartbeatMs: 20,
        electionMs: 100,
        messageBytesMax: 0,
        clients: 8,
        requestsPerSecond: 20,
        leases: true,
      },
    },
  },
  {
    name: "leader-counts-itself",
    history: "etcd 14370: a leader counts an entry as its own before it is on its disk",
    file: "raft/src/raft.ts",
    find: "this.post(appRespMessage({ from: this.id, term: this.term }, this.id, index));",
    replace: "this.tracker.get(this.id)?.acknowledge(index); this.maybeCommit();",
    replay: { seed: 1, overrides: { ...small, faults: ["disk-slow"], leaderChance: 0.8 } },
  },
  {
    name: "heartbeat-commits-all",
    history: "a heartbeat carries a commit index beyond what the follower is known to have",
    file: "raft/src/raft.ts",
    find: "const commit = Math.min(progress.match, this.log.committed);",
    replace: "const commit = this.log.committed;",
    replay: { seed: 2, overrides: { ...small, faults: ["isolate", "delay"] } },
  },
  {
    name: "stale-append-truncates",
    history: "a delayed append cuts off entries that came after it",
    file: "raft/src/raft.ts",
    find: "this.log.append(conflict === 0 ? entries : entries.slice(conflict)); }",
    replace:
      "this.log.append(conflict === 0 ? entries : entries.slice(conflict)); } else if (entries.length > 0 && entries[0].index > this.log.committed) this.log.append(entries);",
    replay: {
      seed: 84,
      overrides: {
        ...small,
        faults: ["kill", "delay"],
        messageBytesMax: 0,
        leaderChance: 0,
        faultIntervalMs: 300,
        clients: 8,
        requestsPerSecond: 10,
      },
    },
  },
  {
    name: "proposal-sent-twice",
    history: "etcd PR 8335: a forwarded proposal is sent again and done twice",
    file: "server/src/peers/peer.ts",
    find: "if (this.#channelFor(message).send(message))",
    replace:
      "if (message.entries.length > 0 && message.type !== MessageType.app) this.#channelFor(message).send(message); if (this.#channelFor(message).send(message))",
    replay: { seed: 1, overrides: { ...small, faults: [] } },
  },
];
