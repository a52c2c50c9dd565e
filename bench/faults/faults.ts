/** The faults of one member, and the conditions that slow all members alike. */

import { op } from "@etcd-ts/client";
import type { Member } from "../../harness/member.js";
import { clientPort, type Site } from "./site.js";

export interface Fault {
  /** For `--only`. */
  readonly id: string;
  readonly name: string;
  readonly delaysSyncs?: boolean;
  /** The members mend it themselves, so doctor has nobody to name. */
  readonly passes?: boolean;
  /** `other` is the second member of a fault that needs two. */
  begin(site: Site, member: Member, other: Member): void;
}

const foreverMs = 3_600_000;

function syncs(id: string, name: string, disk: "wal" | "data", ms: number): Fault {
  return { id, name, delaysSyncs: true, begin: (site, member) => site.delaySyncs(member, disk, ms) };
}

function drops(id: string, name: string, matches: (address: string, other: string) => readonly string[]): Fault {
  return { id, name, begin: (site, member, other) => site.drop(...matches(member.host, other.host)) };
}

function stops(id: string, name: string, forMs: number, periodMs: number): Fault {
  const begin: Fault["begin"] = (site, { pid }) =>
    site.repeat(
      { forMs, periodMs },
      () => process.kill(pid, "SIGSTOP"),
      () => process.kill(pid, "SIGCONT"),
    );
  return { id, name, begin };
}

/** A member of etcd-ts serves on until 10,000 changes wait for the disk, which would take minutes under the usual load. */
function hangDataDisk(site: Site, member: Member, other: Member): void {
  site.delaySyncs(member, "data", foreverMs);
  const client = site.connect("root", [other]);
  const success = Array.from({ length: 100 }, (_, index) => op.put(`burst/${index}`, ""));
  const burst = async (): Promise<void> => {
    // The commit that hangs may take up to 10,000 of them with it.
    for (let i = 0; i < 250; i++) await client.kv.txn({ success });
  };
  void burst()
    .catch((error: unknown) => console.error(`  The burst of writes ended early: ${error}`))
    .finally(() => client.close());
}

const from = (address: string): string => `ip saddr ${address}`;
const to = (address: string): string => `ip daddr ${address}`;
const large = "ip length > 1450";

export const faults: readonly Fault[] = [
  syncs("wal-300", "WAL syncs take 300 ms", "wal", 300),
  syncs("wal-800", "WAL syncs take 800 ms", "wal", 800),
  syncs("wal-hangs", "WAL hangs", "wal", foreverMs),
  { id: "data-hangs", name: "Data disk hangs", delaysSyncs: true, begin: hangDataDisk },
  drops("large-out", "Large packets lost, outgoing", (own) => [`${from(own)} ${large}`]),
  drops("large-in", "Large packets lost, incoming", (own) => [`${to(own)} ${large}`]),
  drops("loss", "20 % of packets lost", (own) => [from(own), to(own)].map((way) => `${way} numgen random mod 5 0`)),
  drops("no-send", "Cannot send", (own) => [from(own)]),
  drops("no-receive", "Cannot receive", (own) => [to(own)]),
  drops("cut-link", "One link cut", (own, other) => [`${from(own)} ${to(other)}`, `${from(other)} ${to(own)}`]),
  { id: "bandwidth", name: "2 Mbit/s", begin: (site, member) => site.limitBandwidth(member, "2mbit") },
  {
    id: "connections",
    name: "Established connections dropped",
    passes: true,
    begin: (site, member) => site.drop(...site.connectionsOf(member)),
  },
  {
    id: "flapping",
    name: "Link down for 1.5 s of every 3",
    begin: (site, { host }) =>
      site.repeat(
        { forMs: 1500, periodMs: 3000 },
        () => site.drop(from(host), to(host)),
        () => site.drop(),
      ),
  },
  stops("stopped-700", "Stopped for 700 ms of each second", 700, 1000),
  stops("stopped-1500", "Stopped for 1.5 s of every 3", 1500, 3000),
  drops("client-port", "Client port unreachable", (own) => [`${to(own)} tcp dport ${clientPort}`]),
];

function onAll(begin: (site: Site, member: Member) => void): Fault["begin"] {
  return (site) => {
    for (const member of site.members) begin(site, member);
  };
}

export const slowAlike: readonly Fault[] = [
  {
    id: "all-syncs",
    name: "All syncs take 800 ms",
    delaysSyncs: true,
    begin: onAll((site, member) => site.delaySyncs(member, "both", 800)),
  },
  {
    id: "all-random-syncs",
    name: "All syncs take up to 1.5 s",
    delaysSyncs: true,
    begin: onAll((site, member) => site.delaySyncs(member, "both", 0, 1500)),
  },
  {
    id: "all-links",
    name: "All links have 2 Mbit/s",
    begin: onAll((site, member) => site.limitBandwidth(member, "2mbit")),
  },
  { id: "all-cpu", name: "All share a CPU with 8 busy processes", begin: (site) => site.shareCpu(8) },
];
