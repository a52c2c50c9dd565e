/** A write whose response is lost behind haproxy or nginx is applied once. */

import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { messageBytes } from "@etcd-ts/api";
import { encodeResponseHeader, sizeResponseHeader } from "@etcd-ts/api/etcdserverpb";
import { Etcd, EtcdClient, json } from "@etcd-ts/client";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { versionOf } from "../../harness/clients/lost-responses.js";
import { Cluster } from "../../harness/cluster/cluster.js";
import { type ForeignProxy, startHaproxy, startNginx } from "../../harness/programs/foreign-proxies.js";

let cluster: Cluster;
let direct: EtcdClient;

beforeAll(async () => {
  cluster = await Cluster.start({ kinds: ["ours", "ours", "ours"] });
  direct = cluster.members[1]!.client;
  await cluster.moveLeader(cluster.members[1]!);
});

afterAll(() => cluster.close());

/**
 * A path to the first member. It withholds the first successful response to a request with `marker`, until `cut`. Later connections
 * lead to the second member.
 */
async function pathThatWithholds(marker: string) {
  const { clusterId } = (await direct.kv.get("k")).header;
  const clusterIdField = Buffer.from(
    messageBytes({ size: sizeResponseHeader, encode: encodeResponseHeader }, { clusterId }),
  );
  let cut: (() => void) | undefined;
  const relay = createServer((proxy) => {
    const [host = "", port] = cluster.endpoints[cut === undefined ? 0 : 1]!.split(":");
    const member = connect({ host, port: Number(port) });
    for (const [from, to] of [
      [proxy, member],
      [member, proxy],
    ] as const) {
      from.on("error", () => {}).on("close", () => to.destroy());
    }
    let isMarked = false;
    let isHeld = false;
    proxy.pipe(member);
    proxy.on("data", (bytes: Buffer) => {
      isMarked ||= bytes.includes(marker);
    });
    member.on("data", (bytes: Buffer) => {
      // Only a response has a header with the cluster's id.
      if (isMarked && cut === undefined && bytes.includes(clusterIdField)) {
        isHeld = true;
        cut = () => proxy.destroy();
      }
      if (!isHeld) proxy.write(bytes);
    });
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void relay.close());
  return {
    endpoint: `127.0.0.1:${(relay.address() as AddressInfo).port}`,
    isHolding: () => cut !== undefined,
    cut: () => cut!(),
  };
}

const newKey = "grpc_set_header idempotency-key $request_id;";

test.for<[string, (upstream: string) => Promise<ForeignProxy>, string, { kills?: true; retryWrites?: false }?]>([
  ["haproxy", startHaproxy, "done"],
  ["haproxy, without retries", startHaproxy, "unknown", { retryWrites: false }],
  [
    "haproxy that replaces the key",
    (to) => startHaproxy(to, "http-request set-header idempotency-key %[uuid]"),
    "unknown",
  ],
  ["nginx", startNginx, "done"],
  ["nginx that replaces the key", (to) => startNginx(to, { all: newKey }), "unknown"],
  ["nginx that replaces the key of KV calls", (to) => startNginx(to, { kv: newKey }), "unknown"],
  ["nginx that removes the position", (to) => startNginx(to, { all: 'grpc_set_header retry-position "";' }), "unknown"],
  ["haproxy, whose member is killed", startHaproxy, "done", { kills: true }],
])("update counts once behind %s", async ([key, start, outcome, { kills, retryWrites } = {}]) => {
  const before = 7_000_000_000;
  const path = await pathThatWithholds(String(before + 1));
  const proxy = await start(path.endpoint);
  onTestFinished(() => proxy.close());
  const client = new EtcdClient({ endpoints: [proxy.endpoint], timeoutMs: 60_000, waitForReady: true, retryWrites });
  onTestFinished(() => client.close());
  const counters = new Etcd(client).keyspace("", json<number>());
  await counters.put(key, before);
  const updated = counters
    .update(key, (count = 0) => count + 1)
    .then(
      () => "done",
      (error) => error.outcome,
    );
  await expect.poll(path.isHolding).toBe(true);
  if (kills) {
    const { process } = cluster.members[0]!;
    await process.stop({ force: true });
    await process.boot();
  } else path.cut();
  expect([await updated, await versionOf(direct, key)]).toEqual([outcome, 2]);
});
