/**
 * `npm run soak -- rebuild [--rounds 5] [--seconds 8] [--weed PATH]`: three members are killed under load and lose their
 * disks, and the cluster is founded again from its encrypted continuous backup in S3. The store is a mock, or with
 * `--weed` that SeaweedFS program; both listen on loopback.
 */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { decodeUtf8 } from "@etcd-ts/api";
import { Repository, takeBackup } from "@etcd-ts/backup";
import { EtcdClient } from "@etcd-ts/client";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { MockS3, s3Environment } from "../../harness/backups/mock-s3.js";
import { startSeaweed } from "../../harness/backups/seaweed.js";
import { Subject } from "../../harness/backups/subject.js";
import { Cluster, delay, until } from "../../harness/cluster/cluster.js";
import { memberEnvironment } from "../../harness/member.js";
import type { SoakResult } from "../soak.js";

const lostMsMax = 2000;
const writerCount = 8;

export async function run(args: string[]): Promise<SoakResult> {
  const { values } = parseArgs({
    args,
    options: {
      rounds: { type: "string", default: "5" },
      seconds: { type: "string", default: "8" },
      weed: { type: "string" },
    },
  });
  for (const environment of [process.env, memberEnvironment]) Object.assign(environment, s3Environment);
  const root = mkdtempSync(join(tmpdir(), "etcd-rebuild-"));
  const s3 = await (values.weed === undefined ? MockS3.start() : startSeaweed(values.weed, root));
  let cluster: Cluster | undefined;
  try {
    const [url, identity] = [s3.url("prod"), await generateIdentity()];
    writeFileSync(join(root, "key"), identity);
    await backUpEmptyCluster(url, join(root, "first"));
    const flags = [
      ...[`--backup-url=${url}`, `--backup-recipient=${await identityToRecipient(identity)}`],
      ...[`--restore-from=${url}`, `--restore-identity-file=${join(root, "key")}`],
    ];
    cluster = await Cluster.start({ kinds: ["ours", "ours", "ours"], flags });
    const rounds = Number(values.rounds);
    let failed = 0;
    for (let round = 1; round <= rounds; round++) {
      await becomesCurrent(cluster);
      if ((await destroyAndRebuild(cluster, round, Number(values.seconds) * 1000)) > lostMsMax) failed++;
    }
    return { passed: rounds - failed, failed };
  } finally {
    await cluster?.close();
    await s3.close();
    rmSync(root, { recursive: true });
  }
}

/** A restore refuses until the restored cluster's history has taken over. */
async function becomesCurrent(cluster: Cluster): Promise<void> {
  await until("a current backup", 120_000, async () => {
    const metrics = await fetch(`http://${(await cluster.leader()).process.endpoint}/metrics`);
    return /^etcd_ts_backup_last_success_timestamp_seconds [1-9]/m.test(await metrics.text()) || undefined;
  });
}

/** So that the first start has the same flags as all others. */
async function backUpEmptyCluster(url: string, dataDirectory: string): Promise<void> {
  const subject = await Subject.start("ours", dataDirectory);
  await Repository.use(url, {}, (backups) =>
    takeBackup(subject.client, backups, { fullIntervalMs: 0, keptMs: 0 }),
  ).finally(() => subject.stop());
}

/** Returns how long before the destruction the first lost write was acknowledged. */
async function destroyAndRebuild(cluster: Cluster, round: number, loadMs: number): Promise<number> {
  const client = new EtcdClient({ endpoints: cluster.endpoints });
  const stopping = new AbortController();
  const written: { readonly key: string; readonly revision: number; readonly at: number }[] = [];
  const writers = Array.from({ length: writerCount }, async (_, writer) => {
    for (let i = 0; !stopping.signal.aborted; i++) {
      const key = `${round}/${writer}/${i}`;
      const response = await client.kv.put(key, key, { signal: stopping.signal }).catch(() => delay(20));
      if (response !== undefined) written.push({ key, revision: response.header.revision, at: performance.now() });
    }
  });
  await delay(loadMs / 2);
  // In every other round the history has two shippers.
  if (round % 2 === 0) await cluster.moveLeader(await cluster.follower());
  await delay(loadMs / 2 + Math.random() * 1000);
  const destroyedAt = performance.now();
  await Promise.all(cluster.members.map(({ process }) => process.stop({ force: true })));
  stopping.abort();
  await Promise.all(writers);
  client.close();
  for (const { process } of cluster.members) rmSync(process.dataDirectory, { recursive: true });
  await Promise.all(cluster.members.map(({ process }) => process.boot()));
  // The members have new ids.
  for (const member of cluster.members) member.id = (await member.client.maintenance.status()).header.memberId;
  const { kvs, header } = await (await cluster.leader()).client.kv.get(`${round}/`, { prefix: true });
  const restored = new Map(kvs.map(({ value, modRevision }) => [decodeUtf8(value, 0, value.length), modRevision]));
  const last = kvs.reduce((highest, { modRevision }) => Math.max(highest, modRevision), 0);
  assert.ok(written.length > 0, "no write was acknowledged");
  for (const { key, revision } of written) {
    assert.equal(restored.get(key), revision <= last ? revision : undefined, `${key} of revision ${revision}`);
    assert.ok(revision < header.revision, "the revision has gone back");
  }
  assert.equal(new Set((await cluster.hashes()).map(({ hash }) => hash)).size, 1, "the members differ");
  const lost = written.filter(({ revision }) => revision > last);
  const lostMs = Math.max(0, destroyedAt - (lost[0]?.at ?? destroyedAt));
  console.log(`round ${round}: lost ${lost.length} of ${written.length} writes, the last ${Math.round(lostMs)} ms`);
  return lostMs;
}
