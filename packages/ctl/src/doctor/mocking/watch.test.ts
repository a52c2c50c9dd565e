import { findingsIn, ProgressLog } from "@etcd-ts/api";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { getResponse } from "../../member-http.js";
import { diagnosisText } from "../output.js";
import { checkProgress } from "../progress.js";
import { watchCluster } from "../watch.js";

vi.mock("../../member-http.js", () => ({ getResponse: vi.fn(), getText: vi.fn() }));
vi.mock("node:timers/promises", () => ({ setTimeout: (ms) => new Promise((resolve) => setTimeout(resolve, ms)) }));
beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const ids = ["1", "2", "3"];

/** Watches three members of Go etcd. `behaviour` gets a member's id, the path and the time, and may change the response. */
async function watched(behaviour) {
  let beganMs = performance.now();
  getResponse.mockImplementation(async ({ hostname, pathname }, { timeoutMs }) => {
    const usual = { ms: 5, status: pathname === "/debug/progress" ? 404 : 200, pending: 0, applied: 9, revision: 5 };
    const {
      ms,
      status,
      pending,
      applied,
      revision,
      text,
      syncMs = 5,
    } = {
      ...usual,
      ...behaviour(hostname.slice(1), pathname, performance.now() - beganMs),
    };
    await new Promise((resolve) => setTimeout(resolve, Math.min(ms, timeoutMs)));
    if (ms > timeoutMs) throw new Error("timed out");
    if (text !== undefined) return { status: 200, text };
    const proposals = Object.entries({ pending, applied_total: applied, committed_total: applied });
    const lines = proposals.map(([name, value]) => `etcd_server_proposals_${name} ${value}`);
    const syncs = Math.floor(performance.now() / syncMs);
    lines.push(`etcd_disk_wal_fsync_duration_seconds_count ${1e6 + syncs}`);
    lines.push(`etcd_disk_wal_fsync_duration_seconds_sum ${1000 + (syncs * syncMs) / 1000}`);
    return { status, text: [...lines, `etcd_debugging_mvcc_current_revision ${revision}`].join("\n") };
  });
  const members = ids.map((id) => {
    const view = { id, leader: "1", term: 2, connected: ids, committedIndex: 9, appliedIndex: 9 };
    return { id, name: `m${id}`, peerUrls: [], clientUrls: [], probe: { kind: "responded", view } };
  });
  const probes = new Map();
  for (const id of ids) {
    const scrape = getResponse(new URL(`http://m${id}/metrics`), { timeoutMs: 5000 });
    await vi.runAllTimersAsync();
    probes.set(id, { endpoint: `http://m${id}`, metrics: (await scrape).text });
  }
  beganMs = performance.now();
  const watching = watchCluster({ state: { members, alarms: [] }, probes, given: [], discovered: [] }, {});
  await vi.runAllTimersAsync();
  expect(performance.now() - beganMs).toBeLessThan(3000);
  return (await watching).state;
}

test.each([
  ["works", () => ({}), []],
  ["is far from doctor", (id) => ({ ms: id === "2" ? 600 : 5 }), []],
  ["is watched over a slow link", (_, path) => ({ ms: /progress|metrics/.test(path) ? 5 : 7000 }), []],
  ["is busy", (_id, _path, ms) => ({ pending: 50, applied: 9 + ms, revision: 5 + ms }), []],
  ["commits nothing", () => ({ pending: 3 }), ["noProgress m1"]],
  ["has a member that cannot read", (id, path) => id === "2" && /read/.test(path) && { ms: 7000 }, ["overdue m2"]],
  [
    "has a member that is stopped 70% of the time",
    (id, _, ms) => id === "3" && ms % 1000 < 700 && { ms: 700 - (ms % 1000) },
    ["paused m3"],
  ],
  ["has a disk that has become slow after a million syncs", (id) => id === "2" && { syncMs: 800 }, ["slowLog m2"]],
  ["has slow disks alike", () => ({ syncMs: 800 }), []],
  ["was restored from two snapshots", (id) => ({ revision: id === "1" ? 8 : 5 }), ["diverged m1"]],
])("a cluster of Go etcd that %s", async (_, behaviour, expected) => {
  const findings = findingsIn(await watched(behaviour));
  expect(findings.map(({ kind, member, ahead }) => `${kind} ${(member ?? ahead).name}`)).toEqual(expected);
});

/** Members that report on themselves. The third is stopped for 1.5 s of every 3, from `phaseMs` before the watch. */
function stoppedFrom(phaseMs) {
  const began = {};
  return (id, path, nowMs) => {
    if (path !== "/debug/progress") return {};
    const isStopped = (ms) => id === "3" && (ms + phaseMs) % 3000 < 1500;
    let atMs = nowMs + 5;
    while (isStopped(atMs)) atMs++;
    began[id] ??= atMs;
    let pausedMs = 0;
    for (let ms = began[id]; ms < atMs; ms++) pausedMs += Number(isStopped(ms));
    const view = { ...new ProgressLog(began[id]).view(atMs), hasRead: true, pauses: id === "3" ? 2 : 0 };
    return { ms: atMs - nowMs, text: JSON.stringify({ ...view, pausedSeconds: pausedMs / 1000 }) };
  };
}

test("a member that is stopped half of the time is named, whenever the watch begins", async () => {
  const missed = [];
  for (let phaseMs = 0; phaseMs < 3000; phaseMs += 50) {
    const [finding] = findingsIn(await watched(stoppedFrom(phaseMs)));
    if (finding?.kind !== "paused" || finding.member.name !== "m3") missed.push(phaseMs);
  }
  expect(missed).toEqual([]);
});

test("a distant member is not taken for a stopped one", async () => {
  const healthy = stoppedFrom(0);
  const behaviour = (id, path, ms) => ({ ...healthy("1", path, ms), ...(id === "2" && { ms: 1200 }) });
  expect(findingsIn(await watched(behaviour))).toEqual([]);
});

test.each([
  ["a slow link", { late: ["3"], pauses: 0 }, ["slowLink m3"]],
  ["a member that has paused before", { late: ["3"], pauses: 1 }, ["paused m3"]],
  ["a busy doctor", { late: ids, pauses: 1 }, ["slowLink m3"]],
])("the peers of a member see delays, and doctor misses last responses because of %s", async (_, given, expected) => {
  const behaviour = (id, _path, ms) => {
    const links = ids.map((peer) => ({
      id: peer,
      large: "quick",
      largeSeconds: 0.01,
      delayedSeconds: peer === "3" ? 1.3 : 0,
    }));
    const view = { ...new ProgressLog(0).view(ms), pauses: given.pauses, links: id === "3" ? undefined : links };
    return { ms: given.late.includes(id) && ms > 1000 ? 7000 : 5, text: JSON.stringify(view) };
  };
  const findings = findingsIn(await watched((id, path, ms) => /progress/.test(path) && behaviour(id, path, ms)));
  expect(findings.map(({ kind, member }) => `${kind} ${member.name}`)).toEqual(expected);
});

test.each([
  [200, "The cluster is healthy. Not checked: stalls, links."],
  [404, "No problem was found, but the cluster was not seen to work. Not checked: progress, stalls, links."],
])("the verdict when the check of reads has status %i", async (status, verdict) => {
  const state = await watched((_, path) => /read/.test(path) && { status });
  expect(diagnosisText({ status: "healthy", state, results: checkProgress(state, []) })).toContain(`\n${verdict}\n`);
});

test.each([
  ["links", "The cluster works, but needs attention."],
  ["progress", "The cluster needs attention, and not all its members were seen to work."],
])("the verdict after a warning of the check %s", (check, verdict) => {
  const results = [
    { check: "progress", severity: "ok", message: "", steps: [] },
    { check, severity: "warning", message: "", steps: [] },
  ];
  expect(diagnosisText({ status: "warning", state: { members: [] }, results })).toContain(`\n${verdict}\n`);
});

test.each([
  [0.5, "ok"],
  [5, "unknown"],
])(
  "progress when entries are applied, and the oldest call has waited for %d s",
  async (oldestCallSeconds, severity) => {
    const state = await watched(() => ({}));
    Object.assign(state.members[1].probe.view.progress, { oldestCallSeconds });
    expect(checkProgress(state, []).find(({ check }) => check === "progress").severity).toBe(severity);
  },
);

test("a cluster is not called healthy if one member is often paused, and the others are too late to compare it with", async () => {
  const state = await watched(() => ({}));
  for (const { probe } of state.members) Object.assign(probe.view.progress, { lateSeconds: 0.7 });
  const verdict = () => diagnosisText({ status: "healthy", state, results: checkProgress(state, []) });
  expect(verdict()).toContain("The cluster is healthy.");
  Object.assign(state.members[1].probe.view.progress, { lateSeconds: 1.6, pausedSeconds: 1.6, pauses: 2 });
  expect(findingsIn(state)).toEqual([]);
  expect(verdict()).toMatch(/long pauses on m2,.*the cluster was not seen to work/s);
});
