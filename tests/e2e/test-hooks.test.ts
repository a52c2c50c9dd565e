/** The failures that a test can cause with `etcdForTests`. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "@etcd-ts/client";
import { etcdForTests } from "@etcd-ts/server";
import * as hooks from "vitest";
import { afterAll, describe, expect, test } from "vitest";

const ttl = 600;
const directory = mkdtempSync(join(tmpdir(), "etcd-ts-hooks-"));
afterAll(() => rmSync(directory, { recursive: true }));

describe.each([{}, { dataDir: join(directory, "data") }])("a test server with %j", (options) => {
  const server = etcdForTests(hooks, options);

  test("responds to no client while it is paused, and then to what has waited", async () => {
    const keys = server.client.keyspace("k/");
    await keys.put("a", "1");
    server.pause();
    await using other = connect(server.endpoints, { waitForReady: true });
    const waiting = other.keyspace("k/").get("a", { timeoutMs: Number.POSITIVE_INFINITY });
    await expect(keys.get("a", { timeoutMs: 50 })).rejects.toMatchObject({ code: 4 });
    server.resume();
    expect((await waiting).value).toBe("1");
  });

  test("a release ends at its timeout, and the pause with its test", async () => {
    const { client } = server;
    const held = [client.lock("l", { ttl }), client.campaign("e", "v", { ttl }), client.lease({ ttl })];
    const all = await Promise.all([...held, client.announce("a", "v", { ttl })]);
    server.pause();
    await expect(Promise.all(all.map((each) => each.release({ timeoutMs: 10 })))).resolves.toHaveLength(4);
  });

  test("a restart breaks connections, and keeps keys, locks and leases", async () => {
    const { client } = server;
    await using lock = await client.lock("l", { ttl });
    await using lease = await client.lease({ ttl });
    await client.keyspace("k/").put("a", "1", { lease });
    let interruptions = 0;
    const watcher = client.client.watch("k/b", { onInterrupted: () => interruptions++ });
    await watcher.created;
    server.pause();
    await server.restart();
    await client.keyspace("k/").put("b", "2", { ...lock, timeoutMs: Number.POSITIVE_INFINITY });
    expect((await watcher.next()).value.events).toHaveLength(1);
    await watcher.return();
    expect([interruptions > 0, lease.isHeld(), await client.keyspace("k/").count()]).toEqual([true, true, 2]);
  });

  test("expire ends a lock, a lease or a key at once", async () => {
    await using other = connect(server.endpoints, { namespace: "app/" });
    const [lock, lease] = [await other.lock("l", { ttl }), await other.lease({ ttl })];
    const keys = server.client.keyspace("k/");
    await keys.put("a", "1", { ttl });
    for (const target of [lock, lease, "k/a", await keys.put("b", "1", { ttl })]) await server.expire(target);
    expect([lock.signal.aborted, lease.signal.aborted, await server.client.keyspace("").count()]).toEqual([
      true,
      true,
      0,
    ]);
    await expect(server.expire("k/a")).rejects.toThrow('no lease for the key "k/a"');
  });

  test("expire makes a job run again, and an announcement come back", async () => {
    const queue = server.client.queue("q");
    await queue.enqueue("a");
    const attempts = [];
    queue.work((job) => attempts.push(job.attempt) === 1 && server.expire(job), { ttl });
    await expect.poll(() => attempts).toEqual([1, 2]);
    const here = await server.client.announce("here", "v", { ttl });
    const { lease } = await server.client.keyspace("").get("here");
    await server.expire(here);
    await expect.poll(async () => (await server.client.keyspace("").get("here"))?.lease ?? lease).not.toBe(lease);
  });

  test("expire takes a worker before and after it has a lease", async () => {
    const queue = server.client.queue("q");
    await queue.enqueue("a");
    const jobs = [];
    const worker = queue.work((job) => new Promise(() => jobs.push(job)), { ttl });
    await server.expire(worker);
    await expect.poll(() => jobs.length).toBe(1);
    await server.expire(worker);
    expect(jobs[0].isHeld()).toBe(false);
  });

  test("the worker of the test before has ended", async () => {
    expect((await server.client.client.lease.list()).leases).toEqual([]);
  });
});
