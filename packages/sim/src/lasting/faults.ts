/** Brings about the faults of kinds.ts. */

import type { Cluster, Node } from "../cluster.js";
import type { SimRandom } from "../random.js";
import { type DiskFaults, quietDisk } from "../sim-disk.js";
import type { LinkLimits } from "../sim-links.js";
import type { LastingFault } from "./kinds.js";

export interface FaultSite {
  readonly cluster: Cluster;
  readonly random: SimRandom;
  /** The faulty member, or the leader if all are slow. */
  readonly victim: Node;
  /** The world's time at which the fault ends. The caller then heals the disks and the network. */
  readonly endsAt: number;
}

const wal = /\.wal$/;
const database = /lmdb/;
const bytesPerMsOfMegabit = 125;

export function inflict(kind: LastingFault, site: FaultSite): void {
  const { cluster, random, victim, endsAt } = site;
  const { world, fabric, nodes } = cluster;
  const { host } = victim.machine;
  const others = nodes.filter((node) => node !== victim).map(({ machine }) => machine.host);
  const limit = (limits: LinkLimits, hosts: readonly string[] = [host]): void => {
    for (const each of hosts) fabric.links.limit(each, limits);
  };
  const setDisks = (faults: DiskFaults, struck: readonly Node[] = [victim]): void => {
    for (const node of struck) node.diskFaults = faults;
  };
  const setLinks = (change: "cut" | "join", peers: readonly string[]): void => {
    for (const peer of peers) fabric[change](host, peer);
    for (const peer of peers) fabric[change](peer, host);
  };
  switch (kind) {
    case "large-packets-out":
      return limit({ sentPacketBytesMax: 1450 });
    case "large-packets-in":
      return limit({ receivedPacketBytesMax: 1450 });
    case "packet-loss":
      return limit({ lossChance: 0.2 });
    case "cut-link":
      return setLinks("cut", [random.pick(others)]);
    case "thin-link":
      return limit({ bytesPerMs: 2 * bytesPerMsOfMegabit });
    case "stopped-often":
      return repeat(site, () => stop(victim, 700, 300));
    case "stopped-long":
      return repeat(site, () => stop(victim, 1500, 1500));
    case "database-hangs":
      return setDisks(delayed(database, endsAt - world.now));
    case "wal-hangs":
      return setDisks(delayed(wal, endsAt - world.now));
    case "wal-slow":
      return setDisks(delayed(wal, random.pick([300, 800])));
    case "cannot-send":
      for (const peer of others) fabric.cut(host, peer);
      return;
    case "cannot-receive":
      for (const peer of others) fabric.cut(peer, host);
      return;
    case "flapping-link":
      return repeat(site, () => {
        setLinks(fabric.isCut(host, others[0] ?? "") ? "join" : "cut", others);
        return 500 + random.exponential(1500);
      });
    case "slow-disks":
      return setDisks(delayed(/./, random.pick([300, 800])), nodes);
    case "erratic-disks":
      return repeat(site, () => {
        for (const node of nodes) setDisks(delayed(/./, random.fraction() * 1500), [node]);
        return 100;
      });
    case "slow-databases":
      return setDisks(delayed(database, random.pick([1000, 4000])), nodes);
    case "saturated-links":
      return limit({ bytesPerMs: random.pick([1, 2]) * bytesPerMsOfMegabit }, [host, ...others]);
    case "lossy-links":
      return limit({ lossChance: 0.05 }, [host, ...others]);
    case "short-of-cpu":
      for (const node of nodes) repeat(site, () => stop(node, random.fraction() * 400, random.exponential(4)));
      return;
    case "distant-leader":
      return setDistance(site, [host], random.pick([50, 150, 300]));
    case "distant-members":
      return setDistance(site, [host, ...others], random.pick([25, 75, 150]));
  }
}

function delayed(paths: RegExp, delayMs: number): DiskFaults {
  return { ...quietDisk, files: { paths, delayMs, isFull: false } };
}

function setDistance({ cluster: { fabric, world }, endsAt }: FaultSite, hosts: readonly string[], ms: number): void {
  for (const host of hosts) fabric.setDistance(host, ms);
  world.schedule(endsAt - world.now, () => {
    for (const host of hosts) fabric.setDistance(host, 0);
  });
}

/** `step` returns the time until its next call. */
function repeat(site: FaultSite, step: () => number): void {
  const { world } = site.cluster;
  if (world.now < site.endsAt) world.schedule(step(), () => repeat(site, step));
}

function stop(node: Node, stoppedMs: number, runningMs: number): number {
  node.running?.incarnation.pause(stoppedMs);
  return stoppedMs + runningMs;
}
