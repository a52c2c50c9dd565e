/** Processes that all start with the same `--join`, and nobody who calls the member API. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { takeBackup } from "@etcd-ts/backup";
import { EtcdClient } from "@etcd-ts/client";
import { startEtcd } from "@etcd-ts/server";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { commands, until } from "../../harness/cluster/cluster.js";
import { memberEnvironment } from "../../harness/member.js";
import { freePorts } from "../../harness/ports.js";

const waitMs = 60_000;
const credentials = { username: "root", password: "secret" };

/** A backup of one key, with authentication on. */
async function backUp(directory) {
  const etcd = await startEtcd({ memory: true, "bcrypt-cost": 4 });
  const [open, root] = [{}, { credentials }].map((login) => new EtcdClient({ endpoints: etcd.endpoints, ...login }));
  await open.kv.put("restored", "");
  await open.auth.userAdd("root", "secret");
  await open.auth.userGrantRole("root", "root");
  await open.auth.enable();
  await takeBackup(root, directory, { fullIntervalMs: 1e12, keptMs: 0 });
  open.close();
  root.close();
  await etcd.close();
}

async function makeNode(root, name) {
  const [client, peer, metrics] = (await freePorts(3)).map((port) => `http://127.0.0.1:${port}`);
  const node = {
    ...{ name, client, peer, metrics, directory: join(root, name), log: "", child: undefined, exited: undefined },
    start(founders, tokenFile = "token") {
      const [program, ...first] = commands.ours;
      const flags = {
        ...{ name, "data-dir": node.directory, "listen-metrics-urls": metrics },
        ...{ "listen-client-urls": client, "advertise-client-urls": client },
        ...{ "listen-peer-urls": peer, "initial-advertise-peer-urls": peer },
        ...{ join: founders.map((founder) => founder.peer).join(), "join-token-file": join(root, tokenFile) },
        ...{ "cluster-size-file": join(root, "size"), "join-stable-time": "200ms" },
        ...{ "restore-from": join(root, "backups"), "heartbeat-interval": 50, "election-timeout": 500 },
      };
      const argv = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
      node.child = spawn(program, [...first, ...argv], { stdio: ["ignore", "ignore", "pipe"], env: memberEnvironment });
      node.child.stderr.on("data", (piece) => {
        node.log += piece;
      });
      node.exited = once(node.child, "close");
    },
    async kill() {
      node.child?.kill("SIGKILL");
      await node.exited;
    },
    get: (url) => fetch(url, { signal: AbortSignal.timeout(5000) }).catch(() => undefined),
    probe: async (path) => (await node.get(`${metrics}${path}`))?.status,
    logs: (text) => until(`${name} logs "${text}"`, waitMs, async () => node.log.includes(text) || undefined),
  };
  return node;
}

test("members found a cluster from a backup, replace wiped and barred members, grow and shrink", async () => {
  const root = mkdtempSync(join(tmpdir(), "etcd-join-"));
  const nodes = [];
  for (const name of "abcd") nodes.push(await makeNode(root, name));
  const [a, b, c, d] = nodes;
  const founders = [a, b, c];
  const client = new EtcdClient({ endpoints: [a.client], credentials });
  onTestFailed(() => console.log(nodes.map(({ log }) => log.match(/.*(automatic|fatal).*/g)?.join("\n")).join("\n\n")));
  onTestFinished(async () => {
    client.close();
    await Promise.all(nodes.map((node) => node.kill()));
    rmSync(root, { recursive: true });
  });
  writeFileSync(join(root, "token"), "a secret of the members\n");
  writeFileSync(join(root, "other-token"), "a secret of somebody else\n");
  writeFileSync(join(root, "size"), "3\n");
  await backUp(join(root, "backups"));
  /** Waits until exactly these nodes vote and are ready; their ids by name. */
  const settled = (...expected) =>
    until(`the voters ${expected.map(({ name }) => name)}`, waitMs, async () => {
      for (const node of expected) if ((await node.probe("/readyz")) !== 200) return undefined;
      const { members } = await client.cluster.memberList().catch(() => ({ members: [] }));
      const isComplete = members.length === expected.length && !members.some(({ isLearner }) => isLearner);
      const ids = Object.fromEntries(members.map(({ name, id }) => [name, id]));
      return isComplete && expected.every(({ name }) => name in ids) ? ids : undefined;
    });

  // Two of three founders are a majority, and still wait.
  a.start(founders);
  b.start(founders);
  c.start(founders, "other-token");
  await a.logs("it has another join token");
  expect([await a.probe("/livez"), await a.probe("/readyz")]).toEqual([200, 503]);
  expect(await (await a.get(`${a.peer}/members`)).text()).toMatch(/waits to found .*another join token/);
  await c.kill();
  c.start(founders);
  const first = await settled(a, b, c);
  await client.kv.put("written", "");

  await c.kill();
  rmSync(c.directory, { recursive: true });
  c.start(founders);
  const second = await settled(a, b, c);
  expect(second.c).not.toBe(first.c);

  await b.kill();
  writeFileSync(join(b.directory, "member/WAL_LOST"), "");
  b.start(founders);
  writeFileSync(join(root, "size"), "4\n");
  d.start(founders);
  const third = await settled(a, b, c, d);
  expect([third.a, third.b === first.b, third.c]).toEqual([first.a, false, second.c]);
  expect(existsSync(join(b.directory, "set-aside/member/wal"))).toBe(true);

  writeFileSync(join(root, "size"), "3\n");
  await settled(a, b, c);
  expect((await d.exited)[0]).toBe(1);

  const rejoined = new EtcdClient({ endpoints: [b.client], credentials });
  onTestFinished(() => rejoined.close());
  expect((await rejoined.kv.get("", { prefix: true })).count).toBe(2);
  const metrics = await (await b.get(`${b.metrics}/metrics`)).text();
  expect(metrics).toContain('etcd_ts_auto_membership_steps_total{step="set-aside"} 1');
  expect(metrics).toContain("etcd_ts_auto_membership_cluster_size 3");
  const report = await (await b.get(`${b.client}/console/cluster.json`)).json();
  const { view } = report.members.find(({ id }) => id === String(third.b)).probe;
  expect(view.autoMembership.steps.slice(0, 2)).toMatchObject([
    { step: "set-aside", name: "" },
    { step: "join", memberId: String(third.b), name: "" },
  ]);
});
