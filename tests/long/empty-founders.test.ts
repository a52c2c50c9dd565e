/** Founders without data beside a backup store, or beside a restored member. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { listBackups, Repository } from "@etcd-ts/backup";
import { EtcdClient } from "@etcd-ts/client";
import { startEtcd } from "@etcd-ts/server";
import { expect, onTestFinished, test } from "vitest";
import { MockS3, s3Environment } from "../../harness/backups/mock-s3.js";
import { runTool } from "../../harness/backups/subject.js";
import { commands, until } from "../../harness/cluster/cluster.js";
import { memberEnvironment } from "../../harness/member.js";
import { freePorts } from "../../harness/ports.js";

Object.assign(memberEnvironment, s3Environment);

const waitMs = 90_000;
const waiting = "waits instead of founding an empty cluster";

async function makeNode(root, name) {
  const [url, peer, metrics] = (await freePorts(3)).map((port) => `http://127.0.0.1:${port}`);
  const probe = (path) =>
    fetch(`${metrics}${path}`, { signal: AbortSignal.timeout(5000) }).then(
      ({ status }) => status,
      () => undefined,
    );
  const node = {
    ...{ name, url, peer, probe, directory: join(root, name), log: "", flags: {} },
    client: new EtcdClient({ endpoints: [url], waitForReady: true }),
    start(more = {}) {
      const [program, ...first] = commands.ours;
      const flags = {
        ...{ name, "data-dir": node.directory, "listen-metrics-urls": metrics },
        ...{ "listen-client-urls": url, "advertise-client-urls": url },
        ...{ "listen-peer-urls": peer, "initial-advertise-peer-urls": peer, ...node.flags, ...more },
      };
      const argv = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
      node.log = "";
      node.child = spawn(program, [...first, ...argv], { stdio: ["ignore", "ignore", "pipe"], env: memberEnvironment });
      node.child.stderr.on("data", (piece) => {
        node.log += piece;
      });
      node.exited = once(node.child, "close");
      return node;
    },
    async stop(signal = "SIGKILL") {
      node.child?.kill(signal);
      return node.exited;
    },
    wipe: () => node.stop().then(() => rmSync(node.directory, { recursive: true, force: true })),
    logs: (text) => until(`${name} logs "${text}"`, waitMs, async () => node.log.includes(text) || undefined),
    ready: () => node.logs("ready to serve client requests"),
    value: async () => (await node.client.kv.get("key")).kvs[0]?.value.length,
  };
  return node;
}

async function founders(mode, count) {
  const root = mkdtempSync(join(tmpdir(), "etcd-founders-"));
  const nodes = await Promise.all([..."abc".slice(0, count)].map((name) => makeNode(root, name)));
  onTestFinished(async () => {
    for (const node of nodes) await node.stop().then(() => node.client.close());
    rmSync(root, { recursive: true });
  });
  let flags = { "initial-cluster": nodes.map(({ name, peer }) => `${name}=${peer}`).join() };
  if (mode === "--join") {
    writeFileSync(join(root, "token"), "a secret of sixteen characters");
    flags = { join: nodes.map(({ peer }) => peer).join(), "join-token-file": join(root, "token") };
    flags["cluster-size"] = count;
  } else if (mode === "discovery") {
    const service = await startEtcd({ memory: true });
    const client = new EtcdClient({ endpoints: service.endpoints });
    onTestFinished(() => service.close());
    await client.kv.put("/_etcd/registry/token/_config/size", String(count)).finally(() => client.close());
    flags = { "discovery-token": "token", "discovery-endpoints": service.endpoints.join() };
  }
  for (const node of nodes) node.flags = flags;
  return { root, store: join(root, "store"), nodes };
}

/** Writes a key, and returns the history that has it. */
async function backUpKey({ client }, store) {
  const { header } = await client.kv.put("key", "123");
  const hasKey = ({ clusterId, newest }) => clusterId === header.clusterId && newest.last >= header.revision;
  return until("a backup", waitMs, () =>
    Repository.use(store, {}, async (backups) => (await backups.histories()).findLast(hasKey)?.id),
  );
}

test.each(["static", "--join", "discovery"])(
  "a founder waits beside its backups for its volume, and begins anew only once: %s",
  async (mode) => {
    const { root, store, nodes } = await founders(mode, 1);
    const [node] = nodes;
    const flags = { "backup-url": store };
    await node.start(flags).ready();
    expect(node.log).not.toContain(waiting);
    const history = await backUpKey(node, store);
    await node.stop();
    renameSync(node.directory, join(root, "volume"));

    await node.start(flags).logs(`--abandon-history=${history} to begin anew`);
    expect([await node.probe("/livez"), await node.probe("/readyz")]).toEqual([200, 503]);
    for (const endpoint of [node.url, node.peer]) {
      const { stdout } = await runTool("etcdctl", `--endpoints=${endpoint}`, "doctor").catch((error) => error);
      expect(stdout.replace(/\s+/g, " ")).toMatch(new RegExp(`in history ${history}.*--restore-from.*--abandon-`));
    }
    expect(existsSync(node.directory) ? readdirSync(node.directory) : []).toEqual(
      mode === "--join" ? ["JOIN.lock"] : [],
    );
    rmSync(join(node.directory, "JOIN.lock"), { force: true });
    renameSync(join(root, "volume"), node.directory);
    await node.ready();
    expect(await node.value()).toBe(3);

    const anew = { ...flags, "abandon-history": history };
    await node.wipe().then(() => node.start(anew).ready());
    expect(await node.value()).toBeUndefined();
    await until("a second history", waitMs, async () => (await listBackups(store)).length === 2 || undefined);
    const all = (await listBackups(store)).map(({ id }) => id).sort();
    await node.wipe().then(() => node.start(anew).logs(`--abandon-history=${all} to begin anew`));
    expect(await node.stop("SIGTERM")).toEqual([null, "SIGTERM"]);
  },
  180_000,
);

test("a founder waits beside its --backup-dir, and then restores it", async () => {
  const { store, nodes } = await founders("static", 1);
  const [node] = nodes;
  const flags = { "backup-dir": store, "backup-interval": "1s" };
  await node.start(flags).ready();
  await backUpKey(node, store);
  await node.wipe().then(() => node.start(flags).logs(waiting));
  await node.stop().then(() => node.start({ ...flags, "restore-from": store }).ready());
  expect(await node.value()).toBe(3);
});

test("the history of a cluster that has begun anew becomes current, even after one without keys", async () => {
  const { store, nodes } = await founders("static", 1);
  const [node] = nodes;
  const current = async () => (await listBackups(store)).find(({ status }) => status === "current")?.id;
  await node.start({ "backup-url": store }).ready();
  const first = await until("a backup", waitMs, () => current().catch(() => undefined));
  await node.wipe().then(() => node.start({ "backup-url": store, "abandon-history": first }).ready());
  const second = await backUpKey(node, store);
  expect(second).not.toBe(first);
  await until("the takeover", waitMs, async () => (await current()) === second || undefined);
});

test("only a founder waits for a store that does not respond, and only until it does", async () => {
  const [node] = (await founders("static", 1)).nodes;
  const s3 = await MockS3.start();
  onTestFinished(() => s3.close());
  const flags = { "backup-url": s3.url("new") };
  s3.fault = () => "denied";
  await node.start(flags).logs("AccessDenied");
  expect(node.log).toContain("its backup store does not respond");
  s3.heal();
  await node.ready();
  s3.fault = () => "hang";
  await node.stop().then(() => node.start(flags).ready());
  expect(node.log).not.toContain(waiting);
});

test.each(["static", "discovery"])("a late founder does not wait for the store: %s", async (mode) => {
  const { store, nodes } = await founders(mode, 3);
  const [a, b, late] = nodes;
  const flags = { "backup-url": store };
  if (mode === "discovery") await late.start(flags).logs("register member itself successfully").then(late.wipe);
  await Promise.all([a, b].map((node) => node.start(flags).ready()));
  await backUpKey(a, store);
  await late.start(flags).ready();
  expect([await late.value(), late.log.includes(waiting)]).toEqual([3, false]);
  await late.wipe().then(() => late.start(flags).logs("has already been bootstrapped"));
});

test("empty founders do not found a cluster beside a restored member", async () => {
  const { root, nodes } = await founders("static", 3);
  const [restored, ...empty] = nodes;
  const source = await startEtcd({ memory: true });
  onTestFinished(() => source.close());
  await runTool("etcdctl", `--endpoints=${source.endpoints}`, "snapshot", "save", join(root, "snapshot.db"));
  await runTool(
    ...["etcdutl", "snapshot", "restore", join(root, "snapshot.db"), `--data-dir=${restored.directory}`, "--name=a"],
    ...[`--initial-cluster=${restored.flags["initial-cluster"]}`, `--initial-advertise-peer-urls=${restored.peer}`],
  );
  await restored.start().logs("waits for a majority");
  for (const node of empty) {
    await node.start().logs("was restored and waits for a majority");
    expect(await node.exited).toEqual([1, null]);
  }
});

test("founders without a store do not found a cluster beside a member that has backups", async () => {
  const { store, nodes } = await founders("static", 3);
  const [keeper, ...others] = nodes;
  const flags = { "backup-dir": store, "backup-interval": "1s" };
  await Promise.all([keeper.start(flags), ...others.map((node) => node.start())].map((node) => node.ready()));
  const history = await backUpKey(keeper, store);
  await Promise.all(nodes.map((node) => node.wipe()));

  await keeper.start(flags).logs(waiting);
  await until("its peer port responds", waitMs, () => fetch(`${keeper.peer}/members`).catch(() => undefined));
  for (const node of others) {
    await node.start().logs("has the backups of a cluster");
    expect(await node.exited).toEqual([1, null]);
  }
  await keeper.stop();
  keeper.start({ ...flags, "abandon-history": history });
  for (const node of others) node.start({ "abandon-history": history });
  await Promise.all(nodes.map((node) => node.ready()));
  expect(await keeper.value()).toBeUndefined();
});
