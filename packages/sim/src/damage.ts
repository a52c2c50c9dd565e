/**
 * Damage to the stored rows of a member, below its checksums and whatever their layout. One member is damaged at a
 * time, and only while another voter has started: the cluster must then repair it without an operator.
 */

import { emptyBytes } from "@etcd-ts/api";
import { isDamage, tableNames } from "@etcd-ts/server/internal";
import type { Cluster, Node } from "./cluster.js";
import type { SimRandom } from "./random.js";
import { DatabaseContent, type RowDamage } from "./sim-database.js";

const kinds: readonly (RowDamage | "lost database")[] = [
  "flipped bit",
  "flipped bit",
  "missing row",
  "stale row",
  "lost database",
];
/** How long damage that no request meets stays unnoticed, on average. */
const scrubMs = 2000;

/** Damages `drawn`, or the member that is damaged already. Returns what was done, in words. */
export function injectDamage(cluster: Cluster, drawn: Node, downMs: number, random: SimRandom): string {
  const node = cluster.nodes.find((one) => !one.removed && isDamaged(one)) ?? drawn;
  const voters = Math.min(...cluster.serving.map((one) => one.member?.membership.startedVoterCount() ?? 0));
  return voters < 2 ? "no damage" : damageMember(cluster, node, downMs, random);
}

/** Returns what was done, in words. */
export function damageMember(cluster: Cluster, node: Node, downMs: number, random: SimRandom): string {
  const [live, ...others] = databasesOf(node);
  if (node.member === undefined || !node.serving || live === undefined || others.length > 0) return "no damage";
  const [path, content] = live;
  const kind = random.pick(kinds);
  node.wasDamaged = true;
  if (kind === "lost database" || random.chance(0.3)) cluster.crash(node, { losesPower: random.chance(0.5), downMs });
  if (kind === "lost database") node.machine.databases.set(path, DatabaseContent.lost());
  else content.damage(kind, random);
  cluster.world.schedule(random.exponential(scrubMs), () => scrub(node));
  return `damage ${node.name}: ${kind}${node.serving ? "" : `, down for ${downMs.toFixed(0)} ms`}`;
}

/** Kills a serving member. At its next start its databases are empty, or the file that names the live one is missing. */
export function loseFile(cluster: Cluster, node: Node, kind: "lose-database" | "lose-current", downMs: number): void {
  if (!node.serving || cluster.nodes.some((other) => other !== node && isDamaged(other))) return;
  node.wasDamaged = true;
  cluster.crash(node, { losesPower: false, downMs });
  const { databases, disk } = node.machine;
  if (kind === "lose-database") {
    const lost = new Map(databases);
    for (const path of lost.keys()) databases.set(path, DatabaseContent.lost());
    node.putBack = () => {
      for (const [path, content] of lost) databases.set(path, content);
    };
    return;
  }
  const path = `/${node.name}/member/CURRENT`;
  const current = disk.files.get(path);
  if (current === undefined) return;
  disk.files.delete(path);
  node.putBack = () => disk.files.set(path, current);
}

/** Whether it may hold damage that it has not repaired. */
export function isDamaged(node: Node): boolean {
  return node.member?.quarantine.finding !== undefined || databasesOf(node).some(([, content]) => content.isDamaged);
}

/** Reads all rows, as the member's scrubber does in steps. */
export function scrub({ member, running, wasDamaged }: Node): void {
  if (member === undefined || !wasDamaged || running?.incarnation.paused !== false) return;
  try {
    for (const table of tableNames.keys()) member.database.scan(table, emptyBytes, undefined, () => true);
  } catch (error) {
    if (!isDamage(error)) throw error;
  }
}

/** Without those that a repair is building or has moved aside. */
export function databasesOf(node: Node): readonly (readonly [string, DatabaseContent])[] {
  return [...node.machine.databases].filter(([path]) => /^\/[^/]+\/member\/lmdb-\d+$/.test(path));
}
