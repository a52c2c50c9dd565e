/** Lists that are large for the memory limit, as kube-apiserver sends them when it starts. */

import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { EtcdClient } from "@etcd-ts/client";
import { expect, onTestFinished, test } from "vitest";
import { Member } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";

const limitBytes = 256 << 20;
/** A container's limit also covers the kernel's memory for sockets and page tables. */
const peakBytesMax = limitBytes - (20 << 20);

async function limitedMember(clientCount) {
  const command = [process.execPath, `${repository}/bin/etcd`];
  const member = await Member.start({ name: "m", command, flags: [`--memory-limit-bytes=${limitBytes}`] });
  onTestFinished(() => member.close());
  const clients = Array.from({ length: clientCount }, () => new EtcdClient({ endpoints: [member.endpoint] }));
  onTestFinished(() => clients.forEach((client) => void client.close()));
  let count = 0;
  const fillTo = async (total) => {
    while (count < total) {
      const keys = Array.from({ length: 20 }, () => `/registry/secrets/default/${count++}`);
      await Promise.all(keys.map((key) => clients[0].kv.put(key, randomBytes(50_000))));
    }
  };
  // Pages of the mapped database do not count: the kernel drops them under a limit.
  let peakBytes = 0;
  const sampler = setInterval(() => {
    const kibibytes = /RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${member.pid}/status`, "latin1"))[1];
    peakBytes = Math.max(peakBytes, kibibytes * 1024);
  }, 5);
  onTestFinished(() => clearInterval(sampler));
  return { member, clients, fillTo, peakBytes: () => peakBytes };
}

async function list({ kv }, limit = 10_000) {
  return (await kv.get("/registry/secrets/", { prefix: true, limit, timeoutMs: 120_000 })).kvs.length;
}

test("with 256 MiB, lists of 50 and 55 MB are served within the limit, and one of 100 MB is refused and reported", async () => {
  const { member, clients, fillTo, peakBytes } = await limitedMember(3);
  for (const expected of [1000, 1100]) {
    await fillTo(expected);
    for (let i = 0; i < 2; i++) {
      expect(await Promise.all(clients.map((client) => list(client)))).toEqual([expected, expected, expected]);
    }
  }
  await fillTo(2000);
  for (let i = 0; i < 2; i++) await expect(list(clients[0])).rejects.toThrow("read the range in pages");
  expect(peakBytes()).toBeLessThan(peakBytesMax);
  expect((await member.get("/metrics")).body).toContain('limits_reached_total{limit="response-memory"} 2\n');
  expect(readFileSync(member.logFile, "utf8").match(/"limit":"response-memory"/g)).toHaveLength(1);
});

test("lists of 55 MB stay within the limit after a burst of smaller responses", async () => {
  const { clients, fillTo, peakBytes } = await limitedMember(3);
  await fillTo(1100);
  for (let round = 0; round < 2; round++) {
    await Promise.all(clients.flatMap((client) => Array.from({ length: 150 }, (_, i) => list(client, 1 + (i % 19)))));
    expect(await Promise.all(clients.map((client) => list(client)))).toEqual([1100, 1100, 1100]);
  }
  expect(peakBytes()).toBeLessThan(peakBytesMax);
});

test("a hundred clients that list 5 MB each at once stay within the limit", async () => {
  const { clients, fillTo, peakBytes } = await limitedMember(100);
  await fillTo(1000);
  expect(await Promise.all(clients.map((client) => list(client, 100)))).toEqual(clients.map(() => 100));
  expect(peakBytes()).toBeLessThan(peakBytesMax);
});
