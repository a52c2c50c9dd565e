/**
 * `npm run soak -- names [--etcd COMMAND]`: a cluster known by host names, under DNS faults and without IPv6. It runs in
 * mount and network namespaces of its own, with a mock name server, so it needs Linux, `unshare` and `ip`.
 */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { parseArgs, promisify } from "node:util";
import { ourServer } from "../../harness/checks/comparison.js";
import { Member, splitCommand } from "../../harness/member.js";
import { MockDns, type MockName } from "../../harness/network/mock-dns.js";
import { programChecks } from "../../harness/network/named-programs.js";
import { isInNamespaces, runInNamespaces } from "../../harness/network/namespaces.js";
import { repository } from "../../harness/repository.js";
import type { SoakResult } from "../soak.js";

const etcFiles = {
  "resolv.conf": "nameserver 127.0.0.1\nsearch svc.test\noptions ndots:5 timeout:30\n",
  hosts: "127.0.0.1 localhost\n127.0.0.11 listed\n",
};
const names = ["a", "b", "c"] as const;
const [clientPort, peerPort] = [12379, 12380];
/** A query that is dropped takes 30 s to fail: whatever waits for one exceeds this. */
const patienceMs = 20_000;

interface World {
  readonly dns: MockDns;
  readonly command: readonly string[];
  readonly members: Member[];
}

export async function run(args: string[]): Promise<SoakResult> {
  const { values } = parseArgs({ args, options: { etcd: { type: "string" }, programs: { type: "boolean" } } });
  if (!isInNamespaces())
    return runInNamespaces(["names", ...args], etcFiles) ? { passed: 1, failed: 0 } : { passed: 0, failed: 1 };
  assert.match(readFileSync("/etc/resolv.conf", "utf8"), /svc\.test/);
  const world: World = { dns: await MockDns.start(53), command: splitCommand(values.etcd ?? ourServer), members: [] };
  let failed = 0;
  const chosen = values.programs === true ? programChecks : [...programChecks, ...checks];
  for (const [name, check] of chosen) {
    const startedMs = performance.now();
    const error = await check(world).catch(String);
    console.log(`${error === undefined ? "ok" : "FAILED"} ${Math.round(performance.now() - startedMs)} ms: ${name}`);
    if (error !== undefined) console.log(error);
    if (error !== undefined) failed++;
  }
  await Promise.all(world.members.map((member) => member.close()));
  return { passed: chosen.length - failed, failed };
}

const node = (...args: string[]) =>
  promisify(execFile)(process.execPath, args, { cwd: repository, timeout: patienceMs });
const put = (...hosts: string[]) =>
  node(
    "bin/etcdctl",
    `--endpoints=${hosts.map((host) => `${host}:${clientPort}`).join()}`,
    "--command-timeout=15s",
    "put",
    "k",
    "v",
  );
const hostOf = (name: string): string => `127.0.0.${11 + names.indexOf(name as "a")}`;

function startMember(
  { command }: World,
  name: string,
  more: readonly string[],
  dataDirectory?: string,
  host = hostOf(name),
) {
  const flags = [`--initial-advertise-peer-urls=http://${name}.etcd:${peerPort}`, "--initial-cluster=", ...more];
  return Member.start({
    name,
    command,
    host,
    clientPort,
    peerPort,
    flags,
    readyTimeoutMs: patienceMs,
    ...(dataDirectory && { dataDirectory }),
  });
}

/** c is dead, its name has this fault, and b restarts: a and b must have a quorum again. */
const restartBeside =
  (fault: MockName | undefined) =>
  async (world: World): Promise<void> => {
    const [, b, c] = world.members;
    await c?.stop({ force: true });
    if (fault === undefined) world.dns.names.delete("c.etcd.svc.test");
    else world.dns.names.set("c.etcd.svc.test", fault);
    await b?.stop({ force: true });
    const readyMs = await b?.boot();
    // That includes an election, and a start on a busy machine.
    console.log(`  b was ready ${Math.round(readyMs ?? 0)} ms after its start`);
    await put("b.etcd");
  };

async function expectBothOrIpv4({ command }: World, hosts: readonly string[]): Promise<void> {
  for (const [any, more] of [
    ["0.0.0.0", []],
    ["[::]", []],
    ["0.0.0.0", ["--socket-reuse-port"]],
  ] as const) {
    const ports = { client: 22379, peer: 22380, metrics: 22381 };
    const flags = Object.entries(ports).map(([kind, port]) => `--listen-${kind}-urls=http://${any}:${port}`);
    const member = await Member.start({ name: "any", command, clientPort: ports.client, flags: [...flags, ...more] });
    try {
      for (const host of hosts) {
        for (const port of Object.values(ports)) await (await fetch(`http://${host}:${port}/version`)).text();
      }
    } finally {
      await member.close();
    }
  }
}

const checks: readonly (readonly [string, (world: World) => Promise<void>])[] = [
  [
    "members find each other by SRV records through the search list",
    async (world) => {
      for (const name of names) world.dns.names.set(`${name}.etcd.svc.test`, { addresses: [hostOf(name)] });
      for (const [service, port] of [
        ["server", peerPort],
        ["client", clientPort],
      ] as const) {
        world.dns.names.set(`_etcd-${service}._tcp.etcd.svc.test`, {
          services: names.map((name) => ({ target: `${name}.etcd.svc.test`, port })),
        });
      }
      world.members.push(
        ...(await Promise.all(names.map((name) => startMember(world, name, ["--discovery-srv=etcd"])))),
      );
    },
  ],
  ["etcdctl finds them so too", async () => void (await node("bin/etcdctl", "--discovery-srv=etcd", "put", "k", "v"))],
  ["the hosts file counts", async () => void (await put("listed"))],
  ["a restart while a dead member's name is slow", restartBeside({ addresses: [hostOf("c")], delayMs: 25_000 })],
  ["a restart while it does not exist", restartBeside(undefined)],
  ["a restart while it is unanswered", restartBeside({ fault: "drop" })],
  ["etcdctl with an unanswered endpoint beside a healthy one", async () => void (await put("c.etcd", "a.etcd"))],
  [
    "a program that leaves its client open ends",
    async () => {
      const endpoints = JSON.stringify([`c.etcd:${clientPort}`, `a.etcd:${clientPort}`]);
      const program = `import { EtcdClient } from "@etcd-ts/client";
        await new EtcdClient({ endpoints: ${endpoints}, dialTimeoutMs: 60_000 }).kv.put("k", "v");`;
      await node("--input-type=module", "-e", program);
    },
  ],
  [
    "a member that comes back at another address is found",
    async (world) => {
      const [, b, c] = world.members;
      world.dns.names.set("c.etcd.svc.test", { addresses: ["127.0.0.23"] });
      const cluster = `--initial-cluster=c=http://c.etcd:${peerPort}`;
      world.members.push(await startMember(world, "c", [cluster], c?.dataDirectory, "127.0.0.23"));
      await b?.stop();
      await put("a.etcd");
      await put("c.etcd");
    },
  ],
  [
    "a member stops at once while its lookups hang",
    async ({ dns, members: [a, , , c] }) => {
      dns.names.set("b.etcd.svc.test", { fault: "drop" });
      const startedMs = performance.now();
      await Promise.all([a?.stop(), c?.stop()]);
      assert.ok(performance.now() - startedMs < patienceMs);
    },
  ],
  ["unspecified addresses listen on both families", (world) => expectBothOrIpv4(world, ["127.0.0.1", "[::1]"])],
  [
    "and on IPv4 where IPv6 is off",
    (world) => {
      writeFileSync("/proc/sys/net/ipv6/conf/all/disable_ipv6", "1");
      return expectBothOrIpv4(world, ["127.0.0.1"]);
    },
  ],
];
