/**
 * A second cluster beside the site's. It has the same join token, which also stands for a shared CA. It may have a dead
 * member's address, answer for a member's name, write to the same backup store, or have been forced on a copy of a
 * volume. The site's cluster must lose no member and no availability to it; the usual checkers watch over the writes.
 */

import { MemberMetrics } from "@etcd-ts/server/internal";
import { Cluster, type LaunchParts, type Node, type Running } from "../cluster.js";
import type { SimRandom } from "../random.js";
import type { Bucket } from "./bucket.js";
import { canaryKey } from "./canary.js";
import { deadlines } from "./guarantees.js";
import { MemberProcess } from "./member-process.js";
import type { Scene } from "./scene.js";
import type { Site } from "./site.js";
import { copyVolume, fill, type VolumeCopy } from "./volume-incidents.js";

interface Plan {
  /** Its first member is forced on this copy. Otherwise it is founded empty. */
  readonly copy: VolumeCopy | undefined;
  /** The member whose address its first member has. */
  readonly dead: Node | undefined;
  readonly size: number;
  readonly sharesStore: boolean;
}

export async function playNeighbour(scene: Scene): Promise<void> {
  const { site, random } = scene;
  if (!(await scene.calm())) return;
  const plan = drawPlan(site, random);
  const { copy, dead, size, sharesStore } = plan;
  site.note(`a neighbour of ${size}; copy of: ${copy?.name}, address of: ${dead?.name}, same store: ${sharesStore}`);
  const members = site.members.filter((node) => node !== dead);
  const ids = members.map(({ memberId }) => memberId).join();
  if (dead !== undefined) site.switchOff(dead);
  await site.sleep(4 * site.options.electionMs);
  const neighbour = new Neighbour(site, random, plan);
  await expectUndisturbed(scene, members, async () => {
    await neighbour.start();
    const [at, name] = [random.pick(members).machine.host, random.pick(members).machine.host];
    if (random.chance(0.5)) site.cluster.fabric.resolve({ at, name, to: neighbour.host });
    await site.sleep(3000);
    site.cluster.fabric.resolve({ at, name, to: name });
  });
  for (const node of random.chance(0.5) ? members : [random.pick(members)])
    site.cluster.crash(node, { losesPower: false, downMs: random.exponential(300) });
  if (!(await site.until(deadlines.wholeMs, () => members.every(({ serving }) => serving))))
    return site.report("a member does not come back beside a neighbour");
  await expectUndisturbed(scene, members, () => site.sleep(3000));
  // A spare may have replaced a member that was slow to restart.
  const hasSpare = site.present.length > members.length;
  if (!hasSpare && members.map(({ memberId }) => memberId).join() !== ids)
    site.report("a member has lost its id to a neighbour");
  if (sharesStore) await site.backups.awaitCaughtUp();
  neighbour.remove();
  if (dead !== undefined) site.switchOn(dead);
}

function drawPlan(site: Site, random: SimRandom): Plan {
  const source = random.pick(site.members);
  // Two sole founders at one address would have one name.
  const { join, members } = site.options;
  const hasSoleFounder = join === "one-url" || (join === "urls" && members === 1);
  const others = site.members.filter(
    (node) => node !== source && !(hasSoleFounder && site.autoOperator?.isFounder(node)),
  );
  return {
    copy: random.chance(0.5) ? copyVolume(site, source) : undefined,
    dead: site.members.length >= 3 && random.chance(0.5) ? random.pick(others) : undefined,
    size: random.pick([1, 2, 3]),
    sharesStore: site.situation.hasBackup && random.chance(0.5),
  };
}

/** While `work` lasts, no member may exit, and linearizable reads must succeed. */
async function expectUndisturbed(
  { site, client }: Scene,
  members: readonly Node[],
  work: () => Promise<void>,
): Promise<void> {
  const lives = members.map(({ running }) => running);
  let isOver = false;
  const watch = async (): Promise<void> => {
    while (!isOver) {
      await site.sleep(500);
      await client.kv
        .get(canaryKey)
        .catch((error: unknown) => site.report(`a read fails beside a neighbour: ${error}`));
      const lost = members.find(({ running }, index) => running !== lives[index]);
      if (lost !== undefined) site.report(`${lost.name} has exited beside a neighbour`);
    }
  };
  const worked = work().finally(() => {
    isOver = true;
  });
  await Promise.all([worked, watch()]);
}

class Neighbour {
  readonly #site: Site;
  readonly #plan: Plan;
  readonly #cluster: Cluster;
  readonly #bucket: Bucket;
  readonly #first: Node;
  readonly #nodes: readonly Node[];
  /** What the founder at the dead member's address has last given as its reason to wait. */
  #reasonToWait = "";
  /** Founders without data would wait beside the site's backups, so they get the store's flags only once they have a cluster. */
  #hasStoreFlags: boolean;

  constructor(site: Site, random: SimRandom, plan: Plan) {
    this.#site = site;
    this.#plan = plan;
    this.#hasStoreFlags = plan.sharesStore && plan.copy !== undefined;
    this.#bucket = site.bucket.forNeighbour();
    this.#cluster = new Cluster(site.world, random.split("neighbour"), site.options, {
      fabric: site.cluster.fabric,
      metrics: () => new MemberMetrics({ extensive: false }),
      violation: (reason) => site.report(`the neighbour's ${reason}`),
      launch: (node, running, parts) => this.#launch(node, running, parts),
      iterationEnded: () => {},
      log: ({ name }, level, message, fields) => {
        if (message.endsWith("waiting to found or join a cluster") && name === plan.dead?.name)
          this.#reasonToWait = String(fields?.["reason"]);
        site.say(() => `neighbour ${name} ${level} ${message} ${JSON.stringify(fields)}`);
      },
    });
    this.#first = this.#cluster.addNode(plan.dead?.name ?? "x1");
    this.#nodes = [this.#first, ...["x2", "x3"].slice(0, plan.size - 1).map((name) => this.#cluster.addNode(name))];
  }

  get host(): string {
    return this.#first.machine.host;
  }

  /** Resolves when it has its size, or when the deadline for that has passed. */
  async start(): Promise<void> {
    const [site, first, nodes] = [this.#site, this.#first, this.#nodes];
    const { copy, size } = this.#plan;
    for (const node of nodes) {
      node.flags = { join: (copy === undefined ? nodes : [first]).map(({ peerUrl }) => peerUrl).join() };
      node.clusterSize = copy !== undefined && node === first ? 1 : size;
      node.machine.wallOffsetMs = site.skippedMs;
    }
    if (copy !== undefined) await this.#force(copy);
    for (const node of nodes) this.#cluster.boot(node);
    const isApart = ({ serving, member }: Node): boolean =>
      serving &&
      member?.membership.voters().length === size &&
      member.membership.members().every(({ peerUrls }) => nodes.some(({ peerUrl }) => peerUrls.includes(peerUrl)));
    if (await site.until(deadlines.wholeMs, () => nodes.every(isApart))) return this.#addStoreFlags();
    // A replica gives no cluster name, so a founder that it lists cannot tell it from a survivor of its own cluster.
    const waitsForReplica = site.replicas.nodes.some(({ peerUrl }) => this.#reasonToWait.includes(peerUrl));
    if (!waitsForReplica) site.report("the neighbour does not form a cluster of its own");
  }

  /** Its team switches it off, and deletes its backups. */
  remove(): void {
    for (const node of this.#nodes) {
      node.removed = true;
      this.#cluster.crash(node, { losesPower: false, downMs: 0 });
    }
    this.#site.bucket.removeNeighbour();
  }

  #addStoreFlags(): void {
    if (this.#hasStoreFlags || !this.#plan.sharesStore) return;
    this.#hasStoreFlags = true;
    for (const node of this.#nodes) this.#cluster.crash(node, { losesPower: false, downMs: 0 });
  }

  async #force(copy: VolumeCopy): Promise<void> {
    const [site, first] = [this.#site, this.#first];
    fill(first.machine, copy, (path) => path.replace(`/${copy.name}`, `/${first.name}`));
    first.flags = { ...first.flags, "force-new-cluster": "true" };
    // At a member's address the quorum would call, and the flag would be ignored.
    if (this.#plan.dead !== undefined) site.isolate(first);
    this.#cluster.boot(first);
    await site.until(deadlines.wholeMs, () => first.serving);
    site.cluster.fabric.heal();
  }

  #launch(node: Node, running: Running, parts: LaunchParts): void {
    const site = this.#site;
    const shared = Object.entries(site.flags).filter(([flag]) => this.#hasStoreFlags && flag.startsWith("backup-"));
    new MemberProcess(node, running).start({
      ...{ ...parts, loader: site.loader, bucket: this.#bucket },
      flags: Object.fromEntries(shared),
      isEarlierRelease: () => false,
      isBehindRecovery: () => false,
      opened: () => {},
      ended: (error) => site.report(`the neighbour's ${node.name} exits: ${error.message}`),
    });
  }
}
