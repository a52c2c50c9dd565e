/** `etcdctl put --ttl`. */

import { EtcdError } from "@etcd-ts/api";
import { EtcdClient, KvClient } from "@etcd-ts/client";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { type Server, subject } from "../../harness/contract/client-servers.js";
import { etcdctl } from "../../harness/programs/etcdctl.js";

let server: Server;
let client: EtcdClient;
beforeAll(async () => {
  server = await subject.start();
  client = new EtcdClient({ endpoints: [server.endpoint] });
});
afterEach(() => void vi.restoreAllMocks());
afterAll(async () => {
  client?.close();
  await server?.close();
});

const ctl = (line: string, input = "") => etcdctl(server.endpoint, line.split(" "), input);
const leases = async () => (await ctl("lease list")).out.split("\n")[0];
const ttlOf = async (key: string) =>
  (await client.lease.timeToLive((await client.kv.get(key)).kvs[0]!.lease)).grantedTtl;

test("the key gets a lease of that many seconds", async () => {
  expect(await ctl("put a 1 --ttl 600")).toEqual({ exit: 0, out: "OK\n", error: "" });
  expect(await ttlOf("a")).toBe(600);
  expect((await ctl("put a --ttl=0700 --prev-kv", "2")).out).toBe("OK\na\n1\n");
  expect(await ttlOf("a")).toBe(700);
  await ctl("put a --ttl=800 --ignore-value");
  expect([await client.kv.getText("a"), await ttlOf("a")]).toEqual(["2", 800]);
});

test.each(["--ttl=0", "--ttl=-1", "--ttl=600 --lease=1", "--ttl=600 --ignore-lease"])(
  "%s is refused",
  async (flags) => {
    expect(await ctl(`put refused 1 ${flags}`)).toMatchObject({ exit: 128, error: expect.stringContaining("--ttl") });
  },
);

test("a transaction refuses the flag instead of ignoring it", async () => {
  const lines = async function* () {
    yield* ["", "put b 1 --ttl=600", "", "", ""];
  };
  expect((await etcdctl(server.endpoint, ["txn"], "", { lines })).error).toContain("invalid txn request");
});

test("the lease is revoked after a refusal", async () => {
  const before = await leases();
  expect(await ctl("put missing --ignore-value --ttl=600")).toMatchObject({
    exit: 1,
    error: "Error: etcdserver: key not found\n",
  });
  expect(await leases()).toBe(before);
});

test("the key survives when only the response is lost", async () => {
  const { put } = KvClient.prototype;
  vi.spyOn(KvClient.prototype, "put").mockImplementationOnce(async function (this: KvClient, ...words) {
    await put.apply(this, words);
    throw new EtcdError({ code: 14, message: "etcdserver: request timed out" });
  });
  expect((await ctl("put lost 1 --ttl=600")).exit).toBe(1);
  expect(await ttlOf("lost")).toBe(600);
});
