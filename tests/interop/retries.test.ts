/** Go etcd and its proxy ignore idempotency keys, so nothing is retried where they take part. */

import { spawn } from "node:child_process";
import { join } from "node:path";
import { EtcdClient } from "@etcd-ts/client";
import { expect, onTestFinished, test } from "vitest";
import { LostResponses, versionOf } from "../../harness/clients/lost-responses.js";
import { Cluster, type Kind } from "../../harness/cluster/cluster.js";
import { freePort } from "../../harness/ports.js";
import { foreignPrograms } from "../../harness/repository.js";

async function start(kinds: readonly Kind[]): Promise<Cluster> {
  const cluster = await Cluster.start({ kinds });
  onTestFinished(() => cluster.close());
  return cluster;
}

/** The result of a put whose response is lost, and how often it was applied. */
async function lostPut(cluster: Cluster, endpoint: string, key: string): Promise<[unknown, number]> {
  const direct = cluster.members[0]!.client;
  const path = await LostResponses.start(endpoint);
  onTestFinished(() => path.close());
  const client = new EtcdClient({ endpoints: [path.endpoint], timeoutMs: 60_000, waitForReady: true });
  onTestFinished(() => client.close());
  await client.kv.put("connected", "x");
  const result = await path.lose(
    () => client.kv.put(key, "x"),
    async () => (await versionOf(direct, key)) > 0,
  );
  return [result, await versionOf(direct, key)];
}

const unknownAndOnce = [expect.objectContaining({ outcome: "unknown" }), 1];

test("through Go's gRPC proxy a write is sent once", async () => {
  const cluster = await start(["ours"]);
  const endpoint = `127.0.0.1:${await freePort()}`;
  const flags = [
    `--listen-addr=${endpoint}`,
    `--endpoints=${cluster.endpoints}`,
    `--data-dir=${cluster.members[0]!.process.dataDirectory}.proxy`,
  ];
  const proxy = spawn(join(foreignPrograms, "etcd"), ["grpc-proxy", "start", ...flags], { stdio: "ignore" });
  onTestFinished(() => void proxy.kill());
  expect(await lostPut(cluster, endpoint, "proxied")).toEqual(unknownAndOnce);
});

test("in a mixed cluster a write is sent once, whoever leads, and Go applies entries with an id alike", async () => {
  const cluster = await start(["ours", "go", "ours"]);
  const [ours, go] = cluster.members;
  for (const leader of [go!, ours!]) {
    await cluster.moveLeader(leader);
    for (const { name, process } of cluster.members) {
      expect(await lostPut(cluster, process.endpoint, `${leader.name} ${name}`)).toEqual(unknownAndOnce);
    }
    const keyed = { metadata: [["idempotency-key", leader.name]] as const };
    for (const { client } of cluster.others(go!)) {
      await client.kv.put(`keyed ${leader.name}`, "x", keyed);
      await cluster.caughtUp();
    }
    expect(await versionOf(go!.client, `keyed ${leader.name}`)).toBe(1);
  }
  expect(new Set((await cluster.hashes()).map(({ hash }) => hash)).size).toBe(1);

  await cluster.remove(go!);
  expect(await lostPut(cluster, ours!.process.endpoint, "without Go")).toEqual([
    expect.objectContaining({ header: expect.anything() }),
    1,
  ]);
});
