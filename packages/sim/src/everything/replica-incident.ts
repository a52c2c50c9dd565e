/** The replicas suffer one fault after another while the voters have none. The voters must not notice. */

import type { Node } from "../cluster.js";
import { strikeReplica } from "../replica-faults.js";
import { VoterProbe } from "../voter-probe.js";
import { deadlines } from "./guarantees.js";
import { type Scene, unlessEtcdError } from "./scene.js";

/** Members compare the hashes of compactions every two seconds. */
const hashCheckMs = 5000;

export async function playReplicaFaults(scene: Scene): Promise<void> {
  const { site, random, caller } = scene;
  if (!(await scene.calm())) return;
  const disturbedMs = site.cluster.fabric.disturbedUntil - site.world.now;
  // A connection between voters that has been silent may also cause an election.
  if (disturbedMs > 0) await site.sleep(disturbedMs + 2 * site.options.electionMs);
  if (site.replicas.nodes.length === 0) return;
  const probe = new VoterProbe(site.cluster, site.options, { caller, violation: (reason) => site.report(reason) });
  probe.start(site.members);
  if (random.chance(0.6)) await giveWrongValue(scene, random.pick(site.replicas.nodes));
  let endsAtMs = 0;
  for (let left = random.between(1, 4); left > 0 && site.replicas.nodes.length > 0; left--) {
    const durationMs = random.between(300, 6000);
    site.note(strikeReplica(site.cluster, random.pick(site.replicas.nodes), durationMs, random));
    endsAtMs = Math.max(endsAtMs, site.world.now + durationMs);
    await site.sleep(random.exponential(1000));
  }
  await site.sleep(Math.max(0, endsAtMs - site.world.now) + 1000);
  probe.stop();
}

/**
 * The replica starts on data that no checksum shows to be wrong. It finds that itself, unless it acts as an earlier
 * release. Then the leader finds it, and the replica cannot repair itself until its next start. Beside a sole voter it
 * keeps its data until the operator follows doctor.
 */
async function giveWrongValue(scene: Scene, node: Node): Promise<void> {
  const { site, random, client } = scene;
  const isEarlier = random.chance(0.7);
  site.note(`${node.name} gets a wrong value${isEarlier ? ", and cannot repair itself" : ""}`);
  site.switchOff(node);
  await site.canary.makeEarlier(node, { flips: true });
  node.wasDamaged = true;
  if (isEarlier) site.earlierReleases.add(node);
  site.switchOn(node);
  await site.until(deadlines.wholeMs, () => node.serving || node.removed);
  await client.kv.compact(site.timeline?.model.revision ?? 1).catch(unlessEtcdError);
  await site.sleep(hashCheckMs);
  site.earlierReleases.delete(node);
  site.cluster.crash(node, { losesPower: false, downMs: 100 });
  if (site.members.length === 1) await settleDispute(scene, node);
}

async function settleDispute({ site, operator }: Scene, node: Node): Promise<void> {
  await operator.makeWhole({ mayHelp: true, patienceMs: hashCheckMs });
  // A snapshot may have replaced the wrong version. The replica then reports it until it is removed.
  const { disk } = site.tool(node).env;
  const member = `/${node.name}/member`;
  const kept = (await disk.list(member)).filter((name) => name.endsWith(".kept"));
  if (kept.length === 0) return;
  for (const name of kept) await disk.remove(`${member}/${name}`);
  await disk.syncDirectory(member);
  site.cluster.crash(node, { losesPower: false, downMs: 100 });
}
