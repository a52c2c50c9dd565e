/** `etcdctl make-mirror` with the flags for failover, between two clusters. */

import { connect, type Etcd, op } from "@etcd-ts/client";
import { nodeIo, run } from "@etcd-ts/ctl";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { type Server, subject } from "../../harness/contract/client-servers.js";
import { CuttableProxy } from "../../harness/network/proxy.js";

describe(`make-mirror with ${subject.name}`, () => {
  let servers: Server[] = [];
  let source: Etcd;
  let standby: Etcd;
  const resumable = ["--prefix=a/", "--dest-prefix=b/", "--checkpoint-key=b/~checkpoint"];

  beforeAll(async () => {
    servers = await Promise.all([subject.start(), subject.start()]);
    [source, standby] = servers.map(({ endpoint }) => connect(endpoint, { timeoutMs: 20_000 })) as [Etcd, Etcd];
  });
  afterAll(async () => {
    for (const etcd of [source, standby]) etcd?.close();
    await Promise.all(servers.map((server) => server.close()));
  });
  beforeEach(async () => {
    for (const etcd of [source, standby]) await etcd.client.kv.delete("", { prefix: true });
  });

  function mirror(flags: readonly string[], from = servers[0]!.endpoint, to = servers[1]!.endpoint) {
    const interruption = new AbortController();
    const errors: string[] = [];
    const io = {
      ...nodeIo(),
      interruption: () => interruption.signal,
      error: (text: string) => void errors.push(text),
    };
    const ended = run(["make-mirror", `--endpoints=${from}`, ...flags, to], io).then((exit) => ({
      exit,
      errors: errors.join(""),
    }));
    const stop = () => {
      interruption.abort();
      return ended;
    };
    onTestFinished(async () => void (await stop()));
    return { ended, stop };
  }

  /** Waits until the standby has exactly these keys under b/, besides the checkpoint. */
  async function mirrored(expected: Record<string, string>): Promise<void> {
    for await (const state of standby.keyspace("b/").follow()) {
      const keys = [...state].filter(([key]) => key !== "~checkpoint").sort();
      const isComplete = JSON.parse(state.get("~checkpoint") ?? "{}").revision !== 0;
      if (isComplete && JSON.stringify(keys) === JSON.stringify(Object.entries(expected).sort())) return;
    }
  }

  it("resumes where it stopped, without writing anything twice", async () => {
    const keys = source.keyspace("a/");
    await Promise.all([keys.put("kept", "1"), keys.put("deleted", "1")]);
    const first = mirror(resumable);
    await mirrored({ kept: "1", deleted: "1" });
    expect((await first.stop()).exit).toBe(0);
    await keys.delete("deleted");
    await source.commit({ then: ["x", "y", "z"].map((key) => keys.op.put(key, "2")) });
    mirror([...resumable, "--max-txn-ops=2"]);
    await mirrored({ kept: "1", x: "2", y: "2", z: "2" });
    expect((await standby.client.kv.get("b/kept")).kvs).toMatchObject([{ version: 1 }]);
  });

  it("goes on when its connections break", async () => {
    const proxies = await Promise.all(
      servers.map(({ endpoint }) => CuttableProxy.start({ host: "127.0.0.1", port: Number(new URL(endpoint).port) })),
    );
    onTestFinished(async () => void (await Promise.all(proxies.map((proxy) => proxy.close()))));
    const { stop } = mirror(resumable, ...proxies.map(({ port }) => `127.0.0.1:${port}`));
    for (const value of ["1", "2", "3"]) {
      await source.keyspace("a/").put("key", value);
      if (value === "2") for (const proxy of proxies) proxy.cut();
      await mirrored({ key: value });
    }
    await stop();
  });

  it("after a compaction refuses to resume, unless it may prune what was deleted meanwhile", async () => {
    const keys = source.keyspace("a/");
    await Promise.all([keys.put("kept", "1"), keys.put("deleted", "1"), standby.keyspace("c/").put("outside", "1")]);
    const first = mirror(resumable);
    await mirrored({ kept: "1", deleted: "1" });
    await first.stop();
    const { header } = await source.client.kv.delete("a/deleted");
    await source.client.kv.compact(header.revision, { physical: true });
    expect(await mirror(resumable).ended).toMatchObject({ exit: 1, errors: expect.stringContaining("use --prune") });
    for (let i = 0; i < 1100; i += 100) {
      await standby.commit({ then: Array.from({ length: 100 }, (_, j) => op.put(`b/stale${i + j}`, "")) });
    }
    mirror([...resumable, "--prune"]);
    await mirrored({ kept: "1" });
    expect(await standby.client.kv.getText("c/outside")).toBe("1");
  });

  it("carries leases, and brings back keys whose lease ended at the destination alone", async () => {
    await using _here = await source.announce("a/host", "here", { ttl: 3 });
    const { lease } = await source.keyspace("a/").put("token", "1", { ttl: 600 });
    mirror([...resumable, "--leases"]);
    await mirrored({ host: "here", token: "1" });
    expect((await standby.keyspace("b/").get("token"))?.lease).toBe(lease);
    expect(await standby.client.lease.timeToLive(lease)).toMatchObject({ grantedTtl: 600 });
    await standby.client.lease.revoke((await standby.keyspace("b/").get("host"))!.lease);
    await source.client.lease.revoke(lease);
    await mirrored({ host: "here" });
  });

  it("touches nothing when the checkpoint does not fit the source", async () => {
    await source.keyspace("a/").put("kept", "1");
    const first = mirror(resumable);
    await mirrored({ kept: "1" });
    await first.stop();
    await source.keyspace("a/").delete("kept");
    const checkpoint = JSON.parse((await standby.client.kv.getText("b/~checkpoint"))!);
    for (const [message, value] of [
      ["is of cluster 1,", { ...checkpoint, source: "1" }],
      ["went back", { ...checkpoint, revision: 1e9 }],
      ["another write", { ...checkpoint, lastPut: { ...checkpoint.lastPut, sha256: "0" } }],
      ["from prefix", { ...checkpoint, prefix: "c/" }],
      ["not a mirror's checkpoint", "data"],
    ]) {
      await standby.client.kv.put("b/~checkpoint", JSON.stringify(value));
      const { ended } = mirror([...resumable, "--prune"]);
      expect(await ended).toMatchObject({ exit: 1, errors: expect.stringContaining(message) });
    }
    expect(await standby.client.kv.getText("b/kept")).toBe("1");
    const ontoItself = mirror(["--prefix=a/", "--no-dest-prefix", "--prune"], servers[1]!.endpoint);
    expect(await ontoItself.ended).toMatchObject({ exit: 1, errors: expect.stringContaining("within one cluster") });
  });
});
