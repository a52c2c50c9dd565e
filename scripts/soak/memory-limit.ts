/**
 * `npm run soak -- memory-limit [--limit-mib 512] [--only NAME] [--etcd COMMAND]`: fills a member until it raises its
 * alarm, reads, restarts after kill -9, deletes everything and writes again. Its memory without mapped files must stay
 * below the limit throughout. Needs Linux.
 *
 * The member is told the limit, and gets the heap that Node chooses in such a container. To have the kernel enforce it,
 * pass `--etcd "systemd-run --scope -p MemoryMax=512M node bin/etcd"`.
 */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { EtcdClient, isEtcdError, op } from "@etcd-ts/client";
import { ourServer } from "../../harness/checks/comparison.js";
import { Member, splitCommand } from "../../harness/member.js";
import type { SoakResult } from "../soak.js";

const mebibyte = 1 << 20;
const prefix = "/k/";
const ttlSeconds = 3600;
const recoveryMs = 300_000;

interface Workload {
  readonly name: string;
  readonly writers: number;
  /** Whether all keys have one lease, and are deleted by revoking it. */
  readonly sharesLease?: boolean;
  write(client: EtcdClient, lease: bigint): Promise<unknown>;
}

const keyOf = (bytes: number): Buffer => Buffer.concat([Buffer.from(prefix), randomBytes(bytes - prefix.length)]);

function putMany(client: EtcdClient, keyBytes: number, lease: bigint): Promise<unknown> {
  return client.kv.txn({ success: Array.from({ length: 100 }, () => op.put(keyOf(keyBytes), "v", { lease })) });
}

const workloads: readonly Workload[] = [
  { name: "long-keys", writers: 8, write: (client) => putMany(client, 1024, 0n) },
  { name: "short-keys", writers: 8, write: (client) => putMany(client, 45, 0n) },
  { name: "leased-keys", writers: 8, sharesLease: true, write: (client, lease) => putMany(client, 1024, lease) },
  {
    name: "leases",
    writers: 512,
    write: async (client) => client.kv.put(keyOf(45), "v", { lease: (await client.lease.grant(ttlSeconds)).id }),
  },
  // These end at the storage quota.
  { name: "large-values", writers: 56, write: (client) => client.kv.put(keyOf(45), randomBytes(mebibyte)) },
];

export async function run(args: string[]): Promise<SoakResult> {
  const text = { type: "string" } as const;
  const { values } = parseArgs({ args, options: { "limit-mib": text, only: text, etcd: text } });
  const limitBytes = Number(values["limit-mib"] ?? 512) * mebibyte;
  const chosen = workloads.filter(({ name }) => name === (values.only ?? name));
  assert.ok(chosen.length > 0, `--only takes one of ${workloads.map(({ name }) => name).join(", ")}`);
  let failed = 0;
  for (const workload of chosen) {
    console.log(workload.name);
    const member = await Member.start({
      name: "memory",
      command: splitCommand(values.etcd ?? ourServer),
      flags: [`--memory-limit-bytes=${limitBytes}`, `--quota-backend-bytes=${1.5 * limitBytes}`],
      environment: { NODE_OPTIONS: `--max-old-space-size=${limitBytes / 2 / mebibyte}` },
      readyTimeoutMs: recoveryMs,
    });
    const client = new EtcdClient({ endpoints: [member.endpoint], timeoutMs: recoveryMs });
    try {
      await exercise(workload, member, client, limitBytes);
    } catch (error) {
      console.log(`  FAILED: ${error}\n${member.logTail()}`);
      failed++;
    } finally {
      await client.close();
      await member.close();
    }
  }
  return { passed: chosen.length - failed, failed };
}

async function exercise(workload: Workload, member: Member, client: EtcdClient, limitBytes: number): Promise<void> {
  let peakBytes = 0;
  const step = async (name: string, work: () => Promise<unknown>): Promise<void> => {
    const startedMs = performance.now();
    const bytes = await peakDuring(member, work);
    console.log(`  ${name}: ${Math.round(bytes / mebibyte)} MiB, ${Math.round(performance.now() - startedMs)} ms`);
    peakBytes = Math.max(peakBytes, bytes);
  };
  const count = async (): Promise<number> => (await client.kv.get(prefix, { prefix: true, countOnly: true })).count;
  const lease = workload.sharesLease === true ? (await client.lease.grant(ttlSeconds)).id : 0n;
  await step("fill", () => Promise.all(Array.from({ length: workload.writers }, () => fill(workload, client, lease))));
  assert.equal((await client.maintenance.alarmList()).alarms.length, 1);
  const keys = await count();
  await step(`read ${keys} keys in pages`, async () => {
    let found = 0;
    const pageLimit = workload.name === "large-values" ? 10 : 5000;
    for await (const page of client.kv.pages(prefix, { prefix: true, pageLimit })) found += page.length;
    assert.equal(found, keys);
  });
  await step("restart", () => member.stop({ force: true }).then(() => member.boot()));
  assert.equal(await count(), keys);
  await step("delete", async () => {
    await (lease === 0n ? client.kv.delete(prefix, { prefix: true }) : client.lease.revoke(lease)).catch(unlessTimeout);
    while ((await count().catch(unlessTimeout)) !== 0) await delay(200);
    // It ends with the commit of the tombstones.
    await client.maintenance.hash();
  });
  await step("restart", () => member.stop({ force: true }).then(() => member.boot()));
  assert.equal(await count(), 0);
  await step("compact and write", () => recover(client));
  assert.ok(peakBytes < limitBytes, "the member stays below its limit");
}

/** Writes until the alarm. A full queue or a busy machine may fail a write before that. */
async function fill(workload: Workload, client: EtcdClient, lease: bigint): Promise<void> {
  for (;;) {
    try {
      await workload.write(client, lease);
    } catch (error) {
      if (isEtcdError(error) && error.reason === "noSpace") return;
      if (!isEtcdError(error) || error.reason !== "requestTooManyRequests") unlessTimeout(error);
      await delay(1000);
    }
  }
}

/** A large deletion may take longer than a request may, and goes on all the same. A repeated revoke then finds no lease. */
function unlessTimeout(error: unknown): undefined {
  if (!isEtcdError(error) || (error.reason !== "timeout" && error.reason !== "leaseNotFound")) throw error;
}

async function recover(client: EtcdClient): Promise<void> {
  const { header } = await client.kv.get(prefix);
  await client.kv.compact(header.revision, { physical: true });
  for (const deadlineMs = performance.now() + recoveryMs; performance.now() < deadlineMs; await delay(200)) {
    const { alarms } = await client.maintenance.alarmList();
    for (const { memberId } of alarms) await client.maintenance.alarmDisarm(memberId, "NOSPACE");
    const isWritten = await client.kv.put("again", "v").then(Boolean, () => false);
    if (isWritten) return;
  }
  assert.fail("writes are still refused");
}

async function peakDuring(member: Member, work: () => Promise<unknown>): Promise<number> {
  let peakBytes = 0;
  const sample = (): void => {
    if (!member.isRunning) return;
    const status = readFileSync(`/proc/${member.pid}/status`, "latin1");
    peakBytes = Math.max(peakBytes, Number(/^RssAnon:\s+(\d+) kB$/m.exec(status)?.[1] ?? 0) * 1024);
  };
  const timer = setInterval(sample, 10);
  await work().finally(() => clearInterval(timer));
  sample();
  return peakBytes;
}
