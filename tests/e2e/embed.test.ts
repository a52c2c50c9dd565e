/** A member inside of a program. */

import { execFile } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { connect, EtcdClient } from "@etcd-ts/client";
import { GrpcServer } from "@etcd-ts/grpc";
import { type EmbeddedEtcd, etcdForTests, startEtcd } from "@etcd-ts/server";
import * as hooks from "vitest";
import { afterEach, describe, expect, test, vi } from "vitest";
import { freePorts } from "../../harness/ports.js";
import { repository } from "../../harness/repository.js";

const anyPort = "http://127.0.0.1:0";
const closers: (() => void | Promise<void>)[] = [];

afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

async function start(options: Parameters<typeof startEtcd>[0]): Promise<EmbeddedEtcd> {
  const etcd = await startEtcd(options);
  closers.push(() => etcd.close());
  return etcd;
}

test("a port of 0 is advertised as the one that the system chose", async () => {
  const urls = `${anyPort},http://localhost:0`;
  const etcd = await start({ memory: true, "listen-client-urls": urls, "advertise-client-urls": urls });
  const [first = "", second = ""] = etcd.clientUrls;
  expect(first).toMatch(/^http:\/\/127\.0\.0\.1:[1-9]\d+$/);
  expect(second).toMatch(/^http:\/\/localhost:[1-9]\d+$/);
  expect(second.split(":")[2]).not.toBe(first.split(":")[2]);
  for (const endpoint of etcd.clientUrls) {
    const client = new EtcdClient({ endpoints: [endpoint] });
    await client.kv.put("color", endpoint);
    expect(await client.kv.getText("color")).toBe(endpoint);
    const { members } = await client.cluster.memberList();
    expect(members.map(({ clientUrls }) => clientUrls)).toEqual([etcd.clientUrls]);
    client.close();
  }
});

test("several members run in one process, each with a client that is ready", async () => {
  const all = await Promise.all([1, 2, 3].map(() => start({ memory: true })));
  for (const [i, { client }] of all.entries()) await client.keyspace("a/").put("b", String(i));
  const values = await Promise.all(all.map(({ client }) => client.keyspace("a/").get("b")));
  expect(values.map((entry) => entry?.value)).toEqual(["0", "1", "2"]);
});

test("a member closes its connections gradually only if another voter can take the clients", async () => {
  const closeGradually = vi.spyOn(GrpcServer.prototype, "closeGradually");
  closers.push(() => closeGradually.mockRestore());
  await (await start({ memory: true })).close();
  expect(closeGradually).not.toHaveBeenCalled();

  const directory = mkdtempSync(join(tmpdir(), "etcd-ts-embed-"));
  closers.push(() => rmSync(directory, { recursive: true }));
  const urls = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const startVoter = (url: string, i: number) =>
    start({
      name: `m${i}`,
      dataDir: join(directory, `m${i}`),
      "listen-peer-urls": url,
      "initial-advertise-peer-urls": url,
      "initial-cluster": `m0=${urls[0]},m1=${urls[1]}`,
    });
  const [first] = await Promise.all(urls.map(startVoter));
  await first?.close();
  expect(closeGradually).toHaveBeenCalledOnce();
});

test("a directory's data are there again at the next start, at whatever port", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "etcd-ts-embed-"));
  closers.push(() => rmSync(dataDir, { recursive: true }));
  {
    await using etcd = await startEtcd({ dataDir });
    await etcd.client.keyspace("a/").put("b", "c");
  }
  const etcd = await start({ dataDir });
  expect((await etcd.client.keyspace("a/").get("b"))?.value).toBe("c");
});

test("a member that is closed twice at once stops once", async () => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-ts-embed-"));
  closers.push(() => rmSync(directory, { recursive: true }));
  const log = join(directory, "log");
  const etcd = await startEtcd({ dataDir: join(directory, "data"), "log-level": "info", "log-outputs": log });
  await Promise.all([etcd.close(), etcd.close()]);
  await expect.poll(() => readFileSync(log, "utf8")).toContain("closed etcd server");
  expect(readFileSync(log, "utf8").match(/closing etcd server|failed to write/g)).toEqual(["closing etcd server"]);
});

test("reset deletes everything, also where only root may", async () => {
  const etcd = await start({ memory: true, "bcrypt-cost": 4 });
  const { auth, lease, kv } = etcd.client.client;
  const { id } = await lease.grant(60);
  await kv.put("leased", "x", { lease: id });
  await auth.roleAdd("reader");
  await auth.userAdd("root", "secret");
  await auth.userGrantRole("root", "root");
  await auth.enable();
  await expect(kv.get("leased")).rejects.toMatchObject({ reason: "userEmpty" });
  await etcd.reset();
  const ranges = await kv.get("", { prefix: true });
  const [{ users }, { roles }, { leases }] = await Promise.all([auth.userList(), auth.roleList(), lease.list()]);
  expect([ranges.count, users, roles, leases]).toEqual([0, [], [], []]);
});

test("two resets at once both succeed, although only one can revoke a lease", async () => {
  const etcd = await start({ memory: true });
  const { lease } = etcd.client.client;
  await lease.grant(60);
  await Promise.all([etcd.reset(), etcd.reset()]);
  expect((await lease.list()).leases).toEqual([]);
});

describe("a suite with etcd", () => {
  const etcd = etcdForTests(hooks);

  test.each([1, 2])("begins each test with an empty one", async () => {
    const colors = connect(etcd.endpoints).keyspace("colors/");
    expect(await colors.put("sky", "blue", { ifRevision: 0 })).toBeDefined();
  });

  test.each([1, 2])("forgets the idempotency keys of earlier tests", async () => {
    const { kv } = etcd.client.client;
    await kv.put("order", "tea", { metadata: [["idempotency-key", "order-1"]] });
    expect(await kv.getText("order")).toBe("tea");
  });

  test.each([1, 2])("ends what a test leaves running, and forgets its history", async () => {
    const hosts = etcd.client.keyspace("hosts/");
    expect(await hosts.history("a").next()).toEqual({ done: true, value: undefined });
    for (const end of ends) expect(await end).toMatchObject({ cause: { message: "the client is closed" } });
    await etcd.client.announce("hosts/a", "here", { ttl: 600 });
    await new Promise((elected) => ends.push(etcd.client.lead("e", "me", elected).catch((error) => error)));
  });
  const ends: Promise<unknown>[] = [];

  test("takes many announcements without a warning of a leak", async () => {
    const warn = hooks.vi.spyOn(process, "emitWarning");
    hooks.onTestFinished(() => warn.mockRestore());
    await Promise.all(Array.from({ length: 20 }, (_, i) => etcd.client.announce(`hosts/${i}`, "", { ttl: 600 })));
    expect(warn).not.toHaveBeenCalled();
  });
});

describe("a suite with etcd and flags", () => {
  const etcd = etcdForTests(hooks, { "max-txn-ops": 1000 });

  test("has the flags and is still in memory", async () => {
    const keys = etcd.client.keyspace("keys/");
    const then = Array.from({ length: 1000 }, (_, i) => keys.op.put(String(i), ""));
    expect(await etcd.client.commit({ then })).toBe(true);
    expect(existsSync("default.etcd")).toBe(false);
  });
});

test.each(["memory", "disk"])("a member in %s starts, serves and closes under fake timers", async (where) => {
  const dataDir = mkdtempSync(join(repository, "build", "fake-timers-"));
  closers.push(() => rmSync(dataDir, { recursive: true }));
  hooks.vi.useFakeTimers();
  hooks.onTestFinished(() => void hooks.vi.useRealTimers());
  await using etcd = await startEtcd(where === "memory" ? { memory: true } : { dataDir });
  const keys = etcd.client.keyspace("keys/");
  const changes = keys.watch({ fromRevision: 1 });
  await using _held = await etcd.client.lock("lock", { ttl: 600 });
  await keys.put("a", "1", { ttl: 1 });
  hooks.vi.advanceTimersByTime(3_600_000);
  expect([(await changes.next()).value?.type, (await changes.next()).value?.type]).toEqual(["put", "delete"]);
});

test("the same three lines work with node:test", async () => {
  const directory = mkdtempSync(join(repository, "build", "node-test-"));
  closers.push(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "some.test.js");
  writeFileSync(
    file,
    `import { equal } from "node:assert";
     import * as hooks from "node:test";
     import { etcdForTests } from "@etcd-ts/server";
     const etcd = etcdForTests(hooks);
     hooks.test("one", async (t) => {
       t.mock.timers.enable();
       await etcd.client.keyspace("a/").put("b", "c");
     });
     hooks.test("parent", async (t) => {
       await etcd.client.announce("a/b", "parent", { ttl: 600 });
       const isKept = async () => equal((await etcd.client.keyspace("a/").get("b"))?.value, "parent");
       await t.test("child", (child) => child.test("grandchild", isKept));
       await t.test("second child", isKept);
       await isKept();
     });
     hooks.test("skips itself", async (t) => {
       await etcd.client.keyspace("a/").put("b", "c");
       t.skip();
     });
     hooks.test("two", async () => equal(await etcd.client.keyspace("a/").get("b"), undefined));`,
  );
  // The runner's own variables would make it report to a parent that is none.
  const { stdout } = await promisify(execFile)(process.execPath, ["--test", "--test-reporter=tap", file], {
    env: { ...process.env, NODE_OPTIONS: "" },
  });
  expect(stdout).toContain("# pass 6");
});

test("a start that fails right after opening the data releases them", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "etcd-embed-"));
  closers.push(() => rmSync(dataDir, { recursive: true }));
  const onOpened = () => {
    throw new Error("a bug");
  };
  await expect(startEtcd({ dataDir }, { onOpened })).rejects.toThrow("a bug");
  const { client } = (await start({ dataDir })).client;
  expect((await client.kv.put("key", "value")).header.revision).toBe(2);
});

test.each([
  [undefined, 'write startEtcd({ memory: true }) or startEtcd({ dataDir: "PATH" })'],
  ["data", "write startEtcd({ memory: true })"],
  [{ port: 2399 }, 'startEtcd has no option "port"; write clientUrl: "http://127.0.0.1:2399"'],
  [{ memory: true, logLevel: "info" }, 'startEtcd has no option "logLevel"; write "log-level"'],
  [{ inMemory: true }, 'no option "inMemory"; it takes memory, dataDir, clientUrl and'],
  [{ "snapshot-count": "many" }, 'invalid value "many" for flag -snapshot-count'],
])("says in one line what to write instead of %j", async (options, advice) => {
  const error = await startEtcd(options).catch((thrown) => thrown);
  expect(error.message).toContain(advice);
  expect(error.message).not.toContain("\n");
});

test.each(["Bun", "Deno"])("refuses a data directory on %s", async (runtime) => {
  const dataDir = mkdtempSync(join(tmpdir(), "etcd-runtime-"));
  process.versions[runtime.toLowerCase()] = "1";
  try {
    await expect(startEtcd({ dataDir })).rejects.toThrow(`a data directory needs Node: ${runtime} cannot lock it`);
  } finally {
    delete process.versions[runtime.toLowerCase()];
    rmSync(dataDir, { recursive: true });
  }
});
