/** What happens to a cluster beside the faults of nemesis.ts. guarantees.ts says when each may happen, and what must follow. */

import { kv } from "@etcd-ts/api";
import type { TxnRequestInit } from "@etcd-ts/api/etcdserverpb";
import type { Node } from "../cluster.js";
import { damageMember, isDamaged } from "../damage.js";
import { bytesOf } from "../text.js";
import { bucketUrl, isFullBackup } from "./bucket.js";
import { deadlines, type IncidentKind } from "./guarantees.js";
import { playNeighbour } from "./neighbour.js";
import { ageKey } from "./node-host.js";
import { endpointsFlag } from "./operator.js";
import { playReplicaFaults } from "./replica-incident.js";
import { type Incident, type Scene, unlessEtcdError } from "./scene.js";
import { volumeIncidents } from "./volume-incidents.js";

const dayMs = 86_400_000;
const files = [/\/wal\//, /\/lmdb-|\/repair/, /\/index/, /backup-scratch/, /\/(CURRENT|STATE|JOIN|RECEIVED)/, /./];

export const incidents: Readonly<Record<IncidentKind, Incident>> = {
  ...volumeIncidents,
  neighbour: playNeighbour,
  "replica-faults": playReplicaFaults,

  async restart({ site, random, suspend }) {
    const node = random.pick(site.present);
    const { running } = node;
    let isClosed = false;
    const closed = (): void => {
      isClosed = true;
    };
    void site.stop(node).then(closed);
    const hasEnded = (): boolean => isClosed || node.running !== running;
    if (!(await site.until(deadlines.stopMs, hasEnded))) {
      // A fault may hold the stop up, but only for as long as it lasts.
      suspend();
      if (!(await site.until(deadlines.wholeMs, hasEnded))) site.report(`the stop of ${node.name} does not end`);
    }
    if (node.running === running) site.cluster.crash(node, { losesPower: false, downMs: random.exponential(1000) });
  },

  /** One member of three or more fails, which must cost the SDK's clients no lease and no read. */
  async "fail-one"({ site, random, recipes, calm }) {
    if (!site.has("sdk") || !(await calm()) || site.members.length < 3) return;
    await site.sleep(recipes.ttl * 1000 + 1000);
    const { cluster } = site;
    const node = random.pick(site.members.filter((each) => recipes.ttl > 3 || each !== cluster.leader));
    const [durationMs, announced] = [random.between(500, 14_000), recipes.announced];
    const how = random.pick(["freeze", "kill", "isolate", "hide", "damage"] as const);
    site.note(`${how} ${node.name} for ${durationMs} ms`);
    if (!site.has("maintenance")) recipes.healthySinceMs = site.world.now;
    if (how === "freeze") node.running?.incarnation.pause(durationMs);
    if (how === "kill") cluster.crash(node, { losesPower: true, downMs: durationMs });
    if (how === "isolate") site.isolate(node);
    if (how === "hide") for (const { cutFrom } of recipes.clients) cutFrom.add(node.name);
    if (how === "damage") damageMember(cluster, node, durationMs, random);
    await site.sleep(durationMs);
    if (announced !== undefined && recipes.announced !== announced && !site.has("maintenance"))
      site.report("the announcer has lost its key, with a healthy majority");
    recipes.healthySinceMs = Number.POSITIVE_INFINITY;
    cluster.fabric.heal();
    for (const { cutFrom } of recipes.clients) cutFrom.clear();
  },

  "slow-file": (scene) => disturbFiles(scene, { delayMs: scene.random.pick([100, 1000, 4000]), isFull: false }),
  "full-disk": (scene) => disturbFiles(scene, { delayMs: 0, isFull: true }),

  async defragment({ site, random }) {
    void site.tool().etcdctl([endpointsFlag([random.pick(site.present)]), "defrag"]);
  },

  async "clock-step"({ site, random }) {
    const stepMs = random.pick([-600_000, -5000, 5000, 7_200_000]);
    const nodes = random.chance(0.5) ? site.present : [site.cluster.leader ?? random.pick(site.present)];
    site.note(`the clocks of ${nodes.map(({ name }) => name)} step by ${stepMs} ms`);
    for (const { machine } of nodes) machine.wallOffsetMs += stepMs;
  },

  /** Longer than the default retention, and in all shorter than the cluster's. */
  async "days-pass"({ site }) {
    if (site.skippedMs >= 3 * 8 * dayMs) return;
    site.skippedMs += 8 * dayMs;
    for (const { machine } of site.cluster.nodes) machine.wallOffsetMs += 8 * dayMs;
  },

  async damage({ site, random }) {
    const intact = site.members.filter((node) => !isDamaged(node));
    const spared = random.pick(intact);
    for (const node of intact.filter((each) => each !== spared && random.chance(0.7)))
      site.note(damageMember(site.cluster, node, random.exponential(1000), random));
  },

  async "damage-all"({ site, random, calm, operator }) {
    if (!(await calm())) return;
    site.toleratesRefusal = true;
    for (const node of site.members) site.note(damageMember(site.cluster, node, random.exponential(1000), random));
    await operator.makeWhole({ mayHelp: true, patienceMs: 10_000 });
    // A cached block hides its damage until the next start, when no refusal would be expected any more.
    for (const node of site.members.filter(isDamaged)) site.cluster.crash(node, { losesPower: false, downMs: 100 });
    await operator.makeWhole({ mayHelp: true, patienceMs: 10_000 });
  },

  async "store-outage"({ site, random }) {
    const fault = random.pick(["is down", "is down", "is slow", "loses responses"] as const);
    site.note(`the bucket ${fault}`);
    site.bucket.fault = fault;
    site.world.schedule(random.exponential(5000), () => {
      if (site.bucket.fault === fault) site.bucket.fault = undefined;
    });
  },

  async "lose-backup"({ site, random, calm }) {
    const { backups, bucket, world } = site;
    // It takes over a minute, so it is rare.
    if (backups.lostAtMs > 0 || random.chance(0.7) || !(await calm())) return;
    const names = [...bucket.objects.keys()];
    const name = random.chance(0.7) ? names.findLast(isFullBackup) : random.pick(names);
    site.note(`the bucket loses ${name}`);
    bucket.objects.delete(name ?? "");
    bucket.fault = random.chance(0.7) ? "refuses full backups" : undefined;
    backups.lostAtMs = world.now;
    await site.sleep(deadlines.listingMs + 2000);
    await backups.checkReportedLag();
    bucket.fault = undefined;
    await backups.awaitCaughtUp();
  },

  /** It may fail or be refused. What it does to the store is checked there. */
  async "manual-backup"({ site, random }) {
    const encrypts = site.has("encryption") && random.chance(0.7);
    const tool = site.tool();
    site.backups.noteManualBackup(tool.env);
    await tool.etcdctl([
      ...[endpointsFlag([random.pick(site.present)]), "--command-timeout=5s", "backup", bucketUrl],
      ...(random.chance(0.6) ? ["--full"] : []),
      // Only a store that is encrypted already can know that it should be.
      ...(encrypts || (site.has("encryption") && site.bucket.objects.size < 3)
        ? [`--recipient=${ageKey.recipient}`]
        : []),
    ]);
  },

  async "disturb-clients"({ site, random, recipes, client }) {
    const how = random.pick(["pause", "cut off", "revoke"] as const);
    const durationMs = random.between(500, 6000);
    site.note(`${how} clients`);
    for (const { process, cutFrom } of recipes.clients.filter(() => random.chance(0.4))) {
      if (how === "pause") process.pause(durationMs);
      if (how === "cut off") for (const { name } of site.present) cutFrom.add(name);
      site.world.schedule(durationMs, () => cutFrom.clear());
    }
    const model = site.timeline?.model;
    if (how !== "revoke" || model === undefined) return;
    const held = model
      .range({ key: "", rangeEnd: "\0" }, model.revision)
      .filter(({ key, lease }) => lease !== 0n && key.includes("/"));
    for (const { key } of held.filter(() => random.chance(0.4))) {
      const { lease } = model.get(key, model.revision) ?? { lease: 0n };
      for (const other of held) if (other.lease === lease) recipes.tampered.add(other.key);
      await (random.chance(0.5) ? client.lease.revoke(lease) : client.kv.delete(key)).catch(unlessEtcdError);
    }
  },

  /** Concurrent transactions through one member, each of which takes the first free key. That member must admit no more than the limit. */
  async "exceed-quota"({ site, random, caller }) {
    const node = random.pick(site.members);
    const { running } = node;
    const { timeline } = site;
    const [name, limit] = [`t${Math.round(site.world.now)}`, 3];
    const prefix = `a-${name}-`;
    const set = await site
      .tool()
      .etcdctl([endpointsFlag([node]), "quota", "set", name, `--prefix=${prefix}`, `--keys=${limit}`]);
    await site.sleep(1000);
    if (set.exitCode !== 0 || node.running !== running || timeline === undefined) return;
    const put = (slot: number) =>
      ({ request: { kind: "requestPut", value: { key: bytesOf(prefix + slot) } } }) as const;
    const firstFree = (slot: number): TxnRequestInit => ({
      compare: [{ key: bytesOf(prefix + slot), targetUnion: { kind: "version", value: 0 } }],
      success: [put(slot)],
      failure: slot < 2 * limit ? [{ request: { kind: "requestTxn", value: firstFree(slot + 1) } }] : [],
    });
    const isNested = random.chance(0.5);
    const calls = Array.from({ length: 2 * limit }, (_, i) => (isNested ? firstFree(0) : { success: [put(i)] }));
    await Promise.all(calls.map((txn) => new Promise((done) => caller.unary(node, kv.txn, txn, 2000, done))));
    const { length } = timeline.model.range({ key: prefix, rangeEnd: `${prefix}~` }, timeline.model.revision);
    if (length > limit && node.running === running)
      site.report(`${node.name} has admitted ${length} keys under a quota of ${limit}`);
  },
};

async function disturbFiles({ site, random }: Scene, fault: { delayMs: number; isFull: boolean }): Promise<void> {
  const node: Node = (random.chance(0.5) ? site.cluster.leader : undefined) ?? random.pick(site.present);
  const paths = random.pick(files);
  site.note(`on ${node.name}, ${paths} has ${JSON.stringify(fault)}`);
  node.diskFaults = { ...node.diskFaults, files: { ...fault, paths } };
  site.world.schedule(random.exponential(3000), () => {
    node.diskFaults = { ...node.diskFaults, files: undefined };
  });
}
