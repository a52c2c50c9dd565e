/** `etcdctl recover` beside survivors that cannot be the source. EARLIER_ETCD may name `bin/etcd` of an earlier release. */

import { afterEach, beforeEach, expect, test } from "vitest";
import { kubeApiserver, withApiServer } from "../../harness/clients/kubernetes.js";
import { commands } from "../../harness/cluster/cluster.js";
import { SecuredNodes, secure } from "../../harness/cluster/secured-nodes.js";

const earlier = process.env["EARLIER_ETCD"];
const others = [{ name: "Go etcd", program: commands.go }];
if (earlier !== undefined) others.push({ name: "an earlier release", program: ["node", earlier] });

let nodes: SecuredNodes;
beforeEach(() => {
  nodes = new SecuredNodes();
});
afterEach(() => nodes.close());

test.each(others)("a survivor of $name stays without a restart, and its watch ends", async ({ program }) => {
  const [ours, other, ...lost] = await nodes.found(5, undefined, [commands.ours, program]);
  const client = nodes.client([other]);
  const { revision } = (await nodes.client([ours]).kv.put("key", "kept")).header;
  const watch = client.watch("key", { startRevision: revision + 1 });
  await watch.created;
  const end = watch.next().catch(String);
  await Promise.all(lost.map((node) => node.stop("SIGKILL")));
  const { exit, out, error } = await nodes.run([other, ours], ["recover", "--lost=m3,m4,m5", "--apply"]);
  expect(exit, error).toBe(0);
  expect(out).toContain("m2 may hold writes that the source lacks");
  expect(out).toContain("m2 is a voter again");
  expect(await end).toMatch(/compacted/);
  expect(await client.kv.getText("key")).toBe("kept");
  const recovered = (await client.kv.get("key")).header.revision;
  expect(recovered).toBeGreaterThan(revision + 1e9);
  await other.stop();
  nodes.restart(other);
  await other.logs("ready to serve client requests");
  expect((await client.kv.get("key")).header.revision).toBe(recovered);
  expect(await nodes.hashes([ours, other])).toHaveLength(1);
});

test("of two survivors of Go etcd, one is removed for --max-learners, and the other votes again", async () => {
  const [ours, ...rest] = await nodes.found(6, undefined, [commands.ours, commands.go, commands.go]);
  await nodes.client([ours]).kv.put("key", "kept");
  await Promise.all(rest.slice(2).map((node) => node.stop("SIGKILL")));
  const { exit, out, error } = await nodes.run([ours], ["recover", "--lost=m4,m5,m6", "--apply"]);
  expect(exit, error).toBe(0);
  const [, name] = /(m[23]) \(voter \w+ at \S+\) is removed, because its release/.exec(out);
  const kept = rest.find((node) => node.name !== name);
  expect(out).toContain(`${kept.name} is a voter again`);
  expect(out).toContain(`etcdctl member add ${name} `);
  expect(await nodes.client([kept]).kv.getText("key")).toBe("kept");
  expect(await nodes.hashes([ours, kept])).toHaveLength(1);
});

test.each([3, 5])("kube-apiserver lists what the store has after %i voters have lost writes", async (count) => {
  await kubeApiserver.prepare();
  const members = await nodes.found(count);
  const [survivors, lost] = [members.slice(0, (count - 1) / 2), members.slice((count - 1) / 2)];
  const { caFile: ca, certFile: certificate, keyFile: key } = nodes.tls();
  const url = members.map(({ client }) => secure(client)).join();
  await withApiServer({ url, ca, certificate, key, directory: nodes.root }, async ({ call }) => {
    const path = "/api/v1/namespaces/default/configmaps";
    const create = (name) =>
      expect.poll(async () => (await call("POST", path, { metadata: { name } })).status).toBeOneOf([201, 409]);
    // With a version of 0 the list comes from the API server's cache.
    const listed = async (query) =>
      JSON.parse((await call("GET", path + query)).body).items?.map((each) => each.metadata.name);
    await create("kept");
    await Promise.all(survivors.map((node) => node.stop()));
    for (let n = 0; n < 25; n++) await create(`lost-${n}`);
    await expect.poll(() => listed("?resourceVersion=0")).toHaveLength(26);
    await Promise.all(lost.map((node) => node.stop("SIGKILL")));
    for (const node of survivors) nodes.restart(node);
    for (const node of survivors) await node.logs("has had no quorum since it started");
    const { exit, error } = await nodes.run(members, ["recover", `--lost=${lost.map(({ name }) => name)}`, "--apply"]);
    expect(exit, error).toBe(0);
    await create("new");
    const { kvs } = await nodes.client(survivors).kv.get("/registry/configmaps/default/", { prefix: true });
    const stored = kvs.map(({ key }) => Buffer.from(key).toString().split("/").at(-1));
    expect(stored).toEqual(["kept", "new"]);
    for (const query of ["", "?resourceVersion=0"]) await expect.poll(() => listed(query)).toEqual(stored);
  });
});
