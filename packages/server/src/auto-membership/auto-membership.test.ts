import { expect, onTestFinished, test, vi } from "vitest";
import { OtherLogError } from "../bootstrap/matching-snapshot-record.js";
import { writeFile, writeLog } from "../bootstrap/testing/memory-member.js";
import { LostRecordsError } from "../config/bootstrap-error.js";
import { DiskError } from "../env.js";
import { MemberMetrics } from "../metrics/member-metrics.js";
import { WalError } from "../storage/wal/errors.js";
import { AutoMembership } from "./auto-membership.js";
import { StatusExchange } from "./exchange.js";
import { readRecord, writeRecord } from "./join-record.js";
import {
  askedHosts,
  hangs,
  joinParts,
  openedMember,
  outcomeAfter,
  running,
  tableText,
  urlOf,
} from "./testing/join-parts.js";

const metrics = new MemberMetrics({ extensive: false });

/**
 * Starts a process with `--join`. `log` is false or has the options of its log, and `files` are others in `member`.
 * The first attempt to open its member fails with `error`.
 */
async function start({ statuses = {}, flags, log = {}, files = [], record, error, prepare, voters } = {}) {
  const parts = joinParts(statuses, { initialClusterToken: "", ...flags });
  const { env, config, history } = parts;
  const spies = [
    vi.spyOn(StatusExchange.prototype, "request").mockImplementation(parts.exchange.request),
    vi.spyOn(StatusExchange.prototype, "serve").mockImplementation(({ respond }, statusFor) => respond(statusFor({}))),
  ];
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore();
  });
  const listener = { close: vi.fn() };
  env.network.serve = vi.fn(async () => listener);
  if (log) await writeLog(env, log);
  for (const name of files) await writeFile(env, `/data/member/${name}`);
  if (record) await writeRecord(env.disk, "/data", record);
  await prepare?.(env);
  const opened = openedMember(parts, { voters });
  const ports = {
    listenUrls: [urlOf(1)],
    assemble: vi.fn(async () => opened),
    abandon: vi.fn(),
    restore: vi.fn(),
    removed: vi.fn(),
  };
  if (error) ports.assemble.mockRejectedValueOnce(error);
  const join = { ...parts.join, tokenFile: "", size: { kind: "fixed", count: 3 }, stableMs: 400 };
  const auto = await AutoMembership.create(env, config, join, metrics);
  const work = auto.open(ports).then(() => "opened", String);
  const get = (target) => {
    const respond = vi.fn();
    env.network.serve.mock.calls[0][1]({ target, headers: {}, respond });
    return respond.mock.calls[0];
  };
  return {
    ...{ auto, parts, env, ports, listener, opened },
    status: () => get("/members/join")[0],
    /** Resolves with "opened", an error's text, or the reason that the peer port gives for having no member. */
    async after(ms = 400) {
      const outcome = await outcomeAfter(parts, ms, work);
      return outcome === "pending" ? (get("/raft")[1]["x-etcd-ts-absence"] ?? "starting") : outcome;
    },
    recorded: () => readRecord(env.disk, "/data"),
    forceId: () => history.load().then(() => history.ids.forceId),
  };
}

const founding = { initialCluster: `m1=${urlOf(1)}`, ids: ["b", "c"] };
const founded = { kind: "founded", founding, hasStarted: false };
const admitted = {
  kind: "admitted",
  id: "1",
  clusterId: "a",
  members: tableText([1, 2]),
  hasStarted: false,
  mustSetAside: true,
};
const reported = { kind: "removed", id: "1", contacts: [urlOf(8)] };
const confirmed = { ...reported, finding: "it was removed" };
const [forced, unsafe] = [{ forceNewCluster: true }, { unsafeRejoin: true }];
const lost = new LostRecordsError("records are lost");

test.each([
  ["its log is missing", { log: false, files: ["CURRENT"] }],
  ["its log is missing, in spite of --force-new-cluster", { log: false, files: ["CURRENT"], flags: forced }],
  ["its log has lost records", { error: lost }],
  ["its log is damaged", { error: new WalError("corrupt", "damaged", "wal") }],
  ["its log lacks a segment", { error: new WalError("incomplete", "missing", "wal") }],
  ["its removal was confirmed", { record: confirmed }],
  ["a peer has removed it", { statuses: { 2: running(2, [2], { isSubjectRemoved: true }) } }],
])("a member takes a new id, and its files move only once that is admitted, if %s", async (_, given) => {
  const statuses = { ...given.statuses };
  const { after, status, env, ports, recorded, forceId, opened } = await start({ ...given, statuses });
  expect([await after(), status().isEmpty]).toEqual(["waiting-to-join", false]);
  expect(await env.disk.list("/data")).not.toContain("set-aside");
  // A new id can have no copy, so it starts without a check.
  statuses[1] = { kind: "starting", claim: running(1) };
  const memberId = BigInt(`0x${status().id}`);
  statuses[2] = running(2, [], { members: `[{"id":${memberId},"peerURLs":["${urlOf(1)}"]}]`, forceId: "f" });
  expect(await after()).toBe("opened");
  expect(ports.assemble.mock.lastCall).toMatchObject([{}, { forceNewCluster: false }, { memberId, clusterId: 0xan }]);
  expect(ports.restore).not.toHaveBeenCalled();
  expect([await env.disk.list("/data/member"), await env.disk.list("/data/set-aside")]).toEqual([[], ["member"]]);
  expect(await env.disk.exists("/data/JOIN.forced")).toBe(given.flags === forced);
  expect([await recorded(), await forceId()]).toMatchObject([{ hasStarted: true, mustSetAside: false }, "f"]);
  expect(opened.member.autoMembership()).toMatchObject({
    steps: [{ step: "set-aside" }, { step: "join" }],
    isMoving: undefined,
  });
});

test.each([
  ["an I/O error", { error: new DiskError("read", "wal", "EIO"), flags: { walDir: "/data/member/wal" } }, /EIO/],
  ["a log that is in use", { error: new WalError("locked", "in use", "wal") }, /in use/],
  ["a loss under --unsafe-rejoin", { error: lost, flags: unsafe }, /records are lost/],
  ["another member's log", { error: new OtherLogError("apart", "usual advice") }, /usual advice/],
  [
    "another log in --wal-dir",
    { error: new OtherLogError("apart"), flags: { walDir: "/data/member/wal" } },
    /is mounted/,
  ],
  [
    "a --wal-dir that cannot be made",
    {
      flags: { walDir: "/wal" },
      prepare: ({ disk }) => vi.spyOn(disk, "makeDirectory").mockResolvedValueOnce().mockRejectedValue("EROFS"),
    },
    /EROFS/,
  ],
  ["a second process", { prepare: ({ disk }) => disk.lock("/data/JOIN.lock") }, /in use by another process/],
])("%s ends the start, and the member keeps its id", async (_, given, message) => {
  expect(await (await start(given)).after()).toMatch(message);
});

test.each([
  ["nobody confirms its removal", { record: reported }],
  ["--unsafe-rejoin overrides its removal", { record: confirmed, flags: unsafe }],
  ["--unsafe-rejoin overrides its admission under a new id", { record: admitted, flags: unsafe }],
])("a member starts on its files, and forgets its record, if %s", async (_, given) => {
  const { after, env, ports, status } = await start(given);
  expect([await after(), status().kind, await env.disk.list("/data")]).toEqual(["opened", "member", ["member"]]);
  expect(ports.assemble.mock.calls).toMatchObject([[{ disk: env.disk }, { forceNewCluster: false }, undefined]]);
  expect(await env.disk.lock("/data/JOIN.lock")).toBeDefined();
});

test.each([
  ["nobody responds", true, {}],
  ["a quorum runs", false, { 2: running(2) }],
])("if %s, --force-new-cluster is spent, and acts and draws a force id: %s", async (_, acts, statuses) => {
  const { after, env, ports, forceId } = await start({ flags: forced, statuses });
  expect(await after()).toBe("opened");
  expect(ports.assemble.mock.lastCall[1].forceNewCluster).toBe(acts);
  expect([(await forceId()) !== "", await env.disk.exists("/data/JOIN.forced")]).toEqual([acts, true]);
});

test("a process tells the others that it has --force-new-cluster while it asks them", async () => {
  const { after, status } = await start({ flags: forced });
  expect([await after(50), status()]).toEqual(["starting", { kind: "starting", forcing: expect.any(String) }]);
});

test.each([
  [{ ...founded, hasStarted: true }, false],
  [{ kind: "agreed", id: "b", founding }, true],
])("a process without files keeps its id only if it had merely agreed to found (%#)", async (record, keepsId) => {
  const { after, status } = await start({ log: false, record });
  expect([await after(), status().isEmpty, status().id === "b"]).toEqual(["waiting-to-join", true, keepsId]);
});

test.each([
  ["completes an interrupted first start", { log: false, record: founded, flags: unsafe }, 1],
  ["restarts", { record: { ...founded, hasStarted: true } }, 0],
])("a founder that %s uses its recorded founding", async (_, given, restores) => {
  const { after, ports, status, recorded, opened } = await start(given);
  expect([await after(), status().founding, await recorded()]).toEqual([
    "opened",
    founding,
    { ...founded, hasStarted: true },
  ]);
  const config = { initialCluster: founding.initialCluster, initialClusterState: "new", initialClusterToken: "b-c" };
  expect(ports.assemble.mock.lastCall[1]).toMatchObject(config);
  expect(ports.restore).toHaveBeenCalledTimes(restores);
  expect(opened.member.autoMembership().steps).toMatchObject(Array(restores).fill({ step: "found" }));
});

test("a copy of an interrupted first start waits beside its original, and moves no files twice", async () => {
  const { after, status, env } = await start({
    record: { ...admitted, mustSetAside: false },
    statuses: { 1: running(1) },
  });
  expect([await after(), status().claim.isHeld]).toEqual(["identity-in-doubt", true]);
  expect(await env.disk.list("/data")).toEqual(["JOIN", "member"]);
});

test("a member waits five seconds for a response, and does not count as held meanwhile", async () => {
  const { after, status } = await start({ statuses: { 3: hangs } });
  expect([await after(4900), status().claim.isHeld, await after(200)]).toEqual(["starting", false, "opened"]);
});

test("a first start that cannot be recorded closes the member and the peer port", async () => {
  const prepare = ({ disk }) => vi.spyOn(disk, "rename").mockRejectedValue("ENOSPC");
  const { after, ports, listener } = await start({ log: false, record: founded, prepare });
  expect([await after(), ports.abandon.mock.calls.length, listener.close.mock.calls.length]).toEqual(["ENOSPC", 1, 1]);
});

test.each([
  [undefined, "opened"],
  ["/backups", "old-log"],
])("a log without data waits for its cluster only with --restore-from (%s)", async (restoreFrom, outcome) => {
  const { after, env } = await start({ log: { directory: "/wal" }, flags: { walDir: "/wal", restoreFrom } });
  expect(await after()).toBe(outcome);
  env.network.post = async () => ({
    status: 200,
    headers: { "x-etcd-cluster-id": "7" },
    body: Buffer.from(tableText([1, 2, 3])),
  });
  expect(await after()).toBe("opened");
});

test.each([
  [["start"], 1],
  [["noteRemoval"], 1],
  [["start", "stop"], 0],
  [["start", "close"], 0],
])("after %j, a peer's word of a removal stops the member %i times", async (calls, stops) => {
  const statuses = {};
  const { auto, after, ports } = await start({ statuses });
  await after();
  statuses[2] = running(2, [2], { isSubjectRemoved: true });
  for (const call of calls) auto[call]();
  await after(50);
  expect(ports.removed).toHaveBeenCalledTimes(stops);
});

test("an admission that was interrupted sets the former member's files aside at the next start", async () => {
  const { after, env } = await start({ record: admitted });
  expect([await after(), await env.disk.list("/data")]).toEqual(["opened", ["JOIN", "set-aside"]]);
});

test("a removal that a peer confirms stays recorded", async () => {
  const { after, recorded } = await start({
    record: reported,
    statuses: { 2: running(2, [2], { isSubjectRemoved: true }) },
  });
  expect([await after(), (await recorded()).finding]).toEqual([
    "waiting-to-join",
    expect.stringContaining("permanently removed"),
  ]);
});

test.each([undefined, { ...admitted, hasStarted: true }])(
  "an empty process joins under a new id, and then calls the members that have admitted it (%#)",
  async (record) => {
    const statuses = {};
    const { auto, parts, after, status } = await start({
      log: false,
      record,
      statuses,
      voters: [],
      flags: { restoreFrom: "/backups" },
    });
    expect([await after(), status().id === admitted.id]).toEqual(["waiting-to-join", false]);
    for (const call of ["start", "noteRemoval", "stop"]) expect(() => auto[call]()).not.toThrow();
    statuses[2] = running(2, [], { members: `[{"id":${BigInt(`0x${status().id}`)},"peerURLs":["${urlOf(8)}"]}]` });
    expect(await after()).toBe("opened");
    auto.start();
    expect(askedHosts(parts)).toContain(8);
  },
);

test("a founder reports its founding while it restores, and starts without a force id", async () => {
  const statuses = {};
  const { after, status, ports, forceId } = await start({
    log: false,
    record: { kind: "agreed", id: "b", founding },
    statuses,
  });
  await after();
  ports.restore.mockImplementation(() => status());
  statuses[2] = { kind: "starting", founding };
  expect([await after(), await forceId()]).toEqual(["opened", ""]);
  expect(ports.restore).toHaveReturnedWith({ kind: "starting", founding });
});

test("a long election timeout prolongs the wait, in rounds of a quarter of the stable time", async () => {
  const { after, parts } = await start({ statuses: { 3: hangs }, flags: { electionMs: 3000 } });
  expect(await after(5950)).toBe("starting");
  expect(parts.exchange.request.mock.calls.filter(([url]) => url === urlOf(2))).toHaveLength(60);
  expect(await after(100)).toBe("opened");
});
