/** Backups of a member that goes on, and their revisions brought back. */

import { execFile } from "node:child_process";
import {
  closeSync,
  constants,
  cpSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { promisify } from "node:util";
import { CopyError, findRestorePoint, historiesIn, listBackups, takeBackup, verifyBackups } from "@etcd-ts/backup";
import { startEtcd } from "@etcd-ts/server";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { enableAuth, setAlarm } from "../../../harness/backups/operations.js";
import { restoredStateOf, stateOf } from "../../../harness/backups/state.js";
import { runTool, Subject } from "../../../harness/backups/subject.js";
import { clockRevision } from "../../../harness/clock-revision.js";
import { until } from "../../../harness/cluster/cluster.js";

let root: string;
let directory: string;
let subject: Subject;

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), "etcd-backup-"));
  directory = join(root, "backups");
  subject = await Subject.start("ours", join(root, "data"));
});

afterEach(async () => {
  vi.useRealTimers();
  await subject.stop();
  rmSync(root, { recursive: true });
});

const put = (key, value, options) => subject.client.kv.put(key, value, options);
const backUp = (options = {}, client = subject.client) =>
  takeBackup(client, directory, { fullIntervalMs: 1e12, keptMs: 0, ...options });
const etcdctl = async (...words) => (await runTool("etcdctl", `--endpoints=${subject.endpoint}`, ...words)).stdout;
const namesIn = (path) => readdirSync(path).filter((name) => !name.startsWith("."));
const kindsIn = (path) => namesIn(path).map((name) => /(full|state|changes).*/.exec(name)?.[0]);

async function restored(revision, from = directory) {
  const point = await findRestorePoint(from, revision);
  return { ...(await restoredStateOf(point)), approximate: point.approximate };
}

async function exactState() {
  return { ...(await stateOf(subject.client)), approximate: [] };
}

async function startEmpty() {
  await subject.wipe();
  await subject.start();
}

function damage(path) {
  const bytes = readFileSync(path);
  bytes[20] ^= 1;
  writeFileSync(path, bytes);
}

describe("state without revisions", () => {
  test("is backed up when nothing else has changed", async () => {
    await put("a", "1");
    await backUp();
    const changes = [
      () => enableAuth(subject.client),
      () => subject.client.lease.grant(500, { id: 5n }),
      () => subject.client.kv.compact(2),
      () => setAlarm(subject, true),
    ];
    for (const change of changes) {
      await change();
      expect(await backUp()).toMatchObject({ reason: undefined, file: { first: 3, last: 2 } });
      expect(await restored(undefined)).toEqual(await exactState());
    }
    expect((await backUp()).file).toBeUndefined();
  });

  test.each([
    ["before the first full backup", false, false],
    ["between two backups", true, false],
    ["before an orderly restart", true, true],
  ])("is restored as it was although it changed back %s", async (_when, hasEarlierBackup, restarts) => {
    if (hasEarlierBackup) await backUp();
    const { auth, lease } = subject.client;
    await lease.grant(500, { id: 5n });
    await put("lock", "held", { lease: 5n });
    await enableAuth(subject.client);
    await setAlarm(subject, true);
    const then = await exactState();
    await lease.revoke(5n);
    await setAlarm(subject, false);
    await auth.disable();
    await auth.userDelete("root");
    await auth.userAdd("later", "x");
    if (restarts) await subject.stop().then(() => subject.start());
    await backUp();
    expect(await restored(2)).toEqual(then);
    expect(await restored(3)).toEqual(await exactState());
  });

  test("is approximate where the member's journal is lost; no lock lasts for ever and no data is unprotected", async () => {
    await backUp();
    await subject.client.lease.grant(500, { id: 5n });
    await put("lock", "held", { lease: 5n });
    await enableAuth(subject.client);
    await subject.client.lease.revoke(5n);
    await subject.restartWithoutJournal();
    await put("a", "1");
    const { uncertainties } = await backUp();
    const approximate = ["auth", "leases", "alarms"];
    expect(uncertainties).toEqual([{ firstRevision: 1, endRevision: 3, parts: approximate }]);
    expect(await restored(2)).toMatchObject({
      approximate,
      leases: ["5: 60"],
      auth: expect.arrayContaining(["enabled true"]),
    });
    expect((await restored(3)).approximate).toEqual([]);
    expect(await restored(4)).toEqual(await exactState());
  });

  test("is backed up when all keys were deleted after a compaction", async () => {
    await put("a", "1");
    await put("b", "1");
    await subject.client.kv.compact(3, { physical: true });
    await subject.client.kv.delete("", { prefix: true });
    expect(await backUp()).toMatchObject({ revision: 4, isCompared: true });
  });
});

describe("lost and damaged files", () => {
  /** Revision 2 in a full backup, and 3, 4 and 5 in a changes file each. */
  async function chainOfFour() {
    const paths = [];
    for (let i = 0; i < 4; i++) {
      await put("a", `${i}`);
      paths.push((await backUp()).file.path);
    }
    return paths;
  }

  test("a gap is named with the last restorable revision, and a full backup follows", async () => {
    const paths = await chainOfFour();
    rmSync(paths[2]);
    const gap = `the backup of revision 4 is missing between ${basename(paths[1])} and ${basename(paths[3])}`;
    for (const revision of [undefined, 4, 5]) {
      await expect(restored(revision)).rejects.toThrow(`${gap}; the last restorable revision is 3`);
    }
    expect(await restored(2)).toMatchObject({ approximate: [] });
    // What else happened at revision 3 was in the lost file.
    expect(await restored(3)).toMatchObject({ revision: 3, approximate: ["auth", "leases", "alarms", "compaction"] });
    expect(await listBackups(directory)).toMatchObject([{ problems: [gap], ranges: [{ lastRevision: 3 }] }]);
    expect((await backUp()).reason).toBe(gap);
    for (const revision of [3, 4, 5]) expect(await restored(revision)).toMatchObject({ revision, approximate: [] });
  });

  test("a damaged file is not restored, and a full backup follows", async () => {
    const paths = await chainOfFour();
    damage(paths[3]);
    const problem = `${paths[3]} is damaged: its checksum is not that of its content`;
    await expect(restored(undefined)).rejects.toThrow(`${problem}; the last restorable revision is 4`);
    expect(await verifyBackups(directory)).toMatchObject([{ problems: [problem], ranges: [{ lastRevision: 4 }] }]);
    expect((await backUp()).reason).toBe(problem);
    expect(await restored(undefined)).toEqual(await exactState());
  });

  test("a file under another's name is not restored", async () => {
    const paths = await chainOfFour();
    cpSync(paths[1], paths[2]);
    await expect(restored(undefined)).rejects.toThrow(`${paths[2]} has the content of another backup`);
  });

  test("the loss of the last full backup does not lead to an older one", async () => {
    await chainOfFour();
    await put("a", "last");
    const { file } = await backUp({ isFull: true });
    rmSync(file.path);
    await expect(restored(undefined)).rejects.toThrow(
      `the full backup ${basename(file.path)} is missing; the last restorable revision is 5`,
    );
  });

  test("backups at the same time leave one chain", async () => {
    await backUp();
    await Promise.all([0, 1, 2].map((i) => put("a", `${i}`).then(() => backUp())));
    await put("a", "last");
    await backUp();
    expect(await restored(undefined)).toEqual(await exactState());
    expect(await verifyBackups(directory)).toMatchObject([{ problems: [] }]);
  });
});

describe("histories", () => {
  test("another cluster is refused, at the same revision too", async () => {
    await put("a", "1");
    await backUp();
    const before = namesIn(directory);
    const other = await startEtcd({ memory: true });
    onTestFinished(() => other.close());
    await other.client.client.kv.put("a", "1");
    await expect(backUp({}, other.client.client)).rejects.toThrow(
      /has backups of cluster \w+, not of cluster \w+; if the cluster has lost its data, restore it/,
    );
    expect(namesIn(directory)).toEqual(before);
    expect(await backUp({ newHistory: "allow" }, other.client.client)).toMatchObject({ isNewHistory: true });
    await put("a", "2");
    expect(await backUp({ newHistory: "refuse" })).toMatchObject({ reason: undefined, file: { first: 3 } });
  });

  test.each([
    ["at the same revision", 2, false],
    ["at a later revision", 9, false],
    ["after a compaction of all that was backed up", 9, true],
  ])("a cluster that was restored from an older backup is another history %s", async (_when, puts, compacts) => {
    await put("shared", "1");
    await backUp();
    for (let i = 0; i < 2; i++) await put("a", "first life");
    const first = await backUp();
    await subject.restore(directory, "--revision=2", "--bump-revision=0");
    // Its Raft log is as long as that of the first life.
    for (let i = 0; i < 12; i++) await subject.client.auth.status();
    for (let i = 0; i < puts; i++) await put("a", "second life");
    if (compacts) await subject.client.kv.compact(2 + puts, { physical: true });
    await expect(backUp({ newHistory: "refuse" })).rejects.toThrow("has backups of another history");
    expect(await backUp()).toMatchObject({ isNewHistory: true, source: { clusterId: first.source.clusterId } });
  });

  test("other keys under the same cluster id are recognized without a journal", async () => {
    await put("a", "1");
    await backUp();
    await startEmpty();
    await put("a", "2");
    await subject.restartWithoutJournal();
    await expect(backUp({ newHistory: "refuse" })).rejects.toThrow("the keys at revision 2 differ");
    await put("b", "1");
    await subject.client.kv.compact(3, { physical: true });
    await expect(backUp({ newHistory: "refuse" })).rejects.toThrow("the keys at revision 2 differ");
  });

  test("a member that is behind the last backup, and cannot catch up, adds nothing", async () => {
    await put("a", "1");
    const earlier = [];
    for await (const piece of subject.client.maintenance.snapshot()) earlier.push(piece);
    await put("a", "2");
    await backUp();
    const status = await subject.client.maintenance.status();
    const learner = {
      servesClients: async () => false,
      maintenance: {
        status: async () => ({ ...status, isLearner: true, header: { ...status.header, memberId: 2n } }),
        snapshot: () => earlier,
        journal: (options) => subject.client.maintenance.journal(options),
      },
    };
    expect(await backUp({ newHistory: "refuse" }, learner)).toMatchObject({ file: undefined, revision: 3 });
  });

  test("the schedule of a member that has started empty neither replaces nor expires what it had", async () => {
    await put("precious", "1");
    const good = await backUp();
    const files = namesIn(directory);
    // A founder with the store's flags would wait, so it gets them at its second start.
    await startEmpty();
    await subject.stop();
    await subject.start({ "backup-dir": directory, "backup-interval": "20ms", "backup-retention": "1ms" });
    await until("a second history", 20_000, async () => (await historiesIn(directory))[1]);
    // The history's origin is recorded after its first file. Until then a restore refuses to choose.
    await expect.poll(() => restored(undefined).catch(String)).toMatchObject({ revision: 2 });
    await subject.stop();
    await subject.start();
    for (let i = 0; i < 2; i++) await backUp({ isFull: true, keptMs: 1 });
    expect(namesIn(directory)).toEqual(expect.arrayContaining(files));
    expect(await historiesIn(directory)).toHaveLength(2);
    expect((await restored(undefined)).keys).toEqual(["precious=1 2 2 1 0"]);
    const point = await findRestorePoint(directory, undefined, { history: good.history });
    expect((await restoredStateOf(point)).keys).toEqual(["precious=1 2 2 1 0"]);
  });
});

describe("by time", () => {
  const second = (count) => new Date(Date.UTC(2030, 0, 1, 0, 0, count));
  const at = async (count) => {
    const point = await findRestorePoint(directory, undefined, { time: second(count) });
    return { ...(await restoredStateOf(point)), approximate: point.approximate };
  };

  /** Makes a change at a second, and waits until the member has noted the time. */
  async function changeAt(count, change) {
    vi.setSystemTime(second(count - 2));
    const before = (await subject.client.maintenance.journal()).end.index;
    await change();
    vi.setSystemTime(second(count));
    const { end } = await subject.client.maintenance.journal();
    expect(end.index).toBeGreaterThan(before);
    await until("a timestamp", 20_000, async () => {
      const { timestamps } = await subject.client.maintenance.journal({ afterIndex: before });
      return timestamps.length > 0 || undefined;
    });
    return exactState();
  }

  test.each([
    ["a changes file", false],
    ["the next full backup", true],
  ])(
    "the state between two backups comes from %s, without what followed at the same revision",
    async (_from, isFull) => {
      vi.useFakeTimers({ toFake: ["Date"] });
      const states = [await changeAt(10, () => put("a", "1"))];
      await backUp();
      states.push(await changeAt(20, () => subject.client.auth.userAdd("someone", "x")));
      states.push(await changeAt(30, () => put("a", "2")));
      states.push(await changeAt(40, () => subject.client.auth.userDelete("someone")));
      states.push(await changeAt(50, () => subject.client.kv.delete("a")));
      vi.setSystemTime(second(55));
      const { file } = await backUp({ isFull });
      states.push(await changeAt(60, () => put("a", "3")));
      await backUp();
      for (const [i, state] of states.entries()) expect(await at(10 * i + 12), `state ${i}`).toEqual(state);
      await expect(findRestorePoint(directory, undefined, { time: new Date(0) })).rejects.toThrow("the earliest time");
      for (const name of namesIn(directory)) {
        if (name.startsWith(basename(file.path).slice(0, 20))) rmSync(join(directory, name));
      }
      await expect(at(32)).rejects.toThrow(
        /the backup of revisions 3 to 4 is missing before .*; the backup before it is of revision 2/,
      );
    },
  );

  test("etcdutl bumps the revision, and wants an absolute time for several members", async () => {
    await put("a", "1");
    const { file } = await backUp();
    await put("a", "2");
    await backUp();
    const cluster = "--initial-cluster=default=http://127.0.0.1:1,b=http://127.0.0.1:2";
    const several = runTool(
      "etcdutl",
      "snapshot",
      "restore",
      directory,
      "--time",
      "-1s",
      cluster,
      `--data-dir=${root}/x`,
    );
    await expect(several).rejects.toThrow("all members must restore the same state: give each --time=20");
    const lowest = clockRevision();
    const output = await subject.restore(directory, `--time=${file.takenAt.toISOString()}`);
    expect(output).toContain(`as it was at ${file.takenAt.toISOString()}`);
    const state = await stateOf(subject.client);
    expect(state).toMatchObject({ compaction: state.revision, keys: ["a=1 2 2 1 0"] });
    expect(state.revision).toBeGreaterThanOrEqual(lowest);
    expect(await backUp()).toMatchObject({ revision: state.revision, isNewHistory: true });
    await put("a", "3");
    expect(await backUp()).toMatchObject({ reason: undefined, file: { first: state.revision + 1 } });
  });
});

test("retention removes what no recent revision needs, once an intact full backup has followed it", async () => {
  vi.useFakeTimers({ toFake: ["Date"] });
  const day = 86_400_000;
  const nextDay = async () => {
    vi.setSystemTime(Date.now() + day);
    await put("a", "x");
    return backUp({ fullIntervalMs: 2 * day, keptMs: 1.5 * day });
  };
  const reports = [];
  for (let i = 0; i < 4; i++) reports.push(await nextDay());
  expect(reports.map(({ reason }) => reason)).toEqual(["the first", undefined, "the last full one is old", undefined]);
  const path = reports[2].file.path;
  const intact = readFileSync(path);
  damage(path);
  expect((await nextDay()).removed).toBe(0);
  writeFileSync(path, intact);
  expect((await backUp({ keptMs: 1.5 * day })).removed).toBe(1);
  expect(kindsIn(directory)).toEqual(["full-4.db", "state-4.pb", "changes-5-5.pb", "full-6.db", "state-6.pb"]);
});

describe("the copy command", () => {
  let copies: string;
  let copyCommand: string;
  beforeEach(() => {
    copies = join(root, "copies");
    mkdirSync(copies);
    copyCommand = `test ! -e "${root}/down" || { echo no such bucket >&2; exit 3; }; cat > "${copies}/$ETCD_BACKUP_NAME"`;
  });

  test("gets the earlier files when it is added later, and each file once", async () => {
    await backUp();
    await put("a", "1");
    await backUp({ copyCommand });
    expect(namesIn(copies)).toEqual(namesIn(directory));
    expect(await restored(undefined, copies)).toEqual(await exactState());
    for (const name of namesIn(copies)) rmSync(join(copies, name));
    await put("a", "2");
    await backUp({ copyCommand });
    expect(kindsIn(copies)).toEqual(["changes-3-3.pb"]);
  });

  test("that fails leaves the local backup and a restorable copy, and catches up later", async () => {
    await backUp({ copyCommand });
    writeFileSync(join(root, "down"), "");
    for (const value of ["1", "2"]) {
      await put("a", value);
      const error = await backUp({ copyCommand }).catch((thrown) => thrown);
      expect(error).toBeInstanceOf(CopyError);
      expect(error.message).toBe("the copy command failed with exit code 3: no such bucket");
    }
    expect(await restored(undefined)).toEqual(await exactState());
    expect(await restored(undefined, copies)).toMatchObject({ revision: 1, approximate: [] });
    rmSync(join(root, "down"));
    expect((await backUp({ copyCommand })).file).toBeUndefined();
    expect(await restored(undefined, copies)).toEqual(await exactState());
  });

  test("does not get a damaged file", async () => {
    await backUp();
    await put("a", "1");
    damage((await backUp()).file.path);
    await backUp({ copyCommand });
    expect(kindsIn(copies)).toEqual(["full-1.db", "state-1.pb", "full-2.db", "state-2.pb"]);
  });

  test("that hangs is killed with its children", async () => {
    const fifo = join(root, "held");
    // The pipe has a reader for as long as the command's child lives.
    await promisify(execFile)("mkfifo", [fifo]);
    const hasReader = () => {
      try {
        closeSync(openSync(fifo, constants.O_WRONLY | constants.O_NONBLOCK));
        return true;
      } catch {
        return false;
      }
    };
    const stopping = new AbortController();
    const hanging = `trap "" TERM; sleep 1000 3<>"${fifo}" | cat`;
    const running = backUp({ copyCommand: hanging, signal: stopping.signal }).catch((error) => error.message);
    await until("the command", 20_000, async () => hasReader() || undefined);
    stopping.abort(new Error("stopped"));
    expect(await running).toBe("stopped");
    await until("the command's end", 20_000, async () => !hasReader() || undefined);
    await expect(backUp({ copyCommand: hanging, copyTimeoutMs: 100 })).rejects.toThrow(/within 0.1 s and was killed$/);
    expect(kindsIn(directory)).toEqual(["full-1.db", "state-1.pb"]);
  });

  test("that hangs is killed after a member's --backup-copy-timeout, and counted", async () => {
    const flags = { "backup-dir": directory, "backup-copy-command": "sleep 600", "backup-copy-timeout": "50ms" };
    const etcd = await startEtcd({ memory: true, "log-level": "fatal", ...flags });
    await subject.stop();
    subject = { stop: () => etcd.close() };
    await until("a failure", 20_000, async () => etcd.member.metrics.backup.failures > 0 || undefined);
    expect(etcd.member.metrics.backup.lastSuccessSeconds).toBe(0);
  });

  test("that fails is counted by the member's schedule, which goes on backing up with authentication on", async () => {
    writeFileSync(join(root, "down"), "");
    const flags = { "backup-dir": directory, "backup-interval": "20ms", "backup-copy-command": copyCommand };
    const etcd = await startEtcd({ memory: true, "bcrypt-cost": 4, "log-level": "fatal", ...flags });
    await subject.stop();
    subject = { stop: () => etcd.close() };
    const { backup } = etcd.member.metrics;
    await etcd.client.client.kv.put("a", "1");
    await enableAuth(etcd.client.client);
    await until("a local backup", 20_000, async () => (backup.revision === 2 && backup.failures > 1) || undefined);
    expect(backup.lastSuccessSeconds).toBe(0);
    rmSync(join(root, "down"));
    await until("a copy with authentication", 20_000, async () => {
      const point = await findRestorePoint(copies, undefined).catch(() => undefined);
      return (point?.isAuthEnabled && backup.lastSuccessSeconds > 0) || undefined;
    });
  });
});

test("a member whose database is damaged fails the backup, full or not, and the directory stays as it was", async () => {
  await put("victim", "the value that will be damaged");
  await subject.stop();
  await subject.start();
  await backUp();
  const before = namesIn(directory);
  await put("a", "1");
  await subject.client.maintenance.hash();
  const member = join(subject.dataDirectory, "member");
  const path = join(member, readFileSync(join(member, "CURRENT"), "utf8").trim().replace(/ .*/, ""), "data.mdb");
  const bytes = readFileSync(path, "latin1").replaceAll("will be damaged", "WILL be damaged");
  writeFileSync(path, bytes, { encoding: "latin1", flag: "r+" });
  for (const isFull of [false, true]) await expect(backUp({ isFull })).rejects.toMatchObject({ code: 15 });
  expect(readdirSync(directory).filter((name) => !name.startsWith("."))).toEqual(before);
});

test("a member that stops sending its snapshot fails the backup in time", async () => {
  const { kv, maintenance } = subject.client;
  const silent = async function* ({ signal }) {
    yield await new Promise((_resolve, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
  };
  const status = await maintenance.status();
  const client = { kv, maintenance: { status: async () => status, snapshot: silent } };
  await expect(backUp({ timeoutMs: 100 }, client)).rejects.toThrow("the member sent nothing of its snapshot for");
  expect(readdirSync(directory)).toEqual([]);
});

test("etcdctl backs up, lists and verifies; etcdutl restores a revision with its lease and its passwords", async () => {
  await subject.client.lease.grant(1000, { id: 77n });
  await put("lock", "held", { lease: 77n });
  expect(await etcdctl("backup", directory)).toMatch(
    /\nA full backup: the first\nOf cluster \w+, history \w+, from member \w+\n$/,
  );
  await enableAuth(subject.client);
  const then = await stateOf(subject.client);
  await subject.client.lease.revoke(77n);
  await subject.client.auth.userChangePassword("root", "changed");
  const asRoot = (...words) => etcdctl("--user=root:changed", ...words);
  expect(await asRoot("backup", directory)).toMatch(/^Revisions 3 to 3 saved as .* found identical\n$/);
  expect(await asRoot("backup", directory)).toBe("Nothing has changed since revision 3\n");
  expect(await etcdctl("backup", "list", directory)).toMatch(
    /^History \w+ of cluster \w+, .*\n {2}Revisions 1 to 3, .* 3 files, .*\n {2}Written by a client of member .*\n$/,
  );

  expect(await subject.restore(directory, "--revision=2", "--bump-revision=0")).toMatch(
    /Restored revision 2 of cluster \w+, history \w+, backed up at 20.*Z\nThe state is exact. Authentication is on.\nThe new cluster starts at revision 2 with all history, .*\n$/,
  );
  expect(await stateOf(subject.client)).toEqual(then);
  await expect(etcdctl("--user=root:secret", "backup", directory)).rejects.toThrow(/another history.*--new-history/);
  expect(await etcdctl("--user=root:secret", "backup", directory, "--new-history")).toMatch(/History \w+ is new/);

  damage(
    join(
      directory,
      namesIn(directory).find((name) => name.includes("changes")),
    ),
  );
  const failure = await etcdctl("backup", "verify", directory, "-w", "json").catch((error) => error);
  expect(failure.code).toBe(1);
  expect(failure.stderr).toMatch(
    /^Warning: a restore .* would refuse: .* has 2 histories.*\nError: the backups have 1 problem\n$/,
  );
  expect(JSON.parse(failure.stdout).map(({ problems }) => problems.length)).toEqual([1, 0]);
});
