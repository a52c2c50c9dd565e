/** Real I/O errors in each file of a data directory, beside two healthy members. */

import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Cluster } from "../../harness/cluster/cluster.js";
import { databaseFile } from "../../harness/data-files/damage.js";
import { mountBadSectorVolume } from "../../harness/disk-faults/bad-sector.js";

const value = randomBytes(30_000);
let cluster, client, member, volume;

beforeAll(async () => {
  cluster = await Cluster.start({ kinds: ["ours", "ours", "ours"], flags: ["--scrub-interval=2s"] });
  ({ client, process: member } = cluster.members[0]);
  await client.kv.put("victim", value);
  for (let i = 0; i < 20; i++) await client.kv.put(`filler${i}`, randomBytes(30_000));
  await member.stop();
  volume = await mountBadSectorVolume(member.dataDirectory);
  await member.boot();
  // The new file has no old copy of the value.
  await client.maintenance.defragment({ timeoutMs: 60_000 });
});

afterAll(async () => {
  await member.stop({ force: true });
  await volume?.close();
  await cluster.close();
});

const repairs = async () => /^etcd_ts_repairs_total (\d+)$/m.exec((await member.get("/metrics"))?.body ?? "")?.[1];
const database = () => databaseFile(member.dataDirectory);

function damageValue() {
  const offset = readFileSync(database()).indexOf(value);
  expect(offset).toBeGreaterThan(0);
  volume.damage(database(), offset + 15_000);
}

async function expectServing(repairCount) {
  await expect.poll(repairs).toBe(`${repairCount}`);
  expect(value.equals((await client.kv.get("victim", { timeoutMs: 60_000 })).kvs[0].value)).toBe(true);
}

test("the scrubber finds a bad sector, and the member is repaired while it runs", async () => {
  damageValue();
  await expectServing(1);
});

test.each([
  ["a value", damageValue],
  ["a meta page", () => volume.damage(database(), 0)],
])("a small database with a bad sector in %s is repaired at the first start", async (_, damage) => {
  await member.stop();
  damage();
  await member.boot();
  await expectServing(1);
});

test("a large database is repaired after three starts have crashed", async () => {
  await member.stop();
  damageValue();
  // A start does not check the values of a file of this size.
  truncateSync(database(), 200 << 20);
  for (let i = 0; i < 3; i++) await expect(member.boot()).rejects.toThrow("exited with SIGBUS");
  await member.boot();
  await expectServing(1);
});

test("a member starts without a repair when any other file has a bad sector, except CURRENT and the WAL", async () => {
  await member.stop();
  const paths = readdirSync(member.dataDirectory, { recursive: true })
    .map((name) => join(member.dataDirectory, name))
    .filter((path) => statSync(path).isFile() && !/\/damaged\/|(data\.mdb|CURRENT|\.wal)$/.test(path));
  expect(paths.map((path) => basename(path))).toEqual(expect.arrayContaining(["lock.mdb", "STATE", "WAL_END", "LOCK"]));
  for (const path of paths) {
    volume.damage(path, 0);
    await member.boot();
    await expectServing(0);
    await member.stop();
  }
});

test("a count of starts with a bad sector is replaced", async () => {
  const path = join(member.dataDirectory, "member/STARTS");
  await member.stop();
  writeFileSync(path, "2\n");
  volume.damage(path, 0);
  await member.boot();
  expect(readFileSync(path, "utf8")).toBe("1\n");
});

test("the refusal for a bad sector in CURRENT gives steps that work", async () => {
  await member.stop();
  const [path, name] = [join(member.dataDirectory, "member/CURRENT"), basename(dirname(database()))];
  volume.damage(path, 0);
  await expect(member.boot()).rejects.toThrow();
  await expect.poll(() => readFileSync(member.logFile, "utf8")).toContain(`remove the file, then write ${name} into`);
  rmSync(path);
  writeFileSync(path, `${name}\n`);
  await member.boot();
  await expectServing(0);
});

test("the refusal for a bad sector in the WAL names the file and the way out", async () => {
  await member.stop();
  const directory = join(member.dataDirectory, "member/wal");
  volume.damage(
    join(
      directory,
      readdirSync(directory).find((name) => name.endsWith(".wal")),
    ),
    8192,
  );
  await expect(member.boot()).rejects.toThrow();
  await expect
    .poll(() => readFileSync(member.logFile, "utf8"))
    .toMatch(/\.wal: EIO: input\/output error.*member replace/);
});
