/** Which history a restore takes after drills, forced starts and changes of the recipients, and what doctor says meanwhile. */

import { execFileSync } from "node:child_process";
import { closeSync, cpSync, openSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { listBackups, takeBackup } from "@etcd-ts/backup";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, test } from "vitest";
import { stateOf } from "../../harness/backups/state.js";
import {
  backUp,
  closers,
  key,
  put,
  read,
  restored,
  root,
  startOther,
  store,
  subject,
  useStoreFixture,
} from "../../harness/backups/store-fixture.js";
import { runTool } from "../../harness/backups/subject.js";
import { Trio } from "../../harness/backups/trio.js";
import { until } from "../../harness/cluster/cluster.js";

useStoreFixture();

const restart = (flags) => subject.stop().then(() => subject.start(flags));
const keysOf = async ({ client }) => (await stateOf(client)).keys;
const newRecipient = async () => identityToRecipient(await generateIdentity());

async function metricOf({ endpoint }, name) {
  const text = await (await fetch(`${endpoint}/metrics`)).text();
  return Number(new RegExp(`^etcd_ts_backup_${name} (.*)$`, "m").exec(text)[1]);
}

async function backedUp(member = subject) {
  const { revision } = await stateOf(member.client);
  await until("a backup", 90_000, async () => (await metricOf(member, "revision")) >= revision || undefined);
}

function doctorSays({ endpoint }, severity, text = "") {
  return until(`${severity}: ${text}`, 60_000, async () => {
    const { stdout } = await runTool("etcdctl", `--endpoints=${endpoint}`, "doctor", "-w", "json").catch(
      (error) => error,
    );
    return JSON.parse(stdout).checks.find(
      (each) => each.check === "backup" && each.severity === severity && JSON.stringify(each).includes(text),
    );
  });
}

/** Stands in for a production that runs elsewhere, and writes the store's only history. */
async function showLife() {
  const [{ id, newest }] = await read((backups) => backups.histories());
  const sign = { token: "1", writer: "m1", revision: newest.last, timeMs: 0 };
  writeFileSync(join(store, `.${id}-alive`), JSON.stringify(sign));
}

test.each(["backup-url", "backup-dir"])(
  "a drill with the flags of an idle production is not restored: --%s",
  async (flag) => {
    const flags = { [flag]: store, "restore-from": store };
    await put("a", "production")
      .then(() => restart(flags))
      .then(backedUp);
    const keys = await keysOf(subject);
    const drill = await startOther("other", flags);
    await put("a", "drill", drill);
    await doctorSays(drill, "critical", "backup set-current");
    await doctorSays(subject, "ok");
    await drill.stop();
    const { stdout } = await runTool("etcdctl", "backup", "list", store);
    expect(stdout).toMatch(/^History .* \(current\)\n(.*\n)+ {2}Written by member m1.*\nHistory .*B\n/);
    await subject.wipe().then(() => subject.start(flags));
    expect(await keysOf(subject)).toEqual(keys);
    await backedUp();
    expect(await restored()).toEqual(await stateOf(subject.client));
  },
);

test("a forced cluster that lacks a write is restored, although it was forced without the backup flags", async () => {
  await put("a").then(() => subject.stop());
  cpSync(subject.dataDirectory, join(root, "survivor"), { recursive: true });
  await subject.start({ "backup-url": store });
  await put("lost")
    .then(() => backedUp())
    .then(() => subject.wipe());
  cpSync(join(root, "survivor"), subject.dataDirectory, { recursive: true });
  await subject.start({ "force-new-cluster": "true" });
  await restart({ "backup-url": store });
  await put("forced");
  await expect.poll(async () => (await listBackups(store)).length).toBe(2);
  await expect(restored()).rejects.toThrow("may have taken its place");
  await restart({ "backup-url": store }).then(backedUp);
  expect([await restored(), (await listBackups(store)).length]).toEqual([await stateOf(subject.client), 2]);
});

test("doctor waits until the history of a restored cluster is current", async () => {
  await put("a").then(() => backUp({}, []));
  await subject.wipe().then(() => subject.start({ "backup-url": store, "restore-from": store }));
  await expect.poll(async () => (await listBackups(store)).length).toBe(2);
  const waited = await until("a wait", 10_000, async () => {
    const result = await runTool("etcdctl", `--endpoints=${subject.endpoint}`, "doctor", "-w", "json").catch(
      (error) => error,
    );
    expect(JSON.parse(result.stdout).status).not.toBe("critical");
    return result.stderr.includes("Waiting") ? JSON.parse(result.stdout) : undefined;
  });
  expect(waited.checks.filter(({ check }) => check === "backup")).toMatchObject([{ severity: "ok" }]);
  expect(await restored()).toEqual(await stateOf(subject.client));
});

test("a forced copy does not write into the history of the cluster that still runs", async () => {
  await put("a")
    .then(() => restart({ "backup-url": store }))
    .then(backedUp)
    .then(() => subject.stop());
  cpSync(subject.dataDirectory, join(root, "other"), { recursive: true });
  await subject.start({ "backup-url": store });
  const copy = await startOther("other", { "backup-url": store, "force-new-cluster": "true" });
  await put("a", "copy", copy);
  await doctorSays(copy, "critical", "backup set-current");
  expect(await restored()).toEqual(await stateOf(subject.client));
});

test.each(["backup-url", "backup-dir"])(
  "a forced copy and its original keep their histories through restarts after the same change: --%s",
  async (flag) => {
    const flags = { [flag]: store };
    const lastHistoryOf = ({ dataDirectory }) => readFileSync(join(dataDirectory, "member/backup-history"), "utf8");
    const backUpWith = (member) =>
      member
        .stop()
        .then(() => member.start(flags))
        .then(() => backedUp(member));
    await put("a").then(() => backUpWith(subject));
    await subject.stop();
    cpSync(subject.dataDirectory, join(root, "other"), { recursive: true });
    await subject.start(flags);
    const copy = await startOther("other", { ...flags, "force-new-cluster": "true" });
    await doctorSays(copy, "critical", "backup set-current");
    const histories = [subject, copy].map(lastHistoryOf);

    // Only the copy's history has the change when the original restarts.
    await restart({});
    for (const member of [subject, copy]) await put("b", "same", member);
    await backUpWith(copy).then(() => backUpWith(subject));
    expect(await restored()).toEqual(await stateOf(subject.client));

    // The original's history has the newer file when the copy restarts.
    await copy.stop().then(() => copy.start({}));
    await put("c", "copy", copy).then(() => backUpWith(copy));
    expect(await restored()).toEqual(await stateOf(subject.client));
    await Promise.all([subject.stop(), copy.stop()]);
    expect([subject, copy].map(lastHistoryOf)).toEqual(histories);
  },
);

test("an emptied cluster becomes current by doctor's command, and one from etcdutl by itself", async () => {
  await put("a").then(() => backUp({}, []));
  const before = await stateOf(subject.client);
  // With the flag, its first start would wait.
  await subject.wipe().then(() => subject.start());
  await restart({ "backup-url": store });
  const { steps } = await doctorSays(subject, "critical", "backup set-current");
  expect(await restored()).toEqual(before);
  await runTool("etcdctl", "backup", "set-current", store, steps[0].commands[1].slice(-8));
  await doctorSays(subject, "ok");
  await put("b").then(() => backedUp());
  await subject.restore(`file://${store}`);
  await restart({ "backup-url": store }).then(backedUp);
  expect(await restored()).toEqual(await stateOf(subject.client));
});

test("restore flags that would not bring the state back are critical", async () => {
  const flags = { "backup-url": store, "backup-recipient": key.recipients[0], "restore-from": `file://${store}` };
  writeFileSync(join(root, "retired"), await generateIdentity());
  for (const [more, severity, text] of [
    [{ "restore-identity-file": key.identityFile }, "ok", ""],
    [{ "restore-identity-file": join(root, "retired") }, "critical", "private key"],
    [{ "restore-revision": "1" }, "critical", "Remove --restore-history"],
    [{ "restore-from": join(root, "typo") }, "critical", "Set --restore-from"],
  ]) {
    await restart({ ...flags, ...more });
    await doctorSays(subject, severity, text);
  }
  expect(await metricOf(subject, "last_success_timestamp_seconds")).toBe(0);
});

test("a timer stays current when its recipients change and change back", async () => {
  for (const recipients of [key.recipients, [await newRecipient()], key.recipients]) {
    await put(`${Math.random()}`).then(() => subject.restartWithoutJournal());
    expect(await backUp({}, recipients)).toMatchObject({ isDefaultHistory: true });
  }
  expect(await restored()).toEqual(await stateOf(subject.client));
});

test("leaders with different recipients stay current, and doctor names the members that differ", async () => {
  const trio = new Trio();
  closers.push(() => trio.stop());
  const usual = { "backup-url": store, "backup-recipient": key.recipients[0], "election-timeout": "3000" };
  await trio.start(root, [usual, usual, { ...usual, "backup-recipient": await newRecipient() }]);
  await backedUp(await trio.leader());
  for (const name of ["m0", "m2", "m1"]) {
    const member = trio.members.find(({ dataDirectory }) => dataDirectory.endsWith(name));
    await trio.moveLeader(member);
    const { revision } = (await put(name, "1", member)).header;
    await until("a file", 60_000, async () =>
      (await read((backups) => backups.histories())).find(({ newest }) => newest.last >= revision),
    );
    if (name === "m2") await doctorSays(member, "critical", "), (m2)");
  }
  const leader = await trio.leader();
  await backedUp(leader);
  expect(await restored()).toEqual(await stateOf(leader.client));
});

test.each([
  ["the same cluster takes over", () => subject.stop(), "ok", ""],
  ["an emptied cluster does not take over", () => subject.wipe(), "critical", "backup set-current"],
])("when all proof is compacted during an outage, %s", async (_, end, severity, text) => {
  await put("a")
    .then(() => restart({ "backup-url": store }))
    .then(backedUp)
    .then(end);
  await subject.start();
  await put("a");
  await subject.client.kv.delete("a");
  for (let i = 0; i < 30; i++) await put("b");
  await subject.client.kv.compact(30);
  // The Raft log must not give the emptied cluster away.
  for (let i = 0; i < 30; i++) await subject.client.auth.status();
  await subject.restartWithoutJournal();
  await restart({ "backup-url": store });
  await doctorSays(subject, severity, text);
  expect((await listBackups(store)).map(({ status }) => status)).toEqual(
    severity === "ok" ? [undefined, "current"] : ["current", "undecided"],
  );
});

test("a directory in which a read hangs is critical until it responds", async () => {
  await restart({ "backup-url": store }).then(backedUp);
  const pipe = join(store, ".current-9-none");
  execFileSync("mkfifo", [pipe]);
  try {
    await doctorSays(subject, "critical", "may not be restorable");
  } finally {
    const other = openSync(pipe, "r+");
    rmSync(pipe);
    closeSync(other);
  }
  await doctorSays(subject, "ok");
});

test("a member with --backup-dir does not set itself aside after an election and a compaction", async () => {
  const trio = new Trio();
  closers.push(() => trio.stop());
  await trio.start(root, [{ "backup-dir": store, "backup-interval": "15s" }]);
  const member = trio.members.find(({ dataDirectory }) => dataDirectory.endsWith("m0"));
  await put("a", "1", member);
  await backedUp(member);
  // The last file is another member's, so the journal proves nothing.
  const other = trio.members.find((each) => each !== member);
  await put("b", "1", other);
  await takeBackup(other.client, store, { fullIntervalMs: 1e12, keptMs: 0 });
  const leader = await trio.leader();
  await trio.moveLeader(trio.members.find((each) => each !== leader));
  await member.client.kv.delete("b");
  for (let i = 0; i < 3; i++) await put("c", "1", member);
  await member.client.kv.compact(7, { physical: true });
  await backedUp(member);
  expect((await listBackups(store)).map(({ status }) => status)).toEqual([undefined, "current"]);
});

test("a timer that has replaced a continuous backup stays current when it loses its proof", async () => {
  await restart({ "backup-url": store, "backup-recipient": await newRecipient() }).then(backedUp);
  await put("a").then(() => backedUp());
  await subject.restartWithoutJournal();
  await put("b");
  expect(await backUp()).toMatchObject({ isNewHistory: true, isDefaultHistory: true });
});

test("production does not go on in the history of a drill that etcdutl has restored", async () => {
  const flags = { "backup-dir": store };
  const parked = join(root, "parked");
  for (let i = 0; i < 10; i++) await put("a");
  await restart(flags)
    .then(() => restart(flags))
    .then(backedUp)
    .then(() => subject.stop());
  cpSync(subject.dataDirectory, parked, { recursive: true });
  await subject.restore(store);
  await showLife();
  await restart(flags)
    .then(backedUp)
    .then(() => subject.wipe());
  cpSync(parked, subject.dataDirectory, { recursive: true });
  await subject.start();
  await put("b")
    .then(() => restart(flags))
    .then(backedUp);
  expect(await restored()).toEqual(await stateOf(subject.client));
});

test("a member can read the small objects that root has written into its directory", async () => {
  const { history } = await backUp();
  await runTool("etcdctl", "backup", "set-current", store, history);
  const modeOf = (name) => statSync(join(store, name)).mode & 0o777;
  const full = readdirSync(store).find((name) => name.includes("-full-"));
  expect(["", full, `.current-3-${history}`].map(modeOf)).toEqual([0o700, 0o600, 0o644]);
});

test("a manual backup that is not current advises a comparison, and then the command that makes it current", async () => {
  const take = (...flags) => runTool("etcdctl", `--endpoints=${subject.endpoint}`, "backup", store, ...flags);
  await put("a").then(() => take());
  await subject.wipe().then(() => subject.start());
  const { stdout } = await take("--new-history");
  const commands = stdout.match(/etcdctl backup .*/g).map((line) => line.split(" "));
  expect(commands.map((words) => words[2])).toEqual(["list", "set-current"]);
  for (const words of commands) await runTool(...words);
  expect(await restored()).toEqual(await stateOf(subject.client));
});
