/** Stalled readers and second databases on volumes that are too small for them. Needs root. */

import { randomBytes } from "node:crypto";
import { EtcdClient } from "@etcd-ts/client";
import { expect, onTestFinished, test } from "vitest";
import { MockS3, s3Environment } from "../../harness/backups/mock-s3.js";
import { until } from "../../harness/cluster/cluster.js";
import { removeFiller, SmallVolume } from "../../harness/disk-faults/small-volume.js";
import { Member } from "../../harness/member.js";
import { freePort } from "../../harness/ports.js";
import { repository } from "../../harness/repository.js";

const mebibyte = 1 << 20;
const quota = `--quota-backend-bytes=${24 * mebibyte}`;

function connect(member) {
  const client = new EtcdClient({ endpoints: [member.endpoint] });
  onTestFinished(() => client.close());
  return client;
}

async function start(options) {
  const volume = await SmallVolume.start(options);
  onTestFinished(() => volume.close());
  return { volume, member: volume.member, client: connect(volume.member) };
}

/** Writes that much to the same keys as before, and removes their history. */
async function write({ kv }, mebibytes, prefix = "key") {
  const puts = Array.from({ length: mebibytes * 8 }, (_, i) => kv.put(`${prefix}/${i}`, randomBytes(mebibyte / 8)));
  const revisions = (await Promise.all(puts)).map(({ header }) => header.revision);
  await kv.compact(Math.max(...revisions), { physical: true });
}

async function reached(member, limit) {
  const { body } = await member.get("/metrics");
  return Number(new RegExp(`limits_reached_total{limit="${limit}"} (\\d+)`).exec(body)[1]);
}

/** A snapshot of which one message is read. Returns a function that reads the rest. */
async function stalledSnapshot(member) {
  const messages = connect(member).maintenance.snapshot()[Symbol.asyncIterator]();
  await messages.next();
  return async () => {
    while (!(await messages.next()).done);
  };
}

test("stalled snapshots are ended before the disk is full, however many follow each other", async () => {
  let log = "";
  const { volume, member, client } = await start({ mebibytes: 60, flags: [quota], onLog: (piece) => (log += piece) });
  for (let i = 0; i < 4; i++) await write(client, 4, `kept${i}`);
  for (let round = 1; round <= 6; round++) {
    const readRest = await stalledSnapshot(member);
    // A reader keeps only what is replaced of its own state.
    for (let i = 0; i < 8; i++) await write(client, 4, `kept${i % 4}`);
    expect(await reached(member, "snapshot-space")).toBe(round);
    await expect(readRest()).rejects.toThrow("the member's disk was filling up");
    expect(volume.freeBytes).toBeGreaterThan(12 * mebibyte);
  }
  expect(log).toContain("it keeps space from being reused");
});

test("with the WAL on the same volume, the member ends stalled snapshots and then raises NOSPACE", async () => {
  const { member, client } = await start({ mebibytes: 60, holdsWal: true, flags: [quota] });
  await write(client, 4, "kept0");
  await write(client, 4, "kept1");
  await write(client, 4, "kept2");
  for (let round = 1; round <= 4; round++) {
    const readRest = await stalledSnapshot(member);
    for (let i = 0; i < 8; i++) await write(client, 4, `kept${i % 3}`);
    await expect(readRest()).rejects.toThrow("the member's disk was filling up");
  }
  const fill = async () => {
    for (let i = 0; i < 20; i++) await write(client, 2, `more${i}`);
  };
  await expect(fill()).rejects.toThrow("database space exceeded");
  expect((await client.kv.get("kept", { prefix: true, countOnly: true })).count).toBe(96);
});

test("a stalled snapshot delays no other reader and no defragmentation, and is completed while there is room", async () => {
  const { member, client } = await start({ mebibytes: 300, flags: [quota] });
  await write(client, 14, "kept");
  const readRest = await stalledSnapshot(member);
  for (let i = 0; i < 10; i++) await write(client, 4);
  await (await stalledSnapshot(member))();
  await client.maintenance.hash();
  await client.maintenance.defragment();
  await client.maintenance.defragment();
  await readRest();
});

test("a stalled snapshot gives up a replaced database when the disk needs its space", async () => {
  const { volume, member, client } = await start({ mebibytes: 80 });
  await write(client, 20);
  const readRest = await stalledSnapshot(member);
  await client.maintenance.defragment();
  volume.fill(mebibyte);
  await write(client, 2);
  expect(volume.databases()).toHaveLength(1);
  await expect(readRest()).rejects.toThrow("the member's disk was filling up");
});

test("changes that wait for a stalled backup store leave room, and the backup goes on afterwards", async () => {
  const s3 = await MockS3.start();
  onTestFinished(() => s3.close());
  const flags = [quota, `--backup-url=${s3.url("prod")}`];
  const { volume, member, client } = await start({ mebibytes: 80, flags, environment: s3Environment });
  const backedUp = (revision) =>
    until(`a backup of ${revision}`, 120_000, async () => {
      const { body } = await member.get("/metrics");
      return Number(/^etcd_ts_backup_revision (\d+)/m.exec(body)[1]) >= revision || undefined;
    });
  await backedUp(1);
  s3.fault = () => "hang";
  for (let i = 0; i < 25; i++) {
    await write(client, 4);
    expect(volume.freeBytes).toBeGreaterThan(16 * mebibyte);
  }
  s3.heal();
  await backedUp((await client.kv.put("a", "1")).header.revision);
});

/** Runs `work` beside a client that keeps writing. */
async function whileWriting(client, work) {
  let isDone = false;
  const writing = async () => {
    while (!isDone) await client.kv.put("busy", randomBytes(2000));
    await client.kv.compact((await client.kv.put("busy", "")).header.revision, { physical: true });
  };
  await Promise.all([writing(), work().finally(() => (isDone = true))]);
}

test.each([
  { mebibytes: 60, holdsWal: false },
  { mebibytes: 85, holdsWal: true },
])("a defragmentation without room fails and the member lives: %o", async (options) => {
  const { volume, client } = await start(options);
  for (let i = 0; i < 9; i++) await write(client, 4, `kept${i}`);
  await whileWriting(client, async () => {
    for (let i = 0; i < 3; i++) await expect(client.maintenance.defragment()).rejects.toThrow("no space left");
  });
  expect(volume.databases()).toHaveLength(1);
});

test("a defragmentation fails and the member lives when something else fills the disk meanwhile", async () => {
  const { volume, client } = await start({ mebibytes: 250, flags: ["--backend-batch-interval=2ms"] });
  for (let i = 0; i < 20; i++) await write(client, 4, `kept${i}`);
  for (let round = 0; round < 5; round++) {
    await whileWriting(client, async () => {
      const before = volume.freeBytes;
      const failing = expect(client.maintenance.defragment()).rejects.toThrow("no space left");
      await until("a part of the copy", 60_000, async () => volume.freeBytes < before - 12 * mebibyte || undefined);
      // lmdb-js may abort when space vanishes in the midst of a commit, so what one needs is left.
      process.kill(volume.member.pid, "SIGSTOP");
      volume.fill(3 * mebibyte);
      process.kill(volume.member.pid, "SIGCONT");
      await failing;
    });
    removeFiller(volume.member);
  }
  await client.maintenance.defragment();
  expect((await client.kv.get("kept", { prefix: true, countOnly: true })).count).toBe(640);
});

test("a follower without room for a snapshot lives, and takes it once there is room", async () => {
  const log = ["--snapshot-count=10", "--snapshot-catchup-entries=5"];
  const leader = await Member.start({ name: "a", command: [process.execPath, `${repository}/bin/etcd`], flags: log });
  onTestFinished(() => leader.close());
  const client = connect(leader);
  for (let i = 0; i < 9; i++) await write(client, 4, `kept${i}`);
  const peerPort = await freePort();
  await client.cluster.memberAdd([`http://127.0.0.1:${peerPort}`], { learner: true });
  const cluster = `--initial-cluster=a=http://127.0.0.1:${leader.peerPort},small=http://127.0.0.1:${peerPort}`;
  const flags = [cluster, "--initial-cluster-state=existing"];
  let refusals = 0;
  const onLog = (piece, member) => {
    // Either the transfer finds the reserve used, or a commit of the new database is refused before it begins.
    if (/failed to save incoming database snapshot.*no space left/.test(piece) && ++refusals === 2)
      removeFiller(member);
  };
  const follower = await start({ mebibytes: 130, fillerMebibytes: 90, holdsWal: true, peerPort, flags, onLog });
  expect(refusals).toBeGreaterThanOrEqual(2);
  const { count } = await follower.client.kv.get("kept", { prefix: true, countOnly: true, serializable: true });
  expect(count).toBe(288);
});

test("a follower catches up on more than its volume holds", async () => {
  const command = [process.execPath, `${repository}/bin/etcd`];
  const leader = await Member.start({ name: "a", command, flags: [quota, "--memory-limit-bytes=8589934592"] });
  onTestFinished(() => leader.close());
  const client = connect(leader);
  const peerPort = await freePort();
  await client.cluster.memberAdd([`http://127.0.0.1:${peerPort}`], { learner: true });
  const cluster = `--initial-cluster=a=http://127.0.0.1:${leader.peerPort},small=http://127.0.0.1:${peerPort}`;
  const flags = [quota, cluster, "--initial-cluster-state=existing"];
  // The filler stands for what a stalled snapshot adds to the database's file.
  const follower = await start({ mebibytes: 60, fillerMebibytes: 14, holdsWal: true, peerPort, flags });
  for (let i = 0; i < 4; i++) await write(client, 4, `kept${i}`);
  for (let round = 0; round < 2; round++) {
    process.kill(follower.member.pid, "SIGSTOP");
    // Each write ends with a compaction, and the follower must end those as fast as it applies them. All of them fit in
    // the leader's log in memory, because the follower has no room for a snapshot.
    for (let i = 0; i < 192; i++) await write(client, 0.25);
    const { header } = await client.kv.put("last", "");
    process.kill(follower.member.pid, "SIGCONT");
    await until("the last write", 120_000, async () => {
      const read = await follower.client.kv.get("last", { serializable: true }).catch(() => undefined);
      return !follower.member.isRunning || read?.header.revision === header.revision || undefined;
    });
    expect(follower.member.isRunning, follower.member.logTail()).toBe(true);
  }
});

test("a backup whose snapshot has no room fails and the member lives", async () => {
  const s3 = await MockS3.start();
  onTestFinished(() => s3.close());
  // A founder waits until it has seen that the store is empty.
  let requests = 0;
  s3.fault = () => (requests++ === 0 ? undefined : "denied");
  const flags = [`--backup-url=${s3.url("prod")}`];
  const { member, client } = await start({ mebibytes: 60, flags, environment: s3Environment });
  // Zeros take next to nothing in the database, and their full size in a snapshot.
  for (let i = 0; i < 70; i++) await client.kv.put(`kept/${i}`, new Uint8Array(mebibyte));
  s3.heal();
  await whileWriting(client, () =>
    until("a failed backup", 120_000, async () => member.logTail().includes("a backup leaves") || undefined),
  );
});

/** Puts each key once, and then every `step`th again in a scattered order. Returns the last revision. */
async function overwrite({ kv, maintenance }, { keys, step, value }) {
  const all = Array.from({ length: keys }, (_, i) => i);
  const again = all.filter((i) => i % step === 0).sort((a, b) => ((a * 7919) % 1009) - ((b * 7919) % 1009));
  const order = [...all, ...again];
  for (let at = 0; at < order.length; at += 50) {
    await Promise.all(order.slice(at, at + 50).map((i) => kv.put(`key/${i}`, value())));
  }
  const { header } = await kv.put("last", "");
  // A hash waits until all is committed.
  await maintenance.hash();
  return header.revision;
}

const halfZeros = (bytes) => Buffer.concat([randomBytes(bytes / 2), Buffer.alloc(bytes / 2)]);

test.each([
  { name: "random 10 kB values", keys: 4200, step: 3, value: () => randomBytes(10_000), leftMiB: 23 },
  { name: "random 10 kB values, 6 MiB free", keys: 2100, step: 3, value: () => randomBytes(10_000), leftMiB: 6 },
  { name: "20 kB values that compress", keys: 2100, step: 3, value: () => halfZeros(20_000), leftMiB: 8 },
  { name: "1 kB values", keys: 20_000, step: 2, value: () => randomBytes(1000), leftMiB: 7 },
  { name: "values with pages of their own", keys: 2000, step: 1, value: () => randomBytes(12_000), leftMiB: 6 },
])("a compaction ends on a disk that cannot hold all that it rewrites: $name", async ({ leftMiB, ...load }) => {
  const flags = [`--quota-backend-bytes=${64 * mebibyte}`];
  const { volume, client } = await start({ mebibytes: 110, flags });
  const revision = await overwrite(client, load);
  volume.fill(leftMiB * mebibyte);
  await client.kv.compact(revision, { physical: true, timeoutMs: 120_000 });
  await client.kv.put("last", "");
  await client.maintenance.hash();
  expect((await client.kv.get("key/", { prefix: true, countOnly: true })).count).toBe(load.keys);
});

test("a compaction without any room waits, says why, and ends once there is room", async () => {
  let log = "";
  const { volume, member, client } = await start({
    mebibytes: 60,
    flags: ["--log-level=info"],
    onLog: (piece) => (log += piece),
  });
  const revision = await overwrite(client, { keys: 900, step: 3, value: () => randomBytes(10_000) });
  volume.fill(4.75 * mebibyte);
  await client.kv.compact(revision);
  await until("the warning", 60_000, async () => log.includes("the compaction waits") || undefined);
  await client.kv.put("last", "");
  removeFiller(member);
  await until("the end", 60_000, async () => log.includes("finished scheduled compaction") || undefined);
});

test.each([
  { mebibytes: 128, warns: true },
  { mebibytes: 161, warns: false },
  // The advised size has room for the WAL too, which is small here.
  { mebibytes: 3 * 80 + 64, warns: false },
])(
  "with hot keys among values that do not compress, a disk of $mebibytes MiB for a quota of 80 warns: $warns",
  async (disk) => {
    let log = "";
    const flags = [`--quota-backend-bytes=${80 * mebibyte}`];
    const { client } = await start({ mebibytes: disk.mebibytes, flags, onLog: (piece) => (log += piece) });
    expect(log.includes("the disk is too small")).toBe(disk.warns);
    if (disk.warns) return;
    const fill = async () => {
      for (let round = 0; ; round++) {
        const keys = Array.from({ length: 100 }, (_, i) => (i % 4 === 0 ? `hot/${i}` : `cold/${round}/${i}`));
        const responses = await Promise.all(keys.map((key) => client.kv.put(key, randomBytes(8300))));
        await client.kv.compact(Math.max(...responses.map(({ header }) => header.revision)), { physical: true });
      }
    };
    await expect(fill()).rejects.toThrow("database space exceeded");
    if (disk.mebibytes > 3 * 80) await client.maintenance.defragment();
  },
);
