/** What operators do to volumes, releases and flags, by plan or by mistake. */

import type { EtcdClient } from "@etcd-ts/client";
import type { Node } from "../cluster.js";
import { databasesOf, isDamaged } from "../damage.js";
import { DatabaseContent } from "../sim-database.js";
import { DiskContent } from "../sim-disk.js";
import type { Machine } from "../sim-env.js";
import { type Contact, deadlines, knowsAtOnce } from "./guarantees.js";
import { type Incident, type Scene, unlessEtcdError } from "./scene.js";
import type { Site } from "./site.js";
import type { Timeline } from "./timeline.js";

type Volume = Pick<Machine, "databases" | "disk">;

/** A snapshot of the volume of a running member. */
export interface VolumeCopy extends Volume {
  readonly name: string;
  readonly memberId: bigint;
  readonly timeline: Timeline | undefined;
  readonly wasSoleVoter: boolean;
}

/** Undefined unless the member is an intact voter. */
export function copyVolume(site: Site, node: Node): VolumeCopy | undefined {
  const { name, member, serving } = node;
  if (member === undefined || !serving || member.isLearner || isDamaged(node) || site.canary.isFlipped)
    return undefined;
  const wasSoleVoter = member.membership.voters().length === 1;
  const copy = {
    name,
    memberId: member.memberId,
    timeline: site.timeline,
    wasSoleVoter,
    disk: new DiskContent(),
    databases: new Map(),
  };
  fill(copy, node.machine, (path) => path);
  return copy;
}

type Kind =
  | "wipe"
  | "resize"
  | "wipe-founder"
  | "old-copy"
  | "clone"
  | "leftover-force"
  | "upgrade"
  | "lose-quorum"
  | "restore"
  | "start-empty";

export const volumeIncidents: Readonly<Record<Kind, Incident>> = {
  async wipe({ site, random }) {
    site.note(
      site.autoOperator?.operate(random, random.pick(["wipe", "wipe", "lose log", "bar", "lose machine"])) ??
        "nothing is wiped",
    );
  },

  async resize({ site, random }) {
    site.note(site.autoOperator?.operate(random, "resize") ?? "the size stays");
  },

  async "wipe-founder"(scene) {
    const { site } = scene;
    if (site.options.join !== "one-url" || !(await scene.calm())) return;
    const founder = site.members.find((node) => site.autoOperator?.isFounder(node));
    if (founder === undefined) return;
    // Alone, it follows the flags of the last restore, which are refused if they are outdated or no history is current yet.
    site.toleratesRefusal ||= "restore-from" in site.flags;
    const node = await startApart(scene, founder);
    if (site.processOf(node)?.isOutsider !== true) return;
    // doctor must be critical. Only the operator can know which of the two clusters is the right one.
    await site.sleep(deadlines.reportMs + 1000);
    await scene.operator.makeWhole({ mayHelp: true, patienceMs: 0 });
    site.toleratesOutsider = false;
  },

  async "old-copy"(scene) {
    const { site, random } = scene;
    const { autoOperator } = site;
    if (autoOperator === undefined || !(await scene.calm())) return;
    const ownerOf = ({ name }: VolumeCopy): Node | undefined => site.members.find((node) => node.name === name);
    const copies = scene.copies.filter((copy) => copy.timeline === site.timeline && ownerOf(copy) !== undefined);
    if (copies.length === 0) return;
    // The oldest are the most different.
    const copy = random.chance(0.5) ? (copies[0] as VolumeCopy) : random.pick(copies);
    const owner = ownerOf(copy) as Node;
    site.note(
      `${copy.name} gets a copy of ${copy.memberId.toString(16)}${copy.wasSoleVoter ? ", the sole voter" : ""}`,
    );
    const prepare = (node: Node): void => {
      fill(node.machine, copy, (path) => path);
      site.toleratesRefusal = true;
      autoOperator.distrust(copy.memberId);
      if (copy.wasSoleVoter || copy.memberId !== owner.memberId) site.staleIds.set(node, copy.memberId);
    };
    const node = await startApart(scene, owner, prepare);
    const isDetected = await site.until(
      deadlines.meetingMs,
      () => site.processOf(node)?.isOutsider !== true || !site.processOf(node)?.isServing,
    );
    if (!isDetected) site.report(`${node.name} still serves its old copy, although it reaches the members`);
    site.toleratesOutsider = false;
  },

  async clone({ site, random }) {
    const source = random.pick(site.members);
    const copy = copyVolume(site, source);
    if (copy === undefined || source.member?.membership.voters().length !== site.members.length) return;
    const node = site.cluster.addNode(site.options.join === "domain" ? "etcd-6" : `c${site.cluster.nodes.length}`);
    site.note(`${node.name} starts on a clone of ${source.name}`);
    node.clusterSize = source.clusterSize;
    fill(node.machine, copy, (path) => path.replace(`/${source.name}`, `/${node.name}`));
    site.staleIds.set(node, copy.memberId);
    site.cluster.boot(node);
    await site.sleep(random.between(2000, 6000));
    if (!site.members.includes(node)) site.switchOff(node);
  },

  async "leftover-force"({ site, random, calm }) {
    if (!(await calm())) return;
    const node = random.pick(site.members);
    site.note(`${node.name} restarts with --force-new-cluster`);
    node.flags = { "force-new-cluster": "true" };
    site.cluster.crash(node, { losesPower: false, downMs: 200 });
    await site.until(deadlines.wholeMs, () => node.serving);
    node.flags = {};
  },

  /** From a release without checksums, one by one or all at once. One member's data may be wrong, and another's lost. */
  async upgrade({ site, random, calm, resume, suspend }) {
    if (!(await calm())) return;
    const nodes = site.members
      .map((node) => ({ node, rank: random.fraction() }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ node }) => node);
    const isRolling = random.chance(0.5);
    const flipped = nodes.length >= 3 && random.chance(0.7) ? nodes[0] : undefined;
    const lost =
      flipped !== undefined && !isRolling && site.autoOperator !== undefined && random.chance(0.7)
        ? nodes[1]
        : undefined;
    site.note(
      `${isRolling ? "rolling " : ""}upgrade of ${nodes.map(({ name }) => name)}; wrong: ${flipped?.name}, lost: ${lost?.name}`,
    );
    site.toleratesRefusal = true;
    for (const node of nodes) site.earlierReleases.add(node);
    for (const node of isRolling ? [] : nodes) site.switchOff(node);
    for (const node of nodes) {
      site.switchOff(node);
      await site.canary.makeEarlier(node, { flips: node === flipped });
      for (const [path] of node === lost ? databasesOf(node) : [])
        node.machine.databases.set(path, random.chance(0.7) ? DatabaseContent.unreadable() : DatabaseContent.lost());
      node.wasDamaged ||= site.canary.isFlipped || node === lost;
      site.earlierReleases.delete(node);
      site.switchOn(node);
      await site.sleep(random.exponential(node === lost ? 6000 : 1500));
      if (!isRolling || !random.chance(0.5)) continue;
      for (const each of [node, random.pick(nodes)])
        site.cluster.crash(each, { losesPower: false, downMs: each === node ? 100 : 3000 });
      await site.sleep(3000);
    }
    if (flipped !== undefined) return;
    resume();
    await site.sleep(1000);
    suspend();
  },

  async "lose-quorum"({ site, random, calm, operator, client }) {
    if (!(await calm())) return;
    const founders = site.members.filter((node) => site.autoOperator?.isFounder(node));
    if (founders.length === 0) return;
    const survivor = random.pick(founders);
    const lags = site.replicas.nodes.length > 0 && random.chance(0.5);
    if (lags) {
      site.note(`${survivor.name} falls behind the replicas`);
      site.isolate(survivor);
      void client.kv.put("lag", "").catch(unlessEtcdError);
      const isAhead = ({ member }: Node): boolean =>
        (member?.committedIndex ?? 0) > (survivor.running?.log?.lastIndex() ?? 0);
      await site.until(4 * site.options.electionMs, () => site.replicas.nodes.some(isAhead));
      site.cluster.fabric.heal();
    }
    site.note(`only ${survivor.name} keeps its volume`);
    for (const node of site.members) if (node !== survivor) site.autoOperator?.replace(node, random.exponential(1000));
    await operator.makeWhole({ mayHelp: true, patienceMs: 5000 });
  },

  async restore({ site, random, operator, suspend }) {
    suspend();
    site.bucket.fault = undefined;
    await operator.restore(random);
  },

  /** With the same flags, so that the new cluster has the id of the old one. */
  async "start-empty"({ site, random, client, suspend }) {
    suspend();
    for (const name of Object.keys(site.flags)) if (name.startsWith("restore-")) delete site.flags[name];
    const former = site.timeline;
    if (former === undefined || former.clusterId !== site.timelines[0]?.clusterId) return;
    const abandoned = site.flags["abandon-history"]?.split(",") ?? [];
    const hasBackups = (await site.backups.historyIds()).some((id) => !abandoned.includes(id));
    site.loseCluster(random);
    if (!site.has("backup")) return;
    const abandons = random.chance(0.3);
    site.bucket.fault = abandons ? undefined : "is down";
    await site.sleep(deadlines.reportMs + 5000);
    const restartAll = (): void => {
      for (const node of site.present) site.cluster.crash(node, { losesPower: false, downMs: 100 });
    };
    if (site.expected === undefined)
      return site.report(hasBackups || !abandons ? "an empty cluster was founded beside its backup store" : undefined);
    if (abandons) {
      // The flag stays set, and must not act at the next loss.
      site.flags["abandon-history"] = (await site.backups.historyIds()).join();
      return restartAll();
    }
    // It starts without backups, and gets them after a restart at which no position shows that it is another cluster.
    const backupFlags = Object.entries(site.flags).filter(([name]) => /^(backup|abandon)-/.test(name));
    for (const [name] of backupFlags) delete site.flags[name];
    restartAll();
    await site.until(deadlines.wholeMs, () => site.expected === undefined);
    await overtake(site, former, client);
    await site.sleep(2000);
    Object.assign(site.flags, Object.fromEntries(backupFlags));
    restartAll();
    site.bucket.fault = undefined;
  },
};

/**
 * Replaces a member's volume, and starts it while it reaches all, some or none of the others. Resolves when all reach
 * each other again.
 */
async function startApart({ site, random }: Scene, former: Node, prepare?: (node: Node) => void): Promise<Node> {
  const { cluster, options } = site;
  const others = site.members.filter((node) => node !== former);
  site.switchOff(former);
  // Meanwhile the others get all that it has acknowledged, and elect a leader.
  await site.sleep(4 * options.electionMs);
  const node = site.autoOperator?.replace(former, 100) as Node;
  prepare?.(node);
  const contact = random.pick<Contact>(["all members", "all but one", "nobody"]);
  const apartMs = random.between(4000, 15_000);
  const down = contact === "all but one" ? random.pick(others) : undefined;
  site.note(`${node.name} starts, and reaches ${contact} for ${apartMs} ms`);
  site.toleratesOutsider = !knowsAtOnce(contact);
  if (down !== undefined) cluster.crash(down, { losesPower: false, downMs: apartMs });
  if (contact === "nobody") site.isolate(node);
  await site.sleep(apartMs);
  cluster.fabric.heal();
  return node;
}

/** Writes until the cluster has a higher revision than an earlier one, and at least an entry for each revision more. */
async function overtake(site: Site, { model: former }: Timeline, { kv }: EtcdClient): Promise<void> {
  const { model } = site.timeline as Timeline;
  const deadline = site.world.now + 20_000;
  while (site.world.now < deadline) {
    const lacksEntries = model.index - model.revision < former.index - former.revision;
    if (!lacksEntries && model.revision > former.revision) return;
    const write = () => (lacksEntries ? kv.delete("absent") : kv.put("twin", "")).catch(unlessEtcdError);
    await Promise.all([site.sleep(100), ...Array.from({ length: 8 }, write)]);
  }
}

export function fill(target: Volume, source: Volume, rename: (path: string) => string): void {
  target.disk.copyFrom(source.disk, rename);
  for (const [path, content] of source.databases) target.databases.set(rename(path), content.copy());
}
