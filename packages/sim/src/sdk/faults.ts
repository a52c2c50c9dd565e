/** The faults of an SDK run. Each resolves when it is over, so they happen one after the other. */

import { isEtcdError, toText } from "@etcd-ts/client";
import type { Node } from "../cluster.js";
import type { SimRandom } from "../random.js";
import { hostPrefix } from "./programs.js";
import type { Stage } from "./stage.js";

export interface FaultContext {
  readonly stage: Stage;
  readonly random: SimRandom;
  /** The member that a fault of one member strikes. */
  victim(): Node;
  /** The operator is about to delete this key, which its holder cannot know at once. */
  tampered(key: string): void;
}

export type Fault = (context: FaultContext) => Promise<void>;

/** After these a majority of members still works, and every client reaches it. */
export const minorityFaults: Readonly<Record<string, Fault>> = {
  async "freeze a member"({ stage, random, victim }) {
    const durationMs = random.between(500, 14_000);
    victim().running?.incarnation.pause(durationMs);
    await stage.sleep(durationMs);
  },

  async "kill a member"({ stage, random, victim }) {
    const downMs = random.between(200, 5000);
    stage.cluster.crash(victim(), { losesPower: random.chance(0.5), downMs });
    await stage.sleep(downMs);
  },

  async "partition a member from its peers"({ stage, random, victim }) {
    const { fabric, nodes } = stage.cluster;
    const { host } = victim().machine;
    for (const { machine } of nodes) {
      fabric.cut(host, machine.host);
      fabric.cut(machine.host, host);
    }
    await stage.sleep(random.between(500, 14_000));
    fabric.heal();
  },

  async "partition a member from the clients"({ stage, random, victim }) {
    const { name } = victim();
    for (const { cutFrom } of stage.clients) cutFrom.add(name);
    await stage.sleep(random.between(500, 14_000));
    for (const { cutFrom } of stage.clients) cutFrom.clear();
  },

  async compact({ stage }) {
    const revision = await stage.record();
    await stage.operator.kv.compact(revision).catch(unlessEtcdError);
  },
};

export const severeFaults: Readonly<Record<string, Fault>> = {
  async "pause clients"({ stage, random }) {
    for (const { process } of stage.clients) if (random.chance(0.3)) process.pause(random.between(500, 8000));
  },

  async "partition clients"({ stage, random }) {
    for (const { cutFrom } of stage.clients.filter(() => random.chance(0.4))) {
      for (const { name } of stage.cluster.nodes) cutFrom.add(name);
    }
    await stage.sleep(random.between(500, 6000));
    await stage.operator.kv.compact(await stage.record()).catch(unlessEtcdError);
    for (const { cutFrom } of stage.clients) cutFrom.clear();
  },

  async "kill all members"({ stage, random }) {
    const downMs = random.pick([1000, 15_000]);
    for (const node of stage.cluster.nodes) stage.cluster.crash(node, { losesPower: true, downMs });
    await stage.sleep(downMs);
  },

  async "revoke leases and delete keys"({ stage, random, tampered }) {
    const { operator } = stage;
    const { kvs } = await stage.insist(() => operator.kv.get("", { prefix: true }));
    for (const { key, lease } of kvs) {
      if (lease === 0n || !random.chance(toText(key).startsWith(hostPrefix) ? 0.7 : 0.4)) continue;
      tampered(toText(key));
      await (random.chance(0.5) ? operator.lease.revoke(lease) : operator.kv.delete(key)).catch(unlessEtcdError);
    }
  },

  async "restore a snapshot"({ stage, random }) {
    const snapshot = await stage.saveSnapshot();
    await stage.sleep(random.between(500, 5000));
    await stage.restore(snapshot, random.pick(["etcd-cluster", "etcd-cluster", `other ${stage.world.now}`]));
  },
};

/** An operator's write may fail in the wake of the fault before. */
function unlessEtcdError(error: unknown): void {
  if (!isEtcdError(error)) throw error;
}
