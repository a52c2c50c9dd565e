/** The process of member 1 of cluster "a", with its files in memory and with responses that the test chooses. */

import { emptyConfState, MemoryStorage } from "@etcd-ts/raft";
import { vi } from "vitest";
import { memberEnv } from "../../bootstrap/testing/memory-member.js";
import { Callers } from "../callers.js";
import { ForceHistory } from "../force-history.js";

export const urlOf = (id) => `http://m${id}:1`;
/** A response that never arrives. */
export const hangs = new Promise(() => {});

export function tableText(ids) {
  return JSON.stringify(ids.map((id) => ({ id, peerURLs: [urlOf(id)] })));
}

/** The status of a running member that has a leader. */
export function running(id, voters = [1, 2, 3], more = {}) {
  const claim = { id: String(id), clusterId: "a", instance: "other", appliedIndex: 10, hasLeader: true };
  return {
    kind: "member",
    name: `m${id}`,
    clusterSize: 3,
    members: tableText(voters),
    isSubjectRemoved: false,
    ...claim,
    ...more,
  };
}

/** `statuses` has the response of each host by its number, and may be changed later. All other hosts are silent. */
export function joinParts(statuses = {}, { founders = [1, 2, 3], size = founders.length, ...flags } = {}) {
  let draws = 0;
  const env = { ...memberEnv(), random: { bytes: (length) => new Uint8Array(length).fill(++draws) } };
  const request = vi.fn(async (url) => ({ kind: "silent", ...(await statuses[/\d+/.exec(url)[0]]), url }));
  return {
    ...{ env, clusterName: "ours", instance: "self", intervalMs: 100, exchange: { request, timeoutMs: 500 } },
    config: { name: "m1", dataDir: "/data", electionMs: 100, initialAdvertisePeerUrls: [{ text: urlOf(1) }], ...flags },
    join: { target: { kind: "urls", urls: founders.map(urlOf) } },
    size: { value: size, refresh: async () => {} },
    callers: new Callers(env.clock, 700, "ours"),
    history: new ForceHistory(env.disk, "/data"),
  };
}

/** The numbers of the hosts that have had a request. */
export function askedHosts({ exchange }) {
  return [...new Set(exchange.request.mock.calls.map(([url]) => Number(/\d+/.exec(url)[0])))].sort();
}

/** A member without a leader whose database has applied `index`. `entries` follow that in its log. */
export function openedMember(
  { env },
  { voters = [1, 2, 3], learners = [], removed = [], entries = [], index = 10, commit = index } = {},
) {
  const table = [...voters, ...learners].map((id) => ({
    id: BigInt(id),
    name: `m${id}`,
    peerUrls: [urlOf(id)],
    clientUrls: [],
    isLearner: learners.includes(id),
  }));
  const log = new MemoryStorage();
  log.applySnapshot({ metadata: { index, term: 5, confState: emptyConfState } });
  log.append(entries.map((entry, at) => ({ ...entry, index: index + 1 + at, term: 5 })));
  const member = {
    ...{ clock: env.clock, logger: env.logger, memberId: 1n, clusterId: 0xan, leader: 0n, isLeader: false },
    ...{
      appliedIndex: index,
      appliedTerm: 5,
      backend: { durableIndex: 0 },
      quarantine: { isActive: false, data: { isDisputed: false } },
    },
    connections: { isActive: () => false },
    raftStatus: () => ({ hardState: { term: 6, commit } }),
    membership: {
      members: () => table,
      voters: () => table.filter(({ isLearner }) => !isLearner),
      member: (id) => table.find((each) => each.id === id),
      removedIds: () => removed.map(BigInt),
      isRemoved: (id) => removed.includes(Number(id)),
    },
  };
  const peers = { connectedSince: vi.fn(), requireOfCandidates: vi.fn(), expectVoters: vi.fn(), ignore: vi.fn() };
  return { member, log, peers };
}

/** Lets time pass, and returns what `work` has resolved with by then, or "pending". */
export function outcomeAfter({ env }, ms, work) {
  const passed = env.clock.advance(ms).then(() => "pending");
  return Promise.race([work, passed]).finally(() => passed);
}

/** Member 1 as the leader. It is connected to each host with a status, and `raft` may be changed. */
export function leading(statuses, { size = 3, founders, ...files } = {}) {
  const parts = { ...joinParts(statuses, { size, founders, maxLearners: 1 }), steps: { record: vi.fn() } };
  Object.assign(parts.join, { stableMs: 200, deadMs: 1000 });
  const opened = openedMember(parts, files);
  const progress = opened.member.membership.members().map(({ id }) => ({ id, match: 10, next: 11 }));
  const raft = { hardState: { term: 6 }, leadTransferee: 0n, progress };
  const member = Object.assign(opened.member, {
    ...{ isLeader: true, committedIndex: 10, raftStatus: () => raft, hasHeardFrom: () => false },
    connections: { isActive: (id) => statuses[id] !== undefined },
  });
  return { parts, opened, member, raft };
}

/** The status of a process that waits to join. */
export function applying(id, more = {}) {
  return { kind: "waiting", id: String(id), name: `m${id}`, peerUrls: [urlOf(id)], clusterSize: 3, ...more };
}
