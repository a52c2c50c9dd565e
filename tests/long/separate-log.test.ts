/** Restores and replacements of members whose log is in a `--wal-dir`, and so outlives their data directory. */

import { cpSync, readdirSync, readFileSync, renameSync } from "node:fs";
import { crc32 } from "node:zlib";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { JoinNodes } from "../../harness/cluster/join-nodes.js";
import { ourTool, runTool } from "../../harness/programs/tools.js";

const ready = "ready to serve client requests";
const walOf = (node) => `${node.directory}-wal`;
const segmentsOf = (node) =>
  readdirSync(walOf(node))
    .filter((name) => name.endsWith(".wal"))
    .map((name) => `${name} ${crc32(readFileSync(`${walOf(node)}/${name}`))}`);
const moveLog = (node) => renameSync(walOf(node), `${walOf(node)}.old`);
const listOf = (nodes) => nodes.map(({ name, peer }) => `${name}=${peer}`).join();

/** The backup has the value "saved", and the running cluster has "later". */
async function backedUpCluster(mode, names, common = {}) {
  const cluster = new JoinNodes();
  onTestFailed(() => console.log(cluster.logs));
  onTestFinished(() => cluster.close());
  const nodes = await Promise.all([...names].map((name) => cluster.add(name)));
  const flags = mode === "--join" ? cluster.flags(nodes, nodes.length) : { "initial-cluster": listOf(nodes) };
  const start = (node, more = {}) => node.start({ ...flags, ...common, "wal-dir": walOf(node), ...more });
  const ctl = (node, ...words) => cluster.etcdctl(`--endpoints=${node.client}`, "--command-timeout=60s", ...words);
  const valueAt = (node) => node.logs(ready).then(() => ctl(node, "get", "key", "--print-value-only"));
  for (const node of nodes) start(node);
  const ids = await cluster.settled(...nodes);
  const store = `${cluster.root}/store`;
  await ctl(nodes[0], "put", "key", "saved");
  await ctl(nodes[0], "backup", store);
  await ctl(nodes[0], "put", "key", "later");
  return { cluster, nodes, ids, store, start, ctl, valueAt };
}

/** The first line that has `text`. The member must not have served. */
async function refusalOf(node, text) {
  const line = () => node.log.match(new RegExp(`.*(${text}|fatal|${ready}).*\n`))?.[0];
  await expect.poll(line, { timeout: 90_000 }).toBeDefined();
  expect(line()).toContain(text);
  await node.stop();
  return line();
}

const modes = ["--join", "--initial-cluster"];

test.each(modes)("with %s and --restore-from, an old log is used only beside its quorum", async (mode) => {
  const { cluster, nodes, ids, store, start, valueAt } = await backedUpCluster(mode, "abc");
  const [a, b, c] = nodes;
  const restoring = { "restore-from": store };
  await a.mount();
  start(a, restoring);
  expect(await valueAt(a)).toBe("later\n");
  expect(await cluster.settled(...nodes)).toEqual(ids);

  // The operator has overlooked c.
  for (const node of [a, b]) await node.mount();
  const before = [a, b].map(segmentsOf);
  for (const node of [a, b]) start(node, restoring);
  for (const node of [a, b]) expect(await refusalOf(node, "has not restored")).toContain(walOf(node));
  expect([a, b].map(segmentsOf)).toEqual(before);

  await c.mount();
  for (const node of nodes) moveLog(node);
  for (const node of nodes) start(node, restoring);
  for (const node of nodes) expect(await valueAt(node)).toBe("saved\n");
});

test("the first member of a cluster that has grown finds its running peers, and is advised harmlessly without them", async () => {
  const { cluster, nodes, store, start, ctl, valueAt } = await backedUpCluster("--initial-cluster", "a");
  const [a, b, c] = [nodes[0], await cluster.add("b"), await cluster.add("c")];
  for (const grown of [
    [a, b],
    [a, b, c],
  ]) {
    const added = grown.at(-1);
    // Members count as healthy only after five seconds.
    const add = () => ctl(a, "member", "add", added.name, `--peer-urls=${added.peer}`);
    await expect.poll(add, { timeout: 90_000 }).toContain("added to cluster");
    start(added, { "initial-cluster": listOf(grown), "initial-cluster-state": "existing" });
    await valueAt(added);
  }
  await a.mount();
  start(a, { "restore-from": store });
  await expect.poll(() => a.log, { timeout: 90_000 }).toMatch(new RegExp(`fatal|${ready}`));
  expect(a.log).not.toContain("fatal");
  expect(await valueAt(a)).toBe("later\n");
  expect((await fetch(`${a.peer}/members`)).status).toBe(200);

  await Promise.all([a.mount(), b.stop("SIGKILL"), c.stop("SIGKILL")]);
  start(a, { "restore-from": store });
  expect(await refusalOf(a, "has not restored")).toContain("To recover: if only this member's data directory was lost");
});

test("a member with --join that has lost its data disk goes on when its quorum starts after it", async () => {
  const { cluster, nodes, ids, store, start, valueAt } = await backedUpCluster("--join", "abc");
  const [a, b, c] = nodes;
  await Promise.all([a.mount(), b.stop("SIGKILL"), c.stop("SIGKILL")]);
  start(a, { "restore-from": store });
  await a.logs("has not restored");
  for (const node of [b, c]) start(node, { "restore-from": store });
  expect(await valueAt(a)).toBe("later\n");
  expect(await cluster.settled(...nodes)).toEqual(ids);
});

test.each([
  ["--join", []],
  ["--initial-cluster", ["--for-go"]],
])("with %s, a restore %j that lacked --wal-dir is refused until its log is moved", async (mode, more) => {
  const { nodes, store, start, valueAt } = await backedUpCluster(mode, "a");
  const [a] = nodes;
  await a.mount();
  const before = segmentsOf(a);
  const own = ["--name=a", `--initial-cluster=${listOf(nodes)}`, `--initial-advertise-peer-urls=${a.peer}`];
  const restore = (...words) =>
    runTool([...ourTool("etcdutl"), "snapshot", "restore", store, `--data-dir=${a.directory}`, ...own, ...words]);
  expect(restore(`--wal-dir=${walOf(a)}`).output).toMatch(/has a write-ahead log.*move the files/);
  expect(restore(...more, `--wal-dir=${walOf(a)}.other`).status).toBe(0);
  start(a);
  expect(await refusalOf(a, "do not belong together")).toContain(walOf(a));
  await a.mount();
  expect(restore(...more).status).toBe(0);
  start(a);
  expect(await refusalOf(a, "was restored without")).toContain(walOf(a));
  expect(segmentsOf(a)).toEqual(before);
  moveLog(a);
  start(a);
  await refusalOf(a, "was restored without");
  cpSync(`${a.directory}/member/wal`, walOf(a), { recursive: true });
  start(a);
  expect(await valueAt(a)).toBe("saved\n");
});

test("a wiped replica is told how to come back, also when its old log is in the way", async () => {
  const { cluster, nodes, start, ctl, valueAt } = await backedUpCluster("--initial-cluster", "a");
  const [a, r] = [nodes[0], await cluster.add("r")];
  const flags = { replica: "true", "initial-cluster": listOf([a, r]), "initial-cluster-state": "existing" };
  const add = async () =>
    /Member +(\w+)/.exec(await ctl(a, "member", "add", "r", "--learner", `--peer-urls=${r.peer}`))[1];
  const id = await add();
  start(r, flags);
  await valueAt(r);
  await r.mount();
  start(r, { ...flags, "wal-dir": "" });
  expect(await refusalOf(r, "fatal")).toMatch(new RegExp(`member remove ${id}.*--learner.*--replica`));
  expect(r.log).not.toContain('"stack"');

  await ctl(a, "member", "remove", id);
  await add();
  await r.mount();
  start(r, flags);
  expect(await refusalOf(r, "fatal")).toContain(`move the files in ${walOf(r)}`);
  moveLog(r);
  start(r, flags);
  expect(await valueAt(r)).toBe("later\n");
});

test.each(["10000", "2"])(
  "emptied members never use their old logs beside a forced start (--snapshot-count=%s)",
  async (count) => {
    const { cluster, nodes, start, valueAt } = await backedUpCluster("--join", "abc", { "snapshot-count": count });
    const [a, b, c] = nodes;
    await a.stop();
    await Promise.all([b.mount(), c.mount()]);
    start(a, { "force-new-cluster": "true" });
    await valueAt(a);
    for (const node of [b, c]) start(node);
    await cluster.settled(...nodes);
    for (const node of [b, c]) expect(readdirSync(walOf(node))).toContain("set-aside");
  },
);

test("--restore-from takes a --wal-dir inside the member's directory, and the tools mind a separate log", async () => {
  const { nodes, store, start, valueAt } = await backedUpCluster("--initial-cluster", "a");
  const [a] = nodes;
  const [walDir, file, etcdutl] = [`${a.directory}/member/log`, `${a.directory}/member/snap/db`, ourTool("etcdutl")];
  await a.mount();
  start(a, { "restore-from": store, "wal-dir": walDir });
  expect(await valueAt(a)).toBe("saved\n");
  await a.stop();
  expect(runTool([...etcdutl, "hashkv", file]).output).toMatch(/snapshot save FILE.*--wal-dir/);
  expect(runTool([...etcdutl, "convert", `--data-dir=${a.directory}`, `--wal-dir=${walDir}`]).status).toBe(0);
  const defrag = [...etcdutl, "defrag", `--data-dir=${a.directory}`];
  // A running Go member holds this lock.
  expect(runTool(["flock", file, ...defrag]).output).toContain("is in use by another process");
  expect(runTool(defrag).status).toBe(0);
});
