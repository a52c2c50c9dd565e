/** What holders notice when a member goes on from an earlier state, which has their leases but not their keys. */

import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect, Mutex, Session } from "@etcd-ts/client";
import { startEtcd } from "@etcd-ts/server";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../harness/ports.js";

test("a mutex and a lease are lost, and an announcement has its latest value again", async () => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-ts-restore-"));
  const [dataDir, copy] = [join(directory, "data"), join(directory, "copy")];
  const clientUrl = `http://127.0.0.1:${await freePort()}`;
  let server = await startEtcd({ dataDir, clientUrl });
  onTestFinished(() => server.close().then(() => rmSync(directory, { recursive: true })));
  await using etcd = connect(clientUrl, { timeoutMs: 60_000 });
  const keys = etcd.keyspace("k/");
  const ttl = 45;
  const [session, lease, early] = [
    await Session.create(etcd.client, { ttl }),
    await etcd.lease({ ttl }),
    await etcd.lease({ ttl }),
  ];
  await keys.put("early", "v", early);
  const here = await etcd.announce("k/here", "up", { ttl });
  await server.close();
  cpSync(dataDir, copy, { recursive: true });
  server = await startEtcd({ dataDir, clientUrl });
  const mutex = new Mutex(session, "mutex");
  await mutex.lock();
  await keys.put("late", "v", lease);
  await here.set("draining");
  await server.close();
  server = await startEtcd({ dataDir: copy, clientUrl });
  // The revision overtakes the old one.
  for (let i = 0; i < 10; i++) await server.client.keyspace("other/").put("a", "b");

  await expect.poll(() => lease.signal.reason?.message).toContain("the cluster was restored");
  await expect.poll(async () => (await keys.get("here")).value).toBe("draining");
  expect([mutex.isHeld(), session.isAlive(), early.isHeld()]).toEqual([false, true, true]);
});

test("a job is lost, also if another worker claims it at the same revision", async () => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-ts-restore-"));
  const [dataDir, copy] = [join(directory, "data"), join(directory, "copy")];
  const clientUrl = `http://127.0.0.1:${await freePort()}`;
  let server = await startEtcd({ dataDir, clientUrl });
  onTestFinished(() => server.close().then(() => rmSync(directory, { recursive: true })));
  await using etcd = connect(clientUrl, { timeoutMs: 60_000 });
  const jobs = [];
  const work = (client) => client.queue("q").work((job) => new Promise(() => jobs.push(job)), { ttl: 600 });
  work(etcd);
  await expect.poll(async () => (await etcd.client.lease.list()).leases).toHaveLength(1);
  await server.close();
  cpSync(dataDir, copy, { recursive: true });
  server = await startEtcd({ dataDir, clientUrl });
  const enqueue = etcd.queue("q").op.enqueue("a");
  await etcd.commit({ then: [enqueue] });
  await expect.poll(() => jobs).toHaveLength(1);
  await server.close();
  // On another port, the same job is claimed before the first worker can notice anything.
  server = await startEtcd({ dataDir: copy });
  await server.client.commit({ then: [enqueue] });
  work(server.client);
  await expect.poll(() => jobs).toHaveLength(2);
  const holds = ({ fence }) => server.client.commit({ if: [fence] });
  expect([await holds(jobs[0]), await holds(jobs[1])]).toEqual([false, true]);
  await server.close();
  server = await startEtcd({ dataDir: copy, clientUrl });

  await expect.poll(() => jobs[0].signal.reason?.reason).toBe("ownershipLost");
  expect(jobs[0].isHeld()).toBe(false);
});
