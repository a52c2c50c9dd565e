/**
 * What a member tells in its metrics, beside Go etcd: after the same load the same families have the same types, the
 * same labels and, where they count what clients did, the same values.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { compare, EtcdClient, op } from "@etcd-ts/client";
import { type Etcd, startEtcd } from "@etcd-ts/server";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Exposition, readExposition } from "../../harness/measurement/exposition.js";
import { Member } from "../../harness/member.js";
import { freePorts } from "../../harness/ports.js";

let go: Exposition;
let ours: Exposition;
let goBefore: Exposition;
let oursBefore: Exposition;
let member: Member | undefined;
let etcd: Etcd | undefined;
const directory = mkdtempSync(join(tmpdir(), "etcd-metrics-"));

beforeAll(async () => {
  member = await Member.start({ name: "m", command: [join(import.meta.dirname, "bin/etcd")] });
  const [client, peer] = await freePorts(2);
  const peerUrl = `http://127.0.0.1:${peer}`;
  const clientUrl = `http://127.0.0.1:${client}`;
  etcd = await startEtcd({
    name: "m",
    "data-dir": directory,
    "log-level": "error",
    "listen-client-urls": clientUrl,
    "advertise-client-urls": clientUrl,
    "listen-peer-urls": peerUrl,
    "initial-advertise-peer-urls": peerUrl,
    "initial-cluster": `m=${peerUrl}`,
  });
  const urls = [`http://127.0.0.1:${member.port}`, clientUrl] as const;
  goBefore = await readExposition(`${urls[0]}/metrics`);
  oursBefore = await readExposition(`${urls[1]}/metrics`);
  for (const url of urls) await load(url);
  go = await readExposition(`${urls[0]}/metrics`);
  ours = await readExposition(`${urls[1]}/metrics`);
});

afterAll(async () => {
  await etcd?.close();
  await member?.close();
  rmSync(directory, { recursive: true, force: true });
});

/** Something of everything that clients do, and some of it wrong. */
async function load(url: string): Promise<void> {
  // With retries the client would make one more call to our member than to Go's.
  const client = new EtcdClient({ endpoints: [url], retryWrites: false });
  const { kv, lease, maintenance } = client;
  for (let n = 0; n < 5; n++) await kv.put(`key-${n}`, "value");
  await kv.put("key-1", "new", { prevKv: true });
  await kv.get("key-1");
  await kv.get("key-1", { serializable: true });
  await kv.get("key-", { prefix: true });
  await kv.txn({ compare: [compare.value("key-1", "=", "new")], success: [op.put("a", "1"), op.get("a")] });
  await kv.txn({ compare: [compare.value("key-1", "=", "old")], failure: [op.get("a"), op.get("b")] });
  await kv.delete("key-1");
  await kv.delete("key-", { prefix: true, prevKv: true });
  // The size of the requests depends on that of the id.
  const { id } = await lease.grant(60, { id: 77n });
  await kv.put("leased-1", "", { lease: id });
  await kv.put("leased-2", "", { lease: id });
  await lease.revoke(id);
  await expect(lease.revoke(id)).rejects.toThrow("lease not found");
  const { header } = await kv.put("last", "");
  await kv.compact(header.revision, { physical: true });
  await expect(kv.get("last", { revision: 2 })).rejects.toThrow("compacted");
  await maintenance.status();
  client.close();
}

/** Of Go's own runtime: nothing here has the same meaning. */
const ofGoOnly = /^go_(gc|memstats|sched)_/;
/** In Go a family is there once it has a series; here always. */
const described = (exposition: Exposition): ReadonlyMap<string, string> =>
  new Map(
    [...exposition.families].filter(([, { samples }]) => samples.size > 0).map(([name, { type }]) => [name, type]),
  );

test("all of etcd's families are here, with their types", () => {
  const known = described(ours);
  const different = [...described(go)].filter(([name, type]) => !ofGoOnly.test(name) && known.get(name) !== type);
  expect(different).toEqual([]);
});

/** A series without its labels' values, but for the bounds of buckets. */
const shapeOf = (series: string): string => series.replace(/(?<!\ble)="[^"]*"/g, "");

test("series have etcd's labels and buckets", () => {
  for (const [name, { samples }] of go.families) {
    if (!name.startsWith("etcd_") && !name.startsWith("grpc_")) continue;
    const shapes = new Set([...(ours.families.get(name)?.samples.keys() ?? [])].map(shapeOf));
    expect(
      [...samples.keys()].map(shapeOf).filter((shape) => !shapes.has(shape)),
      name,
    ).toEqual([]);
  }
});

/** What depends on the clients alone. */
const counted = [
  /^etcd_mvcc_(delete|put|range|txn)_total$/,
  /^etcd_debugging_mvcc_(keys_total|current_revision|compact_revision|db_compaction_keys_total|total_put_size_in_bytes)$/,
  /^etcd_debugging_lease_(granted|revoked|renewed)_total$/,
  /^etcd_debugging_lease_ttl_total/,
  /^etcd_server_(apply|range|request)_duration_seconds_count/,
  /^etcd_server_client_requests_total/,
  /^etcd_network_client_grpc_received_bytes_total$/,
  /^grpc_server_(started|handled|msg_received|msg_sent)_total/,
] as const;

test("the same load is counted alike", () => {
  const growth = (after: Exposition, before: Exposition): Record<string, number> => {
    const series = [...after.families.values()].flatMap(({ samples }) => [...samples]);
    const chosen = series.filter(([name]) => counted.some((pattern) => pattern.test(name)));
    return Object.fromEntries(
      chosen.map(([name, value]) => [name, value - before.value(name)]).filter(([, n]) => n !== 0),
    );
  };
  expect(growth(ours, oursBefore)).toEqual(growth(go, goBefore));
});
