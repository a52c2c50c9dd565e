/** What a client must not suffer from, whichever etcd it talks to. */

import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import {
  connect,
  Election,
  Etcd,
  EtcdClient,
  type EtcdClientOptions,
  json,
  type Loop,
  Mutex,
  Session,
  toText,
} from "@etcd-ts/client";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { Authority } from "../../../harness/certificates/authority.js";
import { type Server, subject } from "../../../harness/contract/client-servers.js";
import { CuttableProxy } from "../../../harness/network/proxy.js";
import { freePort } from "../../../harness/ports.js";
import { repository } from "../../../harness/repository.js";

const run = promisify(execFile);

describe(`the client with ${subject.name}`, () => {
  const closers: (() => void | Promise<void>)[] = [];
  let server: Server;
  let client: EtcdClient;

  beforeAll(async () => {
    server = await subject.start();
    client = new EtcdClient({ endpoints: [server.endpoint], timeoutMs: 20_000 });
  });
  afterAll(async () => {
    client?.close();
    await server?.close();
  });
  afterEach(async () => {
    for (const close of closers.splice(0).reverse()) await close();
  });

  function open(endpoint: string, options: Partial<EtcdClientOptions> = {}): EtcdClient {
    const opened = new EtcdClient({ endpoints: [endpoint], ...options });
    closers.push(() => opened.close());
    return opened;
  }

  async function throughProxy(): Promise<{ proxy: CuttableProxy; client: EtcdClient }> {
    const proxy = await CuttableProxy.start({ host: "127.0.0.1", port: Number(new URL(server.endpoint).port) });
    closers.push(() => proxy.close());
    return { proxy, client: open(`127.0.0.1:${proxy.port}`) };
  }

  it("keeps one connection, however many calls follow each other", async () => {
    const { proxy, client } = await throughProxy();
    const watcher = client.watch("calls/", { prefix: true });
    await watcher.created;
    const events = watcher.events();
    // A Go server's pings for the path's bandwidth used to end the connection after 1 080.
    for (let i = 0; i < 1500; i++) {
      await client.kv.get("calls/", { serializable: true });
      if (i % 10 > 0) continue;
      await client.kv.put("calls/k", String(i));
      expect(toText((await events.next()).value?.kv?.value)).toBe(String(i));
    }
    expect(proxy.accepted).toBe(1);
  });

  it("waits for a lock, and for an election, no longer than it was told, nor after its session is lost", async () => {
    const [holder, waiter] = await Promise.all([Session.create(client), Session.create(client, { ttl: 2 })]);
    await new Mutex(holder, "faults/lock").lock();
    await new Election(holder, "faults/election").campaign("a");
    const mutex = new Mutex(waiter, "faults/lock");
    const election = new Election(waiter, "faults/election");
    await expect(mutex.lock({ timeoutMs: 100 })).rejects.toMatchObject({ code: 4 });
    await expect(election.campaign("b", { timeoutMs: 100 })).rejects.toMatchObject({ code: 4 });
    const waits = [mutex.lock(), election.campaign("b")].map((wait) =>
      expect(wait).rejects.toMatchObject({ reason: "sessionExpired" }),
    );
    for (const queue of ["faults/lock/", "faults/election/"]) {
      while ((await client.kv.get(queue, { prefix: true })).kvs.length < 2);
    }
    await client.lease.revoke(waiter.leaseId);
    await Promise.all(waits);
    await holder.close();
  });

  it("knows that it has lost a lock before others have it, however it was cut off", async () => {
    const { proxy, client: cut } = await throughProxy();
    const lock = await new Etcd(cut).lock("faults/cut", { ttl: 2 });
    const next = new Etcd(client).lock("faults/cut");
    await proxy.close();
    const held = await next;
    expect(lock.signal.aborted).toBe(true);
    expect(held.revision).toBeGreaterThan(lock.revision);
    await held.release();
  });

  it("counts the time of a lease from when it asked for it, however late the answer is", async () => {
    const { proxy, client: slow } = await throughProxy();
    // The first write on a connection waits for a response of its own.
    await slow.kv.delete("faults/none");
    const [half, whole] = ["faults/half", "faults/whole"].map((key) => client.watch(key, { filter: "noPut" }));
    await Promise.all([half?.created, whole?.created]);
    proxy.hold();
    const granted = slow.lease.grant(4, { id: 4n });
    while ((await client.lease.timeToLive(4n)).ttl < 0);
    const { id } = await client.lease.grant(2);
    await client.kv.put("faults/whole", "x", { lease: 4n });
    await client.kv.put("faults/half", "x", { lease: id });
    await half?.next();
    proxy.release();
    await granted;
    await proxy.close();
    const { lost } = slow.lease.keepAlive(4n);
    await whole?.next();
    expect(lost.aborted).toBe(true);
    await Promise.all([half?.return(), whole?.return()]);
  });

  it("ends what is aborted with the reason it was aborted for", async () => {
    const controller = new AbortController();
    const { signal } = controller;
    const etcd = new Etcd(client);
    const held = await etcd.lock("faults/reason");
    const waits = [
      etcd.lock("faults/reason", { signal }),
      etcd.campaign("faults/reason", "x", { signal }),
      client.watch("faults/none", { signal }).next(),
      etcd.keyspace("faults/none").watch({ signal }).next(),
    ].map((wait) => expect(wait).rejects.toBe("enough"));
    while ((await client.kv.get("faults/reason/", { prefix: true })).kvs.length < 3);
    controller.abort("enough");
    await Promise.all(waits);
    const calls = new AbortController();
    const underWay: Promise<unknown>[] = [
      client.kv.put("faults/none", "x", { signal: calls.signal }),
      client.lease.keepAliveOnce(1n, { signal: calls.signal }),
      client.maintenance.snapshot({ signal: calls.signal }).next(),
    ];
    const ends = underWay.map((call) => expect(call).rejects.toBe("now"));
    calls.abort("now");
    await Promise.all(ends);
    await held.release();
    while ((await client.kv.get("faults/reason/", { prefix: true })).kvs.length > 0);
  });

  it("holds a bounded part of what nobody reads, and loses nothing", async () => {
    const watcher = client.watch("large/", { prefix: true });
    await watcher.created;
    const value = new Uint8Array(1024 * 1024);
    const count = 40;
    for (let i = 0; i < count; i++) await client.kv.put(`large/${i}`, value);
    expect(watcher.waiting).toBeLessThan(20);
    let seen = 0;
    for await (const { kv } of watcher.events()) {
      expect(toText(kv?.key ?? value)).toBe(`large/${seen++}`);
      if (seen === count) break;
    }
    await client.kv.delete("large/", { prefix: true });
  });

  it("does not take a watch for one that missed something because it saw nothing for long", async () => {
    const { proxy, client: cut } = await throughProxy();
    const watcher = cut.watch("idle");
    const { revision } = await watcher.created;
    const { header: before } = await client.kv.put("elsewhere", "w");
    await client.kv.compact(before.revision);
    // One that has missed something does not keep the others on its stream from hearing how far they are.
    await expect(cut.watch("missed", { startRevision: 1 }).next()).rejects.toMatchObject({ reason: "compacted" });
    const { header } = await client.kv.put("elsewhere", "x");
    // It asks by itself, now and then.
    while (watcher.nextRevision <= header.revision) await setTimeout(100);
    await client.kv.compact(header.revision);
    expect(header.revision).toBeGreaterThan(revision);
    proxy.cut();
    await client.kv.put("idle", "at last");
    const { value } = await watcher.events().next();
    expect(toText(value?.kv?.value)).toBe("at last");
  });

  it("reports each change of its connection's status", async () => {
    const { proxy, client } = await throughProxy();
    const seen: string[] = [client.status];
    const etcd = new Etcd(client).on("status", (status, detail) =>
      seen.push(`${status} ${detail.split(": ")[0]}`.trim()),
    );
    await client.kv.get("a");
    proxy.cut();
    await client.kv.get("a");
    await etcd[Symbol.asyncDispose]();
    expect(seen).toEqual(["idle", "connected", `disconnected 127.0.0.1:${proxy.port}`, "connected", "closed"]);
  });

  it("does not suspect TLS when a working connection is lost", async () => {
    const { proxy, client } = await throughProxy();
    await client.kv.get("a");
    const detail = new Promise((resolve) => client.on("status", (_status, why) => resolve(why)));
    proxy.cut();
    expect(await detail).toMatch(/(closed the connection|ECONNRESET)$/);
  });

  it("takes Infinity for no limit", async () => {
    const never = Number.POSITIVE_INFINITY;
    const patient = open(server.endpoint, { timeoutMs: never, dialTimeoutMs: never, keepaliveTimeMs: never });
    const { id } = await patient.lease.grant(60);
    expect((await patient.lease.keepAliveOnce(id)).ttl).toBeGreaterThan(0);
    await client.kv.put("faults/patient", "v", { timeoutMs: never });
    expect(await patient.kv.getText("faults/patient")).toBe("v");
  });

  it("keeps a byte order mark in keys and text, and accepts one before JSON", async () => {
    const etcd = new Etcd(client);
    await etcd.keyspace("\ufeffmark/").put("key", "\ufeff[1]");
    expect(await etcd.keyspace("\ufeffmark/").get("key")).toMatchObject({ key: "key", value: "\ufeff[1]" });
    expect((await etcd.keyspace("\ufeffmark/", json()).get("key"))?.value).toEqual([1]);
  });

  it("lets go of loops that wait", async () => {
    const etcd = connect(server.endpoint);
    closers.push(() => etcd.close());
    const election = new Election({ client, leaseId: 0n }, "faults/nobody");
    const loops: Loop<unknown>[] = [
      client.watch("quiet").events(),
      election.observe(),
      etcd.keyspace("quiet/").watch(),
      etcd.keyspace("quiet/").follow(),
    ];
    for (const loop of loops) {
      const next = loop.next().then(() => loop.next());
      await client.kv.get("quiet");
      await loop.return();
      expect((await next).done).toBe(true);
    }
  });

  it("names at once what is wrong with a connection", async () => {
    const directory = mkdtempSync(join(tmpdir(), "etcd-ts-tls-"));
    closers.push(() => rmSync(directory, { recursive: true }));
    const authority = new Authority(directory, "authority");
    const { certificate, key } = authority.sign("server");
    const url = `https://127.0.0.1:${await freePort()}`;
    const urls = { "listen-client-urls": url, "advertise-client-urls": url };
    const secure = await subject.start({ ...urls, "cert-file": certificate, "key-file": key });
    closers.push(() => secure.close());
    const tls = { ca: readFileSync(authority.certificate) };
    await open(url, { tls, waitForReady: true }).kv.get("a");
    const strictUrl = `https://127.0.0.1:${await freePort()}`;
    const strict = await subject.start({
      ...{ "listen-client-urls": strictUrl, "advertise-client-urls": strictUrl },
      ...{ "cert-file": certificate, "key-file": key, "trusted-ca-file": authority.certificate },
      "client-cert-auth": "true",
    });
    closers.push(() => strict.close());
    const known = { ...tls, cert: readFileSync(certificate), key: readFileSync(key) };
    await open(strictUrl, { tls: known, waitForReady: true }).kv.get("a");
    const refused = `127.0.0.1:${await freePort()}`;
    const cases: [endpoint: string, why: RegExp, options?: Partial<EtcdClientOptions>][] = [
      [refused, /ECONNREFUSED/, { waitForReady: false }],
      [url, /certificate is .*elsewhere/, { tls: { ...tls, serverName: "elsewhere" } }],
      [strictUrl, /tls\.cert and tls\.key/, { tls }],
      [url, /certificate.*tls\.ca/],
      [url.replace("https", "http"), /want TLS/],
      [server.endpoint.replace("http", "https"), /server speak TLS/],
    ];
    for (const [endpoint, why, options] of cases) {
      // Long before the call's own time is over, and as often as somebody asks.
      const wrong = open(endpoint, { ...options, timeoutMs: 3_600_000 });
      await expect(wrong.kv.put("a", "b")).rejects.toMatchObject({
        message: expect.stringMatching(why),
        outcome: "notDone",
      });
      await expect(wrong.watch("a").next()).rejects.toThrow(why);
    }
  });

  it("keeps no process alive that has forgotten it", async () => {
    const program = `
      import { connect, EtcdClient } from "@etcd-ts/client";
      const client = new EtcdClient({ endpoints: [process.argv[1]] });
      await client.kv.put("forgotten", "x");
      const watcher = client.watch("forgotten");
      await watcher.created;
      const etcd = connect(process.argv[1]);
      for await (const state of etcd.keyspace("forg").follow()) {
        console.log(state.get("otten"));
        break;
      }
      const lock = await etcd.lock("forgotten");
      await lock.release();
    `;
    const args = ["--input-type=module", "--eval", program, server.endpoint];
    const { stdout } = await run(process.execPath, args, { cwd: repository, timeout: 120_000 });
    expect(stdout).toBe("x\n");
  });
});
