/** The revision at which a restored or forced cluster goes on. packages/sim/src/slow/disasters.test.ts has the other orders. */

import { cpSync } from "node:fs";
import { takeBackup } from "@etcd-ts/backup";
import { afterEach, beforeEach, expect, test } from "vitest";
import { clockRevision } from "../../harness/clock-revision.js";
import { RestoredNodes, ready } from "../../harness/cluster/restored-nodes.js";
import { etcdutl, fingerprint } from "../../harness/programs/tools.js";

let nodes: RestoredNodes;
beforeEach(() => {
  nodes = new RestoredNodes();
});
afterEach(() => nodes.close());

test("the output says which jump a restore makes, and the member makes that one", async () => {
  const [node] = await nodes.lose(1);
  const restored = async (...words) => {
    const { output } = await nodes.restore(node, words);
    await nodes.resume([node]);
    const first = await nodes.client([node]).kv.getText("key", { revision: 2 }).catch(String);
    return [output.split("\n").find((line) => line.includes("new cluster")), await nodes.revisionAt(node), first];
  };
  const compacted = expect.stringContaining("compacted");
  expect(await restored("--bump-revision=0")).toEqual([
    "The new cluster starts at revision 3 with all history, and uses later revisions again. Restart all clients that watch.",
    3,
    "first",
  ]);
  expect(await restored("--bump-revision=1000", "--mark-compacted")).toEqual([
    "The new cluster starts at revision 1003. All history before it is compacted.",
    1003,
    compacted,
  ]);
  const lowest = clockRevision();
  expect(await restored()).toEqual([
    "When its members start, the new cluster raises the revision from 3 to one that comes from the clock, and compacts all history.",
    expect.toSatisfy((revision) => revision >= lowest && revision <= clockRevision()),
    compacted,
  ]);
});

test("a state above 10^14 goes on in microseconds", async () => {
  const [node] = await nodes.lose(1);
  await nodes.restore(node, [`--bump-revision=${1e14}`, "--mark-compacted"]);
  await nodes.resume([node]);
  await nodes.save(node);
  const lowest = 10 * clockRevision();
  await nodes.restore(node);
  await nodes.resume([node]);
  expect(await nodes.revisionAt(node)).toSatisfy((revision) => revision >= lowest && revision <= 10 * clockRevision());
});

test("a snapshot from before a revision of 15 digits goes on above it if the member's backups show that revision", async () => {
  const [node] = await nodes.lose(1);
  const store = `${nodes.root}/backups`;
  await nodes.restore(node, [`--bump-revision=${1e14}`, "--mark-compacted"]);
  await nodes.resume([node]);
  await takeBackup(nodes.client([node]), store, {});
  await nodes.restore(node);
  const lowest = 10 * clockRevision();
  nodes.launch(node, { "backup-dir": store });
  await node.logs(ready);
  expect(await nodes.revisionAt(node)).toBeGreaterThanOrEqual(lowest);
});

test("an unfinished restore is not converted, and a salvage loses nothing of a finished one", async () => {
  const [node] = await nodes.lose(1);
  await nodes.restore(node);
  const [directory, before] = [`--data-dir=${node.directory}`, fingerprint(`${node.directory}/member/wal`)];
  expect(etcdutl("convert", directory)).toEqual({
    status: 1,
    output: expect.stringMatching(/has an unfinished restore.*start etcd-ts on it once/),
  });
  expect(fingerprint(`${node.directory}/member/wal`)).toEqual(before);
  await nodes.resume([node]);
  await node.stop();
  expect(etcdutl("salvage", `${nodes.root}/salvaged.db`, directory).output).toContain("Nothing is lost");
  expect(etcdutl("convert", directory).status).toBe(0);
});

test("a forced copy under another peer URL jumps, leaves its running original alone, and is salvaged whole", async () => {
  const members = await nodes.found(3);
  const [original, copy] = [members[0], await nodes.add("copy")];
  const { revision } = (await nodes.client([original]).kv.put("key", "shared")).header;
  await original.stop();
  cpSync(original.directory, copy.directory, { recursive: true });
  await nodes.resume([original]);
  const lowest = clockRevision();
  nodes.launch(copy, { name: original.name, "force-new-cluster": "true" });
  await copy.logs(ready);
  const { kv, cluster } = nodes.client([copy]);
  expect([await kv.getText("key"), (await cluster.memberList()).members.length]).toEqual(["shared", 1]);
  expect((await kv.put("key", "the copy's")).header.revision).toBeGreaterThan(lowest);
  for (const member of members) {
    const client = nodes.client([member]);
    const { header, kvs } = await client.kv.get("key");
    expect([header.revision, kvs[0].version, (await client.cluster.memberList()).members.length]).toEqual([
      revision,
      1,
      3,
    ]);
    expect(member.log).not.toMatch(/removed|two clusters/);
  }
  await copy.stop();
  const { output } = etcdutl("salvage", `${nodes.root}/salvaged.db`, `--data-dir=${copy.directory}`);
  expect(output).toContain("Nothing is lost");
});
