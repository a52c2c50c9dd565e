/** Restores with other programs among the members and clients. EARLIER_ETCD may name `bin/etcd` of an earlier release. */

import { existsSync } from "node:fs";
import { afterEach, beforeEach, expect, test } from "vitest";
import { kubeApiserver, withApiServer } from "../../harness/clients/kubernetes.js";
import { clockRevision } from "../../harness/clock-revision.js";
import { commands } from "../../harness/cluster/cluster.js";
import { RestoredNodes } from "../../harness/cluster/restored-nodes.js";
import { secure } from "../../harness/cluster/secured-nodes.js";
import { foreignPrograms } from "../../harness/repository.js";

const earlier = process.env["EARLIER_ETCD"];
const others = [{ name: "Go etcd", program: commands.go, tool: [`${foreignPrograms}/etcdutl`] }];
if (earlier !== undefined)
  others.push({ name: "an earlier release", program: ["node", earlier], tool: ["node", `${earlier}utl`] });

let nodes: RestoredNodes;
beforeEach(() => {
  nodes = new RestoredNodes();
});
afterEach(() => nodes.close());

async function expectJumped(node, lowest) {
  const { kv } = nodes.client([node]);
  expect(await nodes.revisionAt(node)).toSatisfy((revision) => revision >= lowest && revision < 1e14);
  expect(await kv.getText("key")).toBe("saved");
  await expect(kv.get("key", { revision: 4 })).rejects.toThrow("compacted");
}

test("--for-go makes the jump itself for one member", async () => {
  const [node] = await nodes.lose(1);
  const lowest = clockRevision();
  const { output } = await nodes.restore(node, ["--for-go"]);
  await nodes.resume([node], commands.go);
  await expectJumped(node, lowest);
  expect(output).toContain(`The new cluster starts at revision ${await nodes.revisionAt(node)}.`);
});

test("--for-go refuses several members, and prints flags that work", async () => {
  const members = await nodes.lose(3);
  const lowest = clockRevision();
  const { status, output } = await nodes.restore(members[0], ["--for-go"]);
  expect([status, existsSync(`${members[0].directory}/member`)]).toEqual([1, false]);
  const flags = /add (--bump-revision=\d+ --mark-compacted)/.exec(output)[1].split(" ");
  for (const node of members) await nodes.restore(node, ["--for-go", ...flags]);
  await nodes.resume(members, commands.go);
  for (const node of members) await expectJumped(node, lowest);
  expect(await nodes.hashes(members)).toHaveLength(1);
});

test.each(others)("a majority jumps, and a late voter of $name gets its snapshot", async ({ program, tool }) => {
  const [late, ...majority] = await nodes.lose(3);
  const lowest = clockRevision();
  for (const node of majority) await nodes.restore(node);
  expect((await nodes.restore(late, [], tool)).status).toBe(0);
  await nodes.resume(majority);
  await nodes.resume([late], program);
  await expectJumped(late, lowest);
  await late.stop();
  await nodes.resume([late], program);
  expect(await nodes.hashes([late, ...majority])).toHaveLength(1);
});

test.each(others)("beside a majority that $name has restored, a member makes no jump, and says so", async (other) => {
  const [ours, ...majority] = await nodes.lose(3);
  await nodes.restore(ours);
  for (const node of majority) await nodes.restore(node, [], other.tool);
  await Promise.all([nodes.resume([ours]), nodes.resume(majority, other.program)]);
  expect(ours.log).toContain("the restored cluster makes no revision jump");
  expect(await nodes.revisionAt(ours)).toBe(3);
  expect(await nodes.hashes([ours, ...majority])).toHaveLength(1);
});

test("kube-apiserver lists what the store has after a default restore of three members", async () => {
  await kubeApiserver.prepare();
  const members = await nodes.found(3);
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
    // A snapshot has only what its member has applied.
    await nodes.revisionAt(members[0]);
    await nodes.save(members[0]);
    for (let n = 0; n < 25; n++) await create(`lost-${n}`);
    await expect.poll(() => listed("?resourceVersion=0")).toHaveLength(26);
    for (const node of members) await nodes.restore(node);
    await nodes.resume(members);
    await create("new");
    for (const query of ["", "?resourceVersion=0"]) await expect.poll(() => listed(query)).toEqual(["kept", "new"]);
  });
});
