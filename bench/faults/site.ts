/** Three secured members, each on a host of its own, and the means to disturb their links, disks and processes. */

import { execFileSync, spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { EtcdClient } from "@etcd-ts/client";
import { type Host, Network } from "../../harness/cluster/network.js";
import { Member } from "../../harness/member.js";
import type { Security } from "../secured.js";
import { compileSlowSyncs, slowSyncs } from "../slow-syncs.js";

export const clientPort = 2379;
const peerPort = 2380;
export const keyPrefix = "load/";

/** Makes the hosts, and compiles the wrapper. Call it once, in a network namespace that ends with this process. */
export function prepareHosts(): readonly Host[] {
  compileSlowSyncs();
  const network = Network.create();
  const hosts = [network.addHost(), network.addHost(), network.addHost()];
  // Otherwise the filters would see several packets as one.
  for (const { command } of hosts) run([...command, "ip", "link", "set", "eth0", "gso_max_segs", "1"]);
  for (const { ifname } of JSON.parse(run(["ip", "-json", "link"])) as { ifname: string }[]) {
    run(["ip", "link", "set", ifname, "gso_max_segs", "1"]);
  }
  return hosts;
}

export interface SiteOptions {
  readonly hosts: readonly Host[];
  readonly security: Security;
  readonly directory: string;
  /** One for each host. The first member leads. */
  readonly commands: readonly (readonly string[])[];
  /** Whether `delaySyncs` is needed. Its wrapper slows each write a little. */
  readonly delaysSyncs: boolean;
}

export class Site {
  readonly members: Member[] = [];
  readonly #options: SiteOptions;
  readonly #directory: string;
  readonly #undo: (() => void)[] = [];

  constructor(options: SiteOptions) {
    this.#options = options;
    this.#directory = mkdtempSync(join(options.directory, "faults-"));
  }

  async start(): Promise<void> {
    const { hosts, security, commands, delaysSyncs } = this.#options;
    const urlOf = ({ address }: Host): string => `https://${address}:${peerPort}`;
    const cluster = hosts.map((host, index) => `${nameOf(index)}=${urlOf(host)}`).join();
    const starting = hosts.map((host, index) => {
      const name = nameOf(index);
      const wrapper = delaysSyncs ? [slowSyncs, this.#pathOf(name, "control")] : [];
      const flags = [
        ...[`--listen-peer-urls=${urlOf(host)}`, `--initial-advertise-peer-urls=${urlOf(host)}`],
        ...[`--initial-cluster=${cluster}`, `--wal-dir=${this.#pathOf(name, "wal")}`, "--log-level=info"],
      ];
      const command = [...host.command, ...wrapper, ...(commands[index] ?? [])];
      const place = { directory: this.#directory, dataDirectory: this.#pathOf(name, "data"), host: host.address };
      return Member.start(security.withTls({ name, command, flags, clientPort, peerPort, ...place }));
    });
    this.members.push(...(await Promise.all(starting)));
    await security.enableAuthentication(this.member(0), keyPrefix);
    await this.#makeFirstLead();
  }

  member(index: number): Member {
    const member = this.members[index];
    if (member === undefined) throw new Error(`there is no member ${index}`);
    return member;
  }

  connect(who: "user" | "root", members: readonly Member[]): EtcdClient {
    return new EtcdClient({ endpoints: members.map(urlOfClients), tls: this.#options.security.tlsOf(who) });
  }

  /** Drops the packets that match one of the nftables expressions, instead of those before. The sender does not learn of it. */
  drop(...matches: readonly string[]): void {
    const rules = matches.map((match) => `iif != lo ${match} drop\n`).join("");
    const table = `table ip faults\ndelete table ip faults\ntable ip faults { chain input {\ntype filter hook input priority 0\n${rules}}\n}\n`;
    const file = join(this.#directory, "rules");
    writeFileSync(file, table);
    for (const command of [[], ...this.#options.hosts.map((host) => host.command)])
      run([...command, "nft", "-f", file]);
  }

  /** The member's TCP connections, as expressions for `drop`. */
  connectionsOf(member: Member): readonly string[] {
    const listed = run([...this.#hostOf(member).command, "ss", "-Htn", "state", "established"]);
    return [...listed.matchAll(/([\d.]+)\]?:(\d+)\s+\S*?([\d.]+)\]?:(\d+)/g)].flatMap(
      ([, own, ownPort, other, port]) => [
        `ip saddr ${own} tcp sport ${ownPort} ip daddr ${other} tcp dport ${port}`,
        `ip daddr ${own} tcp dport ${ownPort} ip saddr ${other} tcp sport ${port}`,
      ],
    );
  }

  /** Limits what the member sends. */
  limitBandwidth(member: Member, rate: string): void {
    const tc = [...this.#hostOf(member).command, "tc", "qdisc"];
    run([...tc, "add", "dev", "eth0", "root", "tbf", "rate", rate, "burst", "16kb", "latency", "400ms"]);
    this.#undo.push(() => run([...tc, "del", "dev", "eth0", "root"]));
  }

  delaySyncs({ name }: Member, disk: "wal" | "data" | "both", msMin: number, msMax = msMin): void {
    writeFileSync(
      this.#pathOf(name, "control"),
      `${this.#pathOf(name, disk === "both" ? "" : disk)} ${msMin} ${msMax}`,
    );
  }

  /** Calls `begin` now and in each period, and `end` `forMs` later. */
  repeat({ forMs, periodMs }: { forMs: number; periodMs: number }, begin: () => void, end: () => void): void {
    let ending: NodeJS.Timeout;
    const once = (): void => {
      begin();
      ending = setTimeout(end, forMs);
    };
    once();
    const period = setInterval(once, periodMs);
    this.#undo.push(() => {
      clearInterval(period);
      clearTimeout(ending);
    });
  }

  /** Puts all members on one CPU with so many busy processes, at the lowest priority, so that the clients are not slowed. */
  shareCpu(busyCount: number): void {
    const cpu = /list: (\d+)/.exec(run(["taskset", "-cp", String(process.pid)]))?.[1] ?? "0";
    const busy = Array.from({ length: busyCount }, () =>
      spawn("sh", ["-c", "while :; do :; done"], { stdio: "ignore" }),
    );
    for (const child of busy) this.#undo.push(() => child.kill("SIGKILL"));
    for (const { pid } of [...busy, ...this.members]) {
      run(["sh", "-c", `taskset -acp ${cpu} ${pid} && renice -n 19 -p $(ls /proc/${pid}/task)`]);
    }
  }

  async close({ keepsFiles }: { readonly keepsFiles: boolean }): Promise<void> {
    for (const undo of this.#undo) undo();
    this.drop();
    await Promise.all(this.members.map((member) => member.stop({ force: true })));
    if (keepsFiles) console.error(`The logs and the data are in ${this.#directory}`);
    else rmSync(this.#directory, { recursive: true });
  }

  async #makeFirstLead(): Promise<void> {
    const client = this.connect("root", this.members);
    const statusOf = (member: Member) => client.maintenance.status({ endpoint: urlOfClients(member) });
    const { header, leader } = await statusOf(this.member(0));
    for (const member of this.members.slice(1)) {
      if ((await statusOf(member)).header.memberId !== leader) continue;
      await client.maintenance.moveLeader(header.memberId, { endpoint: urlOfClients(member) });
    }
    while ((await statusOf(this.member(0))).leader !== header.memberId) await delay(50);
    client.close();
  }

  #hostOf(member: Member): Host {
    return this.#options.hosts[this.members.indexOf(member)] as Host;
  }

  #pathOf(name: string, part: string): string {
    return join(this.#directory, `${name}.${part}`);
  }
}

export function urlOfClients({ endpoint }: Member): string {
  return `https://${endpoint}`;
}

function nameOf(index: number): string {
  return `member-${index + 1}`;
}

function run([program = "", ...args]: readonly string[]): string {
  return execFileSync(program, args, { encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
}
