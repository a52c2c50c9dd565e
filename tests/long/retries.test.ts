/** Writes with an idempotency key, against real members. The simulator covers the faults. */

import { execFile } from "node:child_process";
import { connect, createServer } from "node:net";
import { promisify } from "node:util";
import { crc32c } from "@etcd-ts/api";
import { compare, Etcd, EtcdClient, json, op, toText } from "@etcd-ts/client";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { LostResponses, versionOf } from "../../harness/clients/lost-responses.js";
import { Cluster } from "../../harness/cluster/cluster.js";
import { freePort } from "../../harness/ports.js";
import { ProgramBeside } from "../../harness/programs/program-beside.js";
import { ourTool } from "../../harness/programs/tools.js";

let cluster: Cluster;
let direct: EtcdClient;

beforeAll(async () => {
  cluster = await Cluster.start({ kinds: ["ours", "ours", "ours"], flags: ["--bcrypt-cost=4"] });
  direct = cluster.connect();
});

afterAll(async () => {
  direct.close();
  await cluster.close();
});

const keyed = (key: string) => ({ metadata: [["idempotency-key", key]] as const });
const withoutMember = <T extends { header: object }>(response: T) => ({
  ...response,
  header: { ...response.header, memberId: 0n },
});

function clientOf(endpoint: string, options = {}): EtcdClient {
  const client = new EtcdClient({ endpoints: [endpoint], timeoutMs: 60_000, ...options });
  onTestFinished(() => client.close());
  return client;
}

async function lossyPathTo(endpoint: string): Promise<LostResponses> {
  const path = await LostResponses.start(endpoint);
  onTestFinished(() => path.close());
  return path;
}

test("a send limit below the size of the request for a position still lets smaller writes through", async () => {
  const { kv } = clientOf(cluster.endpoints[0]!, { sendMessageBytesMax: 50 });
  await kv.put("tiny", "v");
  await expect(kv.put("tiny", "v".repeat(60))).rejects.toMatchObject({ code: 8, outcome: "notDone" });
  expect(await versionOf(direct, "tiny")).toBe(1);
});

test("a key that is used again for another value is refused, even if both end in their own CRC", async () => {
  const [first, second] = ["one", "two"].map((text) => {
    const value = Buffer.from(`${text}....`);
    value.writeUInt32LE(crc32c(0, value, 0, 3), 3);
    return value;
  });
  await direct.kv.put("record", first, keyed("record"));
  await expect(direct.kv.put("record", second, keyed("record"))).rejects.toMatchObject({ code: 3 });
});

test("each kind of write gets its first response again, at every member", async () => {
  await direct.kv.put("kinds/a", "before");
  const { id } = await direct.lease.grant(600);
  const txn = {
    compare: [compare.modRevision("kinds/t", "=", 0)],
    success: [op.put("kinds/t", "x"), op.get("kinds/", { prefix: true })],
  };
  const writes: Record<string, (client: EtcdClient, options: object) => Promise<{ header: object }>> = {
    put: (client, options) => client.kv.put("kinds/a", "after", { prevKv: true, ...options }),
    txn: (client, options) => client.kv.txn(txn, options),
    delete: (client, options) => client.kv.delete("kinds/", { prefix: true, prevKv: true, ...options }),
    grant: (client, options) => client.lease.grant(600, options),
    revoke: (client, options) => client.lease.revoke(id, options),
  };
  for (const [name, write] of Object.entries(writes)) {
    const first = withoutMember(await write(cluster.members[0]!.client, keyed(name)));
    await direct.kv.put("between", name);
    for (const { client } of cluster.members) expect(withoutMember(await write(client, keyed(name)))).toEqual(first);
  }
  expect((await direct.lease.list()).leases).toHaveLength(1);
});

test("attempts that arrive at all members at once are applied once", async () => {
  for (let round = 1; round <= 20; round++) {
    const attempts = [...cluster.members, ...cluster.members].map(({ client }) =>
      client.kv.put("race", "x", keyed(`race ${round}`)),
    );
    expect(new Set((await Promise.all(attempts)).map(({ header }) => header.revision)).size).toBe(1);
  }
  expect(await versionOf(direct, "race")).toBe(20);
});

test("a refusal is repeated, and another request with the same key is refused", async () => {
  const put = (value: string) => direct.kv.put("refused", value, { lease: 77n, ...keyed("refused") });
  await expect(put("x")).rejects.toMatchObject({ reason: "leaseNotFound" });
  await direct.lease.grant(600, { id: 77n });
  await expect(put("x")).rejects.toMatchObject({ reason: "leaseNotFound" });
  await expect(put("y")).rejects.toThrow("used for another request");
  await expect(direct.kv.put("refused", "x", keyed("k".repeat(256)))).rejects.toThrow("1 to 255 printable");
  expect(await versionOf(direct, "refused")).toBe(0);
});

test("a response that is too large to keep leaves the outcome unknown, and the write is not applied again", async () => {
  await direct.kv.put("large", "x".repeat(300_000));
  // At another member the repeat may arrive before the first attempt is applied, and then gets its whole response.
  const put = () => cluster.members[0]!.client.kv.put("large", "small", { prevKv: true, ...keyed("large") });
  expect((await put()).prevKv?.value).toHaveLength(300_000);
  await expect(put()).rejects.toMatchObject({ code: 6, outcome: "unknown" });
  expect(await versionOf(direct, "large")).toBe(2);
});

test("the largest request that fits without a key fits with one", async () => {
  const plain = clientOf(cluster.endpoints[0]!, { retryWrites: false });
  let size = 1.5 * 2 ** 20;
  while (
    await plain.kv.put("fits", new Uint8Array(size)).then(
      () => false,
      () => true,
    )
  )
    size -= 4;
  await expect(direct.kv.put("fits", new Uint8Array(size))).resolves.toBeDefined();
});

test("the HTTP header is the same key", async () => {
  const { header } = await direct.kv.put("http", "x", keyed("http"));
  const body = JSON.stringify({ key: btoa("http"), value: btoa("x") });
  const response = await fetch(`http://${cluster.endpoints[1]}/v3/kv/put`, {
    method: "POST",
    headers: { "Idempotency-Key": "http" },
    body,
  });
  expect(await response.json()).toMatchObject({ header: { revision: String(header.revision) } });
});

test.each([1, 20_000])(
  "the order of JSON fields does not make another request, with values of %i bytes",
  async (size) => {
    const [key, value] = [btoa(`order ${size}`), btoa("x".repeat(size))];
    const reversed = (_name: string, item: unknown) =>
      item?.constructor === Object ? Object.fromEntries(Object.entries(item).reverse()) : item;
    const success = [{ request_put: { key, value } }, { request_range: { key, count_only: true } }];
    const requests = {
      "kv/put": { key, value },
      "kv/txn": { compare: [{ target: "VERSION", key, version: 1 }], success },
      "kv/deleterange": { key, prev_kv: true },
      "lease/grant": { TTL: 600, ID: size },
    };
    const post = async (path: string, body: string) => {
      const headers = { "Idempotency-Key": `${path} ${size}` };
      const response = await fetch(`http://${cluster.endpoints[0]}/v3/${path}`, { method: "POST", headers, body });
      return [response.status, await response.text()];
    };
    for (const [path, request] of Object.entries(requests)) {
      const [, first] = await post(path, JSON.stringify(request, reversed));
      expect(await post(path, JSON.stringify(request))).toEqual([200, first]);
    }
    const other = JSON.stringify({ ...requests["kv/txn"], success: success.toReversed() });
    expect(await post("kv/txn", other)).toEqual([400, expect.stringContaining("another request")]);
  },
);

test("the name of the metadata may be spelt as the HTTP header is", async () => {
  const put = () => direct.kv.put("spelling", "x", { metadata: [["Idempotency-Key", "spelling"]] });
  expect((await put()).header.revision).toBe((await put()).header.revision);
});

test("the lease of a put with a ttl does not use up the put's key", async () => {
  const put = () => new Etcd(direct).keyspace("").put("expiring", "x", { ttl: 600, ...keyed("expiring") });
  await put();
  await expect(put()).rejects.toThrow("used for another request");
  expect(await versionOf(direct, "expiring")).toBe(1);
});

test("a restarted member gets the response from the leader", async () => {
  const follower = await cluster.follower();
  const first = await follower.client.kv.put("restart", "x", keyed("restart"));
  await follower.process.stop();
  await follower.process.boot();
  const again = await clientOf(follower.process.endpoint).kv.put("restart", "x", keyed("restart"));
  expect(again.header.revision).toBe(first.header.revision);
});

test.each(["directly", "through the gRPC proxy"])("update counts once when its response is lost, %s", async (way) => {
  let endpoint = cluster.endpoints[0]!;
  if (way !== "directly") {
    endpoint = `127.0.0.1:${await freePort()}`;
    const flags = [`--listen-addr=${endpoint}`, `--endpoints=${cluster.endpoints}`];
    const proxy = await ProgramBeside.start(["grpc-proxy", "start", ...flags], "started gRPC proxy");
    onTestFinished(() => proxy.close());
  }
  const path = await lossyPathTo(endpoint);
  const counters = new Etcd(clientOf(path.endpoint)).keyspace("counters/", json<number>());
  await counters.put(way, 0);
  let lost: Promise<unknown> | undefined;
  const updated = counters.update(way, (count = 0) => {
    // The read has had its response by now.
    lost ??= path.lose(
      async () => {},
      async () => (await versionOf(direct, `counters/${way}`)) === 2,
    );
    return count + 1;
  });
  expect((await updated).value).toBe(1);
  await lost;
  expect(await versionOf(direct, `counters/${way}`)).toBe(2);
});

test("with retryWrites off, the outcome of such a write is unknown", async () => {
  const path = await lossyPathTo(cluster.endpoints[0]!);
  const client = clientOf(path.endpoint, { retryWrites: false });
  await client.kv.put("off", "1");
  const isApplied = async () => (await versionOf(direct, "off")) === 2;
  expect(await path.lose(() => client.kv.put("off", "2"), isApplied)).toMatchObject({ outcome: "unknown" });
});

test("etcdctl repeats a write whose response is lost", async () => {
  await direct.kv.put("ctl", "the value before");
  let losses = 0;
  const [host = "", port] = cluster.endpoints[0]!.split(":");
  const relay = createServer((client) => {
    const member = connect({ host, port: Number(port) }).on("error", () => client.destroy());
    client
      .on("error", () => {})
      .on("close", () => member.destroy())
      .pipe(member);
    member.on("data", (bytes: Buffer) => {
      if (bytes.includes("the value before") && losses++ === 0) client.destroy();
      else client.write(bytes);
    });
  });
  const endpoint = `127.0.0.1:${await freePort()}`;
  relay.listen(Number(endpoint.split(":")[1]), "127.0.0.1");
  onTestFinished(() => void relay.close());
  const [node = "", ...tool] = ourTool("etcdctl");
  const flags = [`--endpoints=${endpoint}`, "--command-timeout=60s", "--dial-timeout=60s"];
  const { stdout } = await promisify(execFile)(node, [...tool, ...flags, "put", "--prev-kv", "ctl", "after"]);
  expect([stdout, losses]).toEqual(["OK\nctl\nthe value before\n", 2]);
  expect(await versionOf(direct, "ctl")).toBe(2);
});

test("a write that a frozen member holds is completed by another, and not applied again when the first wakes", async () => {
  const frozen = await cluster.follower();
  const client = cluster.connect();
  onTestFinished(() => client.close());
  for (let count = 0; count < 30; count++) await client.kv.put("warm", "x");
  process.kill(frozen.process.pid, "SIGSTOP");
  try {
    await Promise.all([0, 1, 2].map((n) => client.kv.put("frozen", `${n}`, { timeoutMs: 60_000 })));
  } finally {
    process.kill(frozen.process.pid, "SIGCONT");
  }
  await frozen.client.kv.put("after", "x");
  expect(await versionOf(direct, "frozen")).toBe(3);
});

test("keys belong to their user", async () => {
  await direct.kv.put("mine", "secret");
  const put = (client: EtcdClient) => client.kv.put("mine", "x", { prevKv: true, ...keyed("mine") });
  await put(direct);
  for (const name of ["root", "other"]) {
    await direct.auth.userAdd(name, name);
    await direct.auth.userGrantRole(name, "root");
  }
  await direct.auth.enable();
  for (const { client } of cluster.members) {
    // A repeat is served locally, like a serializable read. This read ends when the member has turned authentication on.
    await expect(client.kv.get("mine")).rejects.toMatchObject({ reason: "userEmpty" });
    await expect(put(client)).rejects.toMatchObject({ reason: "userEmpty" });
  }
  const [root, other] = ["root", "other"].map((name) =>
    clientOf(cluster.endpoints[0]!, { credentials: { username: name, password: name } }),
  );
  for (const client of [root!, other!, root!, other!]) expect(toText((await put(client)).prevKv!.value)).toBe("x");
  expect(await versionOf(root!, "mine")).toBe(4);
});

test("a response is repeated only to a user who may read what the first sender could", async () => {
  const as = (username: string) => clientOf(cluster.endpoints[1]!, { credentials: { username, password: username } });
  const { auth, kv } = as("root");
  await auth.roleAdd("reader");
  await auth.roleGrantPermission("reader", { type: "READWRITE", key: "theirs" });
  await auth.userAdd("ada", "ada");
  await auth.userGrantRole("ada", "reader");
  await kv.put("theirs", "secret");
  const put = () => as("ada").kv.put("theirs", "x", { prevKv: true, ...keyed("theirs") });
  await put();
  await auth.userAdd("unrelated", "unrelated");
  expect(toText((await put()).prevKv!.value)).toBe("secret");
  await auth.userRevokeRole("ada", "reader");
  await expect(put()).rejects.toMatchObject({ code: 6, outcome: "unknown" });
  await auth.userDelete("ada");
  await auth.userAdd("ada", "ada");
  await expect(put()).rejects.toMatchObject({ code: 6, outcome: "unknown" });
  expect((await kv.get("theirs")).kvs[0]?.version).toBe(2);
});

test("a caller without a token cannot tell whether a request is the one that was recorded", async () => {
  await expect(direct.kv.put("mine", "a guess", keyed("mine"))).rejects.toMatchObject({ reason: "userEmpty" });
});

test("a write without a token that follows the end of authentication closely is applied once", async () => {
  const client = clientOf(cluster.endpoints[0]!, { retryWrites: false });
  const { token } = await client.auth.authenticate("root", "root");
  const put = () => client.kv.put("anonymous", "x", keyed("anonymous"));
  // The member takes the put while authentication is on, and applies it when it is off.
  const [, first] = await Promise.all([client.auth.disable({ metadata: [["token", token]] }), put()]);
  expect((await put()).header.revision).toBe(first.header.revision);
});

test("a write that fails because the database is full is not stored", async () => {
  const small = await Cluster.start({ kinds: ["ours"], flags: ["--quota-backend-bytes=4000000"] });
  onTestFinished(() => small.close());
  const client = clientOf(small.endpoints[0]!);
  const refused = [];
  // With several writers, one passes the quota when it arrives and exceeds it when it is applied.
  const fill = async (writer: number) => {
    for (let count = 0, isFull = false; !isFull; count++) {
      const key = `full/${writer}/${count}`;
      await client.kv.put(key, new Uint8Array(50_000)).catch((error) => {
        expect(error.reason).toBe("noSpace");
        refused.push(key);
        isFull = true;
      });
    }
  };
  await Promise.all(Array.from({ length: 16 }, (_, writer) => fill(writer)));
  for (const key of refused) expect(await versionOf(client, key)).toBe(0);
});
