/** Backups in S3: faults of the store, what continuous backup does beside shipping, and restores from a URL. */

import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { pathToFileURL } from "node:url";
import { ContinuousBackup, findRestorePoint, MissingObjectError, Repository, verifyBackups } from "@etcd-ts/backup";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, onTestFinished, test, vi } from "vitest";
import { MockS3, s3Environment } from "../../harness/backups/mock-s3.js";
import { restoredStateOf, stateOf } from "../../harness/backups/state.js";
import { runTool, Subject } from "../../harness/backups/subject.js";
import { commands, delay } from "../../harness/cluster/cluster.js";
import { Member, memberEnvironment } from "../../harness/member.js";

Object.assign(process.env, s3Environment);
Object.assign(memberEnvironment, s3Environment);

async function openS3(options = {}) {
  const s3 = await MockS3.start();
  const backups = await Repository.open(s3.url("prod"), options);
  onTestFinished(() => backups.close().then(() => s3.close()));
  return { s3, backups, store: backups.store };
}

async function startSubject() {
  const root = mkdtempSync(join(tmpdir(), "etcd-s3-"));
  const subject = await Subject.start("ours", join(root, "data"));
  onTestFinished(() => subject.stop().then(() => rmSync(root, { recursive: true })));
  return { root, subject, client: subject.client };
}

async function follow(options = {}) {
  const [{ s3, backups }, { client }] = [await openS3(), await startSubject()];
  const [failures, reasons] = [[], []];
  const listener = { failed: (error) => failures.push(error), stored: (_, reason) => reason && reasons.push(reason) };
  const shipper = new ContinuousBackup(client, backups, { fullIntervalMs: 1e12, keptMs: 0, listener, ...options });
  onTestFinished(() => shipper.close());
  const ship = () => shipper.ship().then(() => shipper.settled());
  const expectRestored = async () => {
    await Repository.use(s3.url("prod"), {}, async (reader) => {
      expect(await verifyBackups(reader)).toMatchObject([{ problems: [] }]);
      expect(await restoredStateOf(await findRestorePoint(reader, undefined))).toEqual(await stateOf(client));
    });
    expect(failures).toEqual([]);
  };
  await ship();
  return { s3, client, ship, reasons, expectRestored };
}

test("listings are paged, and requests and downloads that fail are repeated", async () => {
  const { s3, store } = await openS3();
  const content = randomBytes(100_000);
  const faults = [];
  s3.fault = () => faults.shift();
  const names = [..."abcdefg"];
  faults.push("busy", undefined, "reset", undefined, "lost");
  for (const name of names) await store.put(name, [content]);
  faults.push(undefined, "busy");
  expect(await store.list()).toEqual(names.map((name) => ({ name, sizeBytes: content.length })));
  faults.push("cut", "cut");
  expect((await buffer(store.get("a"))).equals(content)).toBe(true);
  expect(faults).toEqual([]);
  await expect(buffer(store.get("z"))).rejects.toThrow(MissingObjectError);
});

test("a resumed download takes a response that begins anew, and none that begins too late", async () => {
  const { s3, store } = await openS3();
  const content = randomBytes(100_000);
  await store.put("a", [content]);
  const faults = ["cut", "whole", "cut", "shifted"];
  s3.fault = () => faults.shift();
  expect((await buffer(store.get("a"))).equals(content)).toBe(true);
  await expect(buffer(store.get("a"))).rejects.toThrow("the response does not continue the download");
});

test.each([
  ["[default]\nregion = eu-north-1\n", "eu-north-1"],
  ["", "us-east-1"],
])("with the AWS configuration file %j, requests are signed for %s", async (text, region) => {
  const root = mkdtempSync(join(tmpdir(), "etcd-s3-"));
  writeFileSync(join(root, "config"), text);
  vi.stubEnv("AWS_CONFIG_FILE", join(root, "config"));
  for (const name of ["AWS_REGION", "AWS_DEFAULT_REGION"]) vi.stubEnv(name, undefined);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(root, { recursive: true });
  });
  const { s3, store } = await openS3();
  await store.list();
  expect(s3.lastAuthorization).toContain(`/${region}/s3/`);
});

test("a store that refuses, hangs or is no S3 service never passes for an empty one", async () => {
  const { s3, store } = await openS3();
  s3.fault = () => "denied";
  await expect(store.list()).rejects.toThrow("cannot list s3://bucket/prod: AccessDenied");
  s3.fault = () => "html";
  await expect(store.list()).rejects.toThrow("cannot list s3://bucket/prod");
  const impatient = await openS3({ timeoutMs: 30 });
  impatient.s3.fault = () => "hang";
  await expect(impatient.store.list()).rejects.toThrow("cannot list s3://bucket/prod");
});

test.each([
  [1, [5, 5, 1]],
  [8, [8, 3]],
])("a share of %d MiB for an upload gives parts of %j MiB", async (share, sizes) => {
  const { s3, store } = await openS3({ partBytes: share << 20 });
  const content = randomBytes(11 << 20);
  let parts;
  s3.fault = () => {
    parts = s3.uploads.get("prod/whole");
  };
  await store.put("whole", [content]);
  expect(parts.map(({ length }) => length / 2 ** 20)).toEqual(sizes);
  expect(s3.objects.get("prod/whole").equals(content)).toBe(true);
});

test("a large object goes in parts, and a failed upload leaves nothing", async () => {
  const { s3, store } = await openS3();
  const content = randomBytes(17 << 20);
  await store.put("whole", [content]);
  expect(s3.objects.get("prod/whole").equals(content)).toBe(true);
  s3.fault = (_, url) => (url.searchParams.get("partNumber") === "2" ? "denied" : undefined);
  await expect(store.put("broken", [content])).rejects.toThrow("AccessDenied");
  expect([[...s3.objects.keys()], s3.uploads.size]).toEqual([["prod/whole"], 0]);
});

test.each([
  ["loses nothing", 1e6, []],
  ["takes a full backup once the buffer is full", 1000, ["revisions since the last backup are compacted"]],
])("a compaction while the store is absent %s", async (_, diskBytes, fullReasons) => {
  const { s3, client, ship, reasons, expectRestored } = await follow({ buffer: { memoryBytes: 300, diskBytes } });
  s3.fault = () => "denied";
  for (let i = 0; i < 20; i++) {
    await client.kv.put("a", `${i}`);
    if (i === 0) await expect(ship()).rejects.toThrow("AccessDenied");
  }
  await client.kv.compact(20, { physical: true });
  s3.heal();
  await ship();
  expect(reasons).toEqual(["the first", ...fullReasons]);
  await expectRestored();
});

test("full backups follow each other, and retention removes what they have replaced", async () => {
  const options = { fullIntervalMs: 0, keptMs: 1, listIntervalMs: 0 };
  const { s3, client, ship, reasons, expectRestored } = await follow(options);
  for (let i = 0; i < 3; i++) {
    await client.kv.put("a", `${i}`);
    await ship();
    await expectRestored();
  }
  await delay(5);
  await ship();
  expect(reasons).toEqual(["the first", ...Array(3).fill("the last full one is old")]);
  expect(
    [...s3.objects.keys()]
      .filter((name) => !name.startsWith("prod/."))
      .map((name) => /\w+-\d+\..*/.exec(name.slice(30))[0])
      .sort(),
  ).toEqual(["full-4.db.gz", "state-4.pb.gz"]);
  await client.kv.put("b", "after the retention");
  await ship();
  await expectRestored();
});

test("a bucket that denies removals is no failure, and is not asked again at each shipment", async () => {
  const { s3, client, ship, expectRestored } = await follow({ mergedFiles: 2 });
  let deniedCount = 0;
  s3.fault = (method) => (method === "DELETE" && ++deniedCount ? "denied" : undefined);
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => vi.useRealTimers());
  for (let i = 0; i < 6; i++) await client.kv.put("a", `${i}`).then(ship);
  expect(deniedCount).toBe(1);
  await expectRestored();
});

test("a file that is lost from the store causes a full backup", async () => {
  const { s3, client, ship, reasons, expectRestored } = await follow({ listIntervalMs: 0 });
  await client.kv.put("a", "1");
  await ship();
  s3.objects.delete([...s3.objects.keys()].find((name) => name.includes("-changes-")));
  await ship();
  expect(reasons.at(-1)).toBe("files of the last backup are missing");
  await expectRestored();
});

test.each(["s3", "file"])("the tools restore a prefix and a time from an encrypted %s URL", async (scheme) => {
  const [{ s3 }, { root, subject, client }] = [await openS3(), await startSubject()];
  const url = scheme === "s3" ? s3.url("prod") : pathToFileURL(join(root, "a store")).href;
  const identity = await generateIdentity();
  writeFileSync(join(root, "key"), identity);
  const key = `--identity-file=${join(root, "key")}`;
  const backup = (...words) => runTool("etcdctl", `--endpoints=${subject.endpoint}`, "backup", ...words, key);
  const recipient = `--recipient=${await identityToRecipient(identity)}`;
  await client.kv.put("app/a", "1");
  expect((await backup(url, recipient)).stderr).toBe("");
  const time = `--time=${new Date().toISOString()}`;
  await client.kv.delete("app/a");
  await backup(url, recipient);
  expect((await backup("restore", url, "--prefix=app/", time, "--apply")).stdout).toContain("1 keys changed");
  expect(await subject.restore(url, time, key)).toContain(
    "raises the revision from 2 to one that comes from the clock",
  );
  expect((await subject.client.kv.get("app/a")).kvs).toMatchObject([{ modRevision: 2 }]);
});

test("a download that stalls continues over another connection, or ends with its signal", async () => {
  const { s3, store } = await openS3({ timeoutMs: 1000 });
  const content = randomBytes(1000);
  await store.put("file", [content]);
  s3.fault = vi.fn().mockReturnValueOnce("stall");
  expect(await buffer(store.get("file"))).toEqual(content);
  s3.fault = () => "stall";
  const stop = new AbortController();
  const pieces = store.get("file", stop.signal);
  await pieces.next();
  const rest = buffer(pieces);
  await delay(10);
  stop.abort(new Error("stopped"));
  await expect(rest).rejects.toThrow("stopped");
});

test("a user without a home directory can use S3", async () => {
  const { s3 } = await openS3();
  // Only root could start a process under a uid that has no entry in /etc/passwd.
  const withoutHome = `
    import { syncBuiltinESMExports } from "node:module";
    import os from "node:os";
    os.homedir = () => { throw new Error("uv_os_homedir returned ENOENT"); };
    syncBuiltinESMExports();`;
  const member = await Member.start({
    name: "homeless",
    command: [process.execPath, `--import=data:text/javascript,${encodeURIComponent(withoutHome)}`, commands.ours[1]!],
    flags: [`--backup-url=${s3.url("prod")}`],
    environment: { ...s3Environment, HOME: "", AWS_CONFIG_FILE: "", AWS_SHARED_CREDENTIALS_FILE: "" },
  });
  onTestFinished(() => member.close());
  await expect.poll(() => !member.isRunning || s3.objects.size > 0).toBe(true);
  expect(member.isRunning).toBe(true);
});
