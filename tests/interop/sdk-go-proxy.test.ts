/** The SDK through Go's `etcd grpc-proxy`, which assigns its own watch ids, shares watches and ignores progress requests. */

import { spawn } from "node:child_process";
import { join } from "node:path";
import { connect } from "@etcd-ts/client";
import { Etcd3 } from "@etcd-ts/client/compat/etcd3";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { Cluster } from "../../harness/cluster/cluster.js";
import { freePort } from "../../harness/ports.js";
import { foreignPrograms } from "../../harness/repository.js";

describe.each(["ours", "go"] as const)("in front of %s", (kind) => {
  let cluster;
  let proxy;
  let endpoint;
  let etcd;

  beforeAll(async () => {
    cluster = await Cluster.start({ kinds: [kind] });
    endpoint = `127.0.0.1:${await freePort()}`;
    const directory = `${cluster.members[0].process.dataDirectory}.proxy`;
    const flags = [`--listen-addr=${endpoint}`, `--endpoints=${cluster.endpoints}`, `--data-dir=${directory}`];
    proxy = spawn(join(foreignPrograms, "etcd"), ["grpc-proxy", "start", ...flags], { stdio: "ignore" });
    etcd = connect(endpoint, { waitForReady: true, timeoutMs: 0 });
  });
  afterAll(async () => {
    etcd?.close();
    proxy?.kill();
    await cluster?.close();
  });

  test("each of many watches gets its own events, while others are cancelled", async () => {
    const names = Array.from({ length: 30 }, (_, index) => `many/${index}`);
    const watchers = names.map((name) => {
      void etcd.client.watch(`left/${name}`).return();
      return etcd.client.watch(name);
    });
    await Promise.all(watchers.map(({ created }) => created));
    for (const [index, name] of names.entries()) {
      await etcd.client.kv.put(name, name);
      const { value } = await watchers[index].events().next();
      expect(Buffer.from(value.kv.value).toString()).toBe(name);
      await watchers[index].return();
    }
  });

  test("a view follows its keys, and reaches the revision of a write to another key", async () => {
    const keys = etcd.keyspace("view/");
    await keys.put("a", "0");
    await using view = await keys.view();
    for (let round = 1; round <= 10; round++) {
      await keys.put("a", String(round));
      await (round % 2 === 0 ? keys.delete("b") : keys.put("b", "odd"));
      await view.waitFor((await etcd.keyspace("other/").put("a", "")).revision);
      expect([view.get("a"), view.has("b")]).toEqual([String(round), round % 2 === 1]);
    }
  });

  test("history shows a key that exists, and says why it cannot show an absent one", async () => {
    const keys = etcd.keyspace("history/");
    await keys.put("a", "1");
    await keys.put("a", "2");
    const values = [];
    for await (const { entry } of keys.history("a")) values.push(entry.value);
    expect(values).toEqual(["1", "2"]);
    await expect(keys.history("b").next()).rejects.toThrow("needs progress requests");
  });

  test("contenders get a lock in turn, and a lease can be renewed once", async () => {
    const holds = await Promise.all([1, 2, 3].map(() => etcd.lock("lock").then((lock) => lock.release())));
    expect(holds).toHaveLength(3);
    const { id } = await etcd.client.lease.grant(60);
    expect((await etcd.client.lease.keepAliveOnce(id)).ttl).toBe(60);
  });

  test("the API of etcd3 watches", async () => {
    const client = new Etcd3({ hosts: endpoint });
    onTestFinished(() => client.close());
    const watcher = await client.watch().key("etcd3").create();
    const put = new Promise((resolve) => watcher.on("put", ({ value }) => resolve(String(value))));
    await client.put("etcd3").value("seen");
    expect(await put).toBe("seen");
  });
});
