import { expect, test, vi } from "vitest";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { FakeLogger } from "../peers/testing/fake-network.js";
import { createNodeEnv } from "../platform/env.js";
import { memoryEnv } from "../storage/memory/memory-env.js";
import { readRecord } from "./join-record.js";
import { Newcomer } from "./newcomer.js";
import { askedHosts, joinParts, outcomeAfter, running, tableText, urlOf } from "./testing/join-parts.js";

test("a founder waits while a caller without --join lists it, and founds once that caller is gone", async () => {
  const [own, caller] = ["http://one:2380", "http://two:2380"];
  const body = Buffer.from(JSON.stringify([{ id: 1, name: "one", peerURLs: [own] }]));
  const post = vi.fn().mockResolvedValue({ status: 200, body });
  const clock = new FakeClock();
  const env = { ...memoryEnv(createNodeEnv()), clock, logger: new FakeLogger(), network: { post } };
  await env.disk.makeDirectory("/data");
  const parts = {
    env,
    config: { name: "one", dataDir: "/data", initialAdvertisePeerUrls: [{ text: own }] },
    join: { target: { kind: "urls", urls: [own] } },
    size: { value: 1, refresh: vi.fn() },
    callers: { urls: [caller], sameNameUrls: [], newcomerUrls: [] },
    exchange: { timeoutMs: 100, request: async (url) => ({ kind: url === own ? "silent" : "unmanaged", url }) },
    intervalMs: 100,
  };
  const newcomer = new Newcomer(parts, { isEmpty: true, forceId: "" });
  const decided = vi.fn();
  newcomer.decide().then(decided, decided);
  await clock.advance(1000);
  expect(decided).not.toHaveBeenCalled();
  expect(newcomer.description).toContain(`${caller} belongs to a cluster that lists this peer URL`);
  expect(newcomer.description).toMatch(/member remove.*save its data and then stop it/);
  post.mockRejectedValue(new Error("reset"));
  while (decided.mock.calls.length === 0 && clock.now() < 5000) await clock.advance(100);
  expect(decided.mock.calls).toMatchObject([[{ kind: "founded" }]]);
});

const founding = { initialCluster: `m1=${urlOf(1)}`, ids: ["1"] };
const renamed = { clusterName: "other" };

/** A process with the id 1 that is the only founder, unless `flags` says otherwise. It has agreed to an outdated founding. */
function waiting(statuses, { flags, target, caller, dialler, ...options } = {}) {
  const parts = joinParts(statuses, { founders: [1], ...flags });
  parts.join.target = target ?? parts.join.target;
  if (caller) parts.callers.noteRequest({ senderUrl: urlOf(8), ...caller });
  if (dialler) {
    parts.callers.noteDial({ "x-peerurls": urlOf(8) });
    parts.env.network.post = async ({ method, url, timeoutMs, responseBytesMax }) => {
      const isValid = method === "GET" && url === `${urlOf(8)}/members` && timeoutMs > 0 && responseBytesMax > 4096;
      return { status: isValid ? 200 : 404, body: Buffer.from(dialler) };
    };
  }
  const newcomer = new Newcomer(parts, { isEmpty: true, agreed: { id: "1", founding: { ids: [] } }, ...options });
  const work = newcomer.decide();
  return {
    parts,
    newcomer,
    work,
    after: (ms = 300) =>
      outcomeAfter(
        parts,
        ms,
        work.then(({ kind }) => kind),
      ),
  };
}

test("a founder records its agreement, and founds in a later round", async () => {
  const { parts, after, work } = waiting({});
  expect([await after(50), await readRecord(parts.env.disk, "/data")]).toEqual([
    "pending",
    { kind: "agreed", id: "1", founding },
  ]);
  await after();
  expect(await work).toEqual({ kind: "founded", founding, hasStarted: false });
});

test("a late founder follows the founding that another has completed with its id", async () => {
  const { work } = waiting({ 2: running(2, [2], { founding }) }, { flags: { founders: [1, 2] } });
  expect(await work).toEqual({ kind: "founded", founding, hasStarted: false });
});

test.each([
  ["it has a former member's files", "pending", {}, { isEmpty: false }],
  ["another process responds at its URL", "pending", { 1: { kind: "unmanaged" } }, {}],
  ["a stranger calls", "founded", { 8: running(8, [1, 8], renamed) }, { caller: {}, dialler: tableText([1, 8]) }],
  ["a member without --join dials it and lists it", "pending", {}, { dialler: tableText([1, 8]) }],
  ["that member does not list it", "founded", {}, { dialler: tableText([8]) }],
  ["that member gives no list", "founded", {}, { dialler: "nonsense" }],
  [
    "that member has been wiped since",
    "founded",
    { 8: { kind: "waiting", isEmpty: true } },
    { dialler: tableText([1, 8]) },
  ],
  ["a quarantined member lists its id", "pending", { 8: running(8, [1, 8], { isQuarantined: true }) }, { caller: {} }],
  [
    "a waiting process names a member that lists it",
    "admitted",
    { 8: { kind: "waiting", isEmpty: true, memberUrl: urlOf(2) }, 2: running(2) },
    { caller: {} },
  ],
  [
    "a stranger names that member",
    "founded",
    { 8: { kind: "waiting", memberUrl: urlOf(2), ...renamed }, 2: running(2) },
    { caller: renamed },
  ],
  ["a member's table leads to one that lists it", "admitted", { 8: running(8, [2, 8]), 2: running(2) }, { caller: {} }],
])("if %s, a sole founder's decision is %j", async (_, outcome, statuses, options) => {
  expect(await waiting(statuses, options).after()).toBe(outcome);
});

test.each([
  ["agrees", "founded", {}, undefined],
  ["is silent", "pending", { kind: "silent" }, undefined],
  ["has another cluster name", "pending", renamed, undefined],
  ["is listed by a stranger", "pending", {}, running(8, [2, 8], renamed)],
])("if the second founder %s, the decision is %j", async (_, outcome, more, stranger) => {
  const statuses = { 8: stranger };
  const { newcomer, after } = waiting(statuses, { flags: { founders: [1, 2] }, caller: renamed });
  const agreed = { initialCluster: `m1=${urlOf(1)},m2=${urlOf(2)}`, ids: ["1", "2"] };
  statuses[2] = { ...newcomer.status, id: "2", name: "m2", peerUrls: [urlOf(2)], agreed, ...more };
  expect(await after()).toBe(outcome);
});

test.each([
  ["is empty", "founded", { kind: "waiting" }],
  ["is a stranger", "founded", running(5, [5], renamed)],
  ["runs without --join", "pending", { kind: "unmanaged" }],
  ["lists its id", "admitted", running(5, [1, 5])],
])("under a domain, if a higher ordinal %s, the decision is %j", async (_, outcome, status) => {
  const target = { kind: "domain", scheme: "http", prefix: "m", domain: "test", port: 1 };
  const flags = { initialAdvertisePeerUrls: [{ text: "http://m-0.test:1" }] };
  expect(await waiting({ 5: status }, { target, flags }).after()).toBe(outcome);
});

test.each([
  [
    "joins founders that run with another list",
    { 2: running(2, [1, 2, 3], renamed) },
    { founders: [1, 2, 3] },
    "admitted",
  ],
  ["never joins one such founder of two", { 2: running(2, [1, 2], renamed) }, { founders: [1, 2] }, "pending"],
])("a process first listens for its own cluster, and then %s", async (_, statuses, flags, outcome) => {
  const { after } = waiting(statuses, { flags });
  expect([await after(650), await after(150)]).toEqual(["pending", outcome]);
});

test("fewer founders than the size wait until all other members of their cluster have shown that they are empty", async () => {
  const { parts, newcomer, after } = waiting({}, { flags: { size: 3 } });
  const calls = async (...requests) => {
    for (let round = 0; round < 10; round++) {
      for (const request of requests) parts.callers.noteRequest(request);
      await after(100);
    }
    return after(0);
  };
  expect(await calls({ newcomerUrl: urlOf(2) }, { newcomerUrl: urlOf(3), ...renamed })).toBe("pending");
  expect(newcomer.description).toContain("only 2 of 3 members");
  expect(await calls({ newcomerUrl: urlOf(2) }, { newcomerUrl: urlOf(3) })).toBe("founded");
});

test("they wait for them also with --restore-from, which may have stayed set since the last restore", async () => {
  const { newcomer, after } = waiting({}, { flags: { size: 3, restoreFrom: "/backups" } });
  expect(await after(2000)).toBe("pending");
  expect(newcomer.description).toContain("only 1 of 3 members");
});

test("a holder of files that calls during the last round prevents the founding until it is seen empty", async () => {
  const statuses = {};
  const { parts, after } = waiting(statuses, { agreed: { id: "1", founding } });
  parts.callers.noteRequest({ senderUrl: urlOf(8) });
  expect(await after(2000)).toBe("pending");
  statuses[8] = { kind: "waiting", isEmpty: true };
  expect(await after()).toBe("founded");
});

test.each([true, false])(
  "a process applies to members, and announces itself to founders unless it is empty (%s)",
  async (isEmpty) => {
    const statuses = { 8: running(8, [8]) };
    const { parts, after, work } = waiting(statuses, { isEmpty, contacts: [urlOf(8)], flags: { founders: [2] } });
    await after();
    expect(Object.fromEntries(parts.exchange.request.mock.calls)).toEqual({
      [urlOf(2)]: { subjectId: "1", [isEmpty ? "newcomerUrl" : "senderUrl"]: urlOf(1) },
      [urlOf(8)]: { subjectId: "1", applicant: { id: "1", url: urlOf(1), clusterId: "a" } },
    });
    statuses[8] = running(8, [1, 8]);
    await after();
    expect(await work).toMatchObject({ kind: "admitted", id: "1", mustSetAside: !isEmpty, hasStarted: false });
  },
);

test("an id that one member has removed is given up, although another still lists it", async () => {
  const statuses = { 2: running(2), 3: running(3, [2, 3], { isSubjectRemoved: true }) };
  const { newcomer, after } = waiting(statuses, { flags: { founders: [2, 3] } });
  expect(await after(50)).toBe("pending");
  expect(newcomer.status.id).not.toBe("1");
});

test.each([
  ["f", "admitted"],
  [undefined, "pending"],
])(
  "a former member joins its forced and renamed cluster only if that has removed it (%s)",
  async (forceId, outcome) => {
    const statuses = { 8: running(8, [1, 8], { ...renamed, forceId: "f" }) };
    expect(
      await waiting(statuses, { isEmpty: false, formerClusterId: 0xan, forceId, contacts: [urlOf(8)] }).after(),
    ).toBe(outcome);
  },
);

test("a process agrees to nothing while a founder is silent, and asks at most 32 URLs", async () => {
  const contacts = Array.from({ length: 40 }, (_, at) => urlOf(10 + at));
  const { parts, after } = waiting({}, { flags: { founders: [1, 2] }, contacts });
  expect([await after(), await parts.env.disk.list("/data"), askedHosts(parts).length]).toEqual(["pending", [], 32]);
});

test("a process joins founders with another list in the round in which its listening ends", async () => {
  const { after } = waiting({ 2: running(2, [1, 2, 3], renamed) }, { flags: { founders: [1, 2, 3] } });
  expect([await after(699), await after(2)]).toEqual(["pending", "admitted"]);
});

test("a higher ordinal without --join is never asked about this process's id", async () => {
  const target = { kind: "domain", scheme: "http", prefix: "m", domain: "test", port: 1 };
  const flags = { initialAdvertisePeerUrls: [{ text: "http://m-0.test:1" }] };
  const { parts, after } = waiting({ 5: { kind: "unmanaged" } }, { target, flags });
  await after();
  const requests = parts.exchange.request.mock.calls.filter(([url]) => url.includes("m-5"));
  expect(new Set(requests.map(([, request]) => request?.subjectId))).toEqual(new Set([undefined]));
});

test("a founder remembers at most 32 processes that have had a member's files", async () => {
  const statuses = {};
  const hosts = Array.from({ length: 33 }, (_, at) => 10 + at);
  const { parts, after } = waiting(statuses);
  parts.callers = { urls: [], newcomerUrls: [], sameNameUrls: hosts.map(urlOf) };
  expect(await after()).toBe("pending");
  parts.callers.sameNameUrls = [];
  for (const host of hosts.slice(0, 32)) statuses[host] = { kind: "waiting", isEmpty: true };
  expect(await after(500)).toBe("founded");
});
