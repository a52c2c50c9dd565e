/** `etcdctl make-mirror` while its source goes back to an earlier state. */

import { expect, onTestFinished, test } from "vitest";
import { Cluster } from "../../harness/cluster/cluster.js";
import { restorableMember } from "../../harness/cluster/restorable-member.js";
import { etcdctl } from "../../harness/programs/etcdctl.js";

const standbyFlags = ["--checkpoint-key=mirror", "--prune"];
const bumped = ["--bump-revision=1000", "--mark-compacted"];
const stopped = { exit: 1, error: expect.stringMatching(/only copy of writes.*to mirror this source all the same/) };

function mirror(from, to, flags) {
  const interruption = new AbortController();
  const words = ["make-mirror", "--prefix=a/", ...flags, to.endpoint];
  const ended = etcdctl(from.endpoint, words, "", { interruption: () => interruption.signal });
  onTestFinished(() => interruption.abort());
  const stop = () => {
    interruption.abort();
    return ended;
  };
  return { ended, stop };
}

const keysOf = async ({ client }) =>
  (await client.kv.get("a/", { prefix: true })).kvs.map(
    ({ key, value }) => `${Buffer.from(key)}=${Buffer.from(value)}`,
  );

/** The standby has a put and an update that the snapshot lacks. */
async function mirrored(flags) {
  const [source, standby] = [await restorableMember(), await restorableMember()];
  await source.client.kv.put("a/changed", "old");
  for (let n = 0; n < 20; n++) await source.client.kv.put("other", "");
  const file = await source.save();
  const running = mirror(source, standby, flags);
  await source.client.kv.put("a/changed", "new");
  await source.client.kv.put("a/lost", "new");
  const all = ["a/changed=new", "a/lost=new"];
  await expect.poll(() => keysOf(standby)).toEqual(all);
  return { source, standby, file, running, all };
}

test.each([
  [standbyFlags, []],
  [standbyFlags, bumped],
  [standbyFlags, ["--bump-revision=0"]],
  [standbyFlags, [...bumped, "--initial-cluster-token=other"]],
  [["--prune"], bumped],
  [["--prune"], ["--bump-revision=0"]],
  [[], bumped],
  [[], ["--bump-revision=0"]],
])("a mirror with %j stops at a restore with %j, and again when it is restarted", async (flags, restoreFlags) => {
  const { source, standby, file, running, all } = await mirrored(flags);
  await source.restore(file, ...restoreFlags);
  expect(await running.ended).toMatchObject(stopped);
  expect(await mirror(source, standby, flags).ended).toMatchObject(stopped);
  expect(await keysOf(standby)).toEqual(all);
  await standby.client.kv.delete("mirror");
  const again = mirror(source, standby, standbyFlags);
  await expect.poll(() => keysOf(standby)).toEqual(["a/changed=old"]);
  await again.stop();
});

test("a mirror that may not read the standby does not copy a restored source over it", async () => {
  const { source, standby, file, running, all } = await mirrored([]);
  await source.restore(file);
  await running.ended;
  for (const line of [
    "user add root:r",
    "user add writer:w",
    "role add writer",
    "role grant-permission writer --prefix write a/",
    "user grant-role writer writer",
    "auth enable",
  ]) {
    expect(await etcdctl(standby.endpoint, line.split(" "))).toMatchObject({ exit: 0 });
  }
  const { exit, error } = await mirror(source, standby, ["--dest-user=writer:w"]).ended;
  expect([exit, error]).toEqual([1, expect.stringContaining("needs permission to read the destination")]);
  await etcdctl(standby.endpoint, ["auth", "disable", "--user=root:r"]);
  expect(await keysOf(standby)).toEqual(all);
});

test("a restored source is recognised after it has passed the checkpoint and compacted", async () => {
  const { source, standby, file, running, all } = await mirrored(standbyFlags);
  await running.stop();
  await source.restore(file, "--bump-revision=0");
  let revision = 0;
  for (let n = 0; n < 50; n++) revision = (await source.client.kv.put("other", "")).header.revision;
  await source.client.kv.compact(revision);
  expect(await mirror(source, standby, standbyFlags).ended).toMatchObject(stopped);
  expect(await keysOf(standby)).toEqual(all);
});

test("a source that was restored before the mirror began may restart and compact", async () => {
  const [source, standby] = [await restorableMember(), await restorableMember()];
  await source.client.kv.put("a/deleted", "1");
  await source.restore(await source.save(), "--bump-revision=1000000000", "--mark-compacted");
  const first = mirror(source, standby, standbyFlags);
  await expect.poll(() => keysOf(standby)).toEqual(["a/deleted=1"]);
  await source.stop();
  await source.start();
  await source.client.kv.put("a/kept", "1");
  await expect.poll(() => keysOf(standby)).toEqual(["a/deleted=1", "a/kept=1"]);
  expect(await first.stop()).toMatchObject({ exit: 0 });
  await source.client.kv.delete("a/deleted");
  await source.client.kv.compact((await source.client.kv.put("a/kept", "2")).header.revision);
  const second = mirror(source, standby, standbyFlags);
  await expect.poll(() => keysOf(standby)).toEqual(["a/kept=2"]);
  expect(await second.stop()).toMatchObject({ exit: 0 });
});

test("a recovery stops the mirror", async () => {
  const flags = ["--heartbeat-interval=50", "--election-timeout=500"];
  const cluster = await Cluster.start({ kinds: ["ours", "ours"], flags });
  onTestFinished(() => cluster.close());
  const [source, standby] = [await cluster.follower(), await restorableMember()];
  await source.client.kv.put("a/key", "1");
  const running = mirror(source.process, standby, standbyFlags);
  await expect.poll(() => keysOf(standby)).toEqual(["a/key=1"]);
  const { process: lost } = await cluster.leader();
  await lost.stop("SIGKILL");
  const done = await etcdctl(source.process.endpoint, ["recover", `--lost=${lost.name}`, "--apply"]);
  expect(done.out).toMatch(/at http.* is the source, and will lead.*1 voter, and survives no failure of a voter.\n$/s);
  expect(await running.ended).toMatchObject(stopped);
});
