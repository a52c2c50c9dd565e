/** Bursts of writes that are larger than what the quota and the volumes have left. Needs root. */

import { randomBytes } from "node:crypto";
import { EtcdClient } from "@etcd-ts/client";
import { expect, onTestFinished, test } from "vitest";
import { SmallVolume } from "../../harness/disk-faults/small-volume.js";
import { freePort } from "../../harness/ports.js";

const options = { timeoutMs: 120_000 };

test.each([
  { mebibytes: 88, holdsWal: true },
  { mebibytes: 56, holdsWal: false },
])("writes that fit succeed, the rest get NOSPACE, and all members live: %o", async (size) => {
  const ports = [await freePort(), await freePort(), await freePort()];
  const cluster = ports.map((port, i) => `m${i}=http://127.0.0.1:${port}`);
  const flags = [`--quota-backend-bytes=${32 << 20}`, `--initial-cluster=${cluster}`, "--election-timeout=5000"];
  const clients = await Promise.all(
    ports.map(async (peerPort, i) => {
      const volume = await SmallVolume.start({ ...size, name: `m${i}`, peerPort, flags });
      onTestFinished(() => volume.close());
      const client = new EtcdClient({ endpoints: [volume.member.endpoint] });
      onTestFinished(() => client.close());
      return client;
    }),
  );
  const put = (i) => clients[i % 3]!.kv.put(`key/${i}`, randomBytes(1_000_000), options);
  for (let i = 0; i < 29; i++) await put(i);

  const results = await Promise.allSettled(Array.from({ length: 72 }, (_, i) => put(29 + i)));
  const refusals = results.flatMap((result) => (result.status === "rejected" ? [result.reason.message] : []));
  expect(new Set(refusals)).toEqual(new Set(["etcdserver: mvcc: database space exceeded"]));
  expect(72 - refusals.length).toBeGreaterThanOrEqual(4);
  for (const { kv, maintenance } of clients) {
    expect((await kv.get("key/", { ...options, prefix: true, countOnly: true })).count).toBeLessThanOrEqual(35);
    // A hash waits until all is committed.
    await maintenance.hash(options);
  }
});
