/** Faults that strike a replica and no voter. Each ends by itself. */

import type { Cluster, Node } from "./cluster.js";
import { damageMember } from "./damage.js";
import type { SimRandom } from "./random.js";
import { type DiskFaults, quietDisk } from "./sim-disk.js";

const kinds = [
  ...["freeze", "kill", "power loss", "damage", "slow loop"],
  ...["isolate", "cut what it sends", "cut what it gets", "reject", "distance"],
  ...["slow disk", "hung disk", "full disk", "failing sync"],
] as const;

/** Returns what was done, in words. */
export function strikeReplica(cluster: Cluster, node: Node, durationMs: number, random: SimRandom): string {
  const { fabric, world } = cluster;
  const { host } = node.machine;
  const others = cluster.nodes.filter((other) => other !== node).map(({ machine }) => machine.host);
  const outgoing = others.map((other) => [host, other] as const);
  const incoming = others.map((other) => [other, host] as const);
  const cut = (links: readonly (readonly [string, string])[]): void => {
    for (const link of links) fabric.cut(...link);
    for (const link of links) world.schedule(durationMs, () => fabric.join(...link));
  };
  const disturbDisk = (faults: Partial<DiskFaults>): void => {
    node.diskFaults = { ...quietDisk, ...faults };
    world.schedule(durationMs, () => {
      node.diskFaults = quietDisk;
    });
  };
  const kind = random.pick(kinds);
  switch (kind) {
    case "freeze":
      node.running?.incarnation.pause(durationMs);
      break;
    case "kill":
    case "power loss":
      cluster.crash(node, { losesPower: kind === "power loss", downMs: durationMs });
      break;
    case "damage":
      return damageMember(cluster, node, durationMs, random);
    case "slow loop":
      node.running?.incarnation.slowDown({ durationMs, iterationMs: random.pick([20, 200]) });
      break;
    case "isolate":
      cut([...outgoing, ...incoming]);
      break;
    case "cut what it sends":
      cut(outgoing);
      break;
    case "cut what it gets":
      cut(incoming);
      break;
    case "reject":
      for (const link of [...outgoing, ...incoming]) {
        fabric.reject(...link);
        world.schedule(durationMs, () => fabric.accept(...link));
      }
      break;
    case "distance":
      fabric.setDistance(host, random.pick([50, 150, 800]));
      world.schedule(durationMs, () => fabric.setDistance(host, 0));
      break;
    case "slow disk":
      disturbDisk({ latencyMs: random.pick([30, 150]) });
      break;
    case "hung disk":
      disturbDisk({ stallChance: 1, stallMs: durationMs });
      break;
    case "full disk":
      disturbDisk({ files: { paths: /./, delayMs: 0, isFull: true } });
      break;
    case "failing sync":
      disturbDisk({ syncErrorChance: 0.5 });
      break;
  }
  return `${kind} ${node.name} for ${durationMs.toFixed(0)} ms`;
}
