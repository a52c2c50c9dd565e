/** V8 hashes a longer string by its length, so each such key in a `Map` would make all others slower. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startEtcd } from "@etcd-ts/server";
import { expect, onTestFinished, test } from "vitest";
import { etcdctl } from "../../harness/programs/etcdctl.js";

const hashedLengthMax = 16_383;

/** The places that give a `Map` or a `Set` such a string while `work` runs. */
async function longLookupsIn(work) {
  const places = [];
  const methods = [
    ...["get", "has", "set"].map((name) => [Map.prototype, name, Map.prototype[name]]),
    ...["has", "add"].map((name) => [Set.prototype, name, Set.prototype[name]]),
  ];
  for (const [prototype, name, method] of methods) {
    prototype[name] = function (key, value) {
      if (typeof key === "string" && key.length > hashedLengthMax) places.push(new Error().stack.split("\n")[2]);
      return method.call(this, key, value);
    };
  }
  try {
    await work();
  } finally {
    for (const [prototype, name, method] of methods) prototype[name] = method;
  }
  return [...new Set(places)];
}

test("no key reaches a Map in the member, in its backups or in etcdctl", async () => {
  const server = await startEtcd({ memory: true });
  const store = mkdtempSync(join(tmpdir(), "long-keys-"));
  onTestFinished(() => server.close().finally(() => rmSync(store, { recursive: true })));
  const { kv, lease, quota } = server.client.client;
  const keys = server.client.keyspace("long/");
  const [a, b] = ["a", "b"].map((end) => "x".repeat(hashedLengthMax) + end);
  const run = async (...words) => {
    const input = JSON.stringify({ [a]: "imported" });
    expect(await etcdctl(server.endpoints[0], words, input)).toMatchObject({ exit: 0 });
  };
  const places = await longLookupsIn(async () => {
    await quota.set("long", { prefix: "long/", bytes: 1e9 });
    const { id } = await lease.grant(600);
    const changes = keys.watchKey(a, { fromRevision: 1 });
    const { revision } = await keys.put(a, "1", { lease: id });
    expect((await changes.next()).value.entry.value).toBe("1");
    await run("backup", store);
    await server.client.commit({ then: [keys.op.put(a, "2"), keys.op.put(b, "2", { lease: id })] });
    expect((await changes.next()).value.entry.value).toBe("2");
    await changes.return();
    await kv.compact(revision);
    await run("backup", store);
    await run("backup", "verify", store);
    await run("backup", "restore", store, "--prefix=long/", `--revision=${revision}`, "--apply");
    await run("import", "-", "--format=json", "--prefix=long/", "--delete", "--apply");
    await run("space");
    await lease.revoke(id);
  });
  expect(places).toEqual([]);
  expect([await keys.count(), await longLookupsIn(() => new Map().has(a))]).toEqual([0, [expect.any(String)]]);
});
