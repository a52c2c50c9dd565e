/** A small cluster that has settled, for short tests of what its members do. */

import type { Node } from "../cluster.js";
import type { Overrides } from "../options.js";
import { regressionOverrides, small } from "../regression/recorded-runs.js";
import { Scenario } from "./scenario.js";

export interface ScriptedCluster {
  readonly scenario: Scenario;
  readonly leader: Node;
  readonly follower: Node | undefined;
}

export async function scriptedCluster(overrides: Overrides = {}, flags: Node["flags"] = {}): Promise<ScriptedCluster> {
  const scenario = new Scenario(1, { ...regressionOverrides, ...small, preVote: true, takeovers: true, ...overrides });
  const { cluster } = scenario;
  // Flags take effect at the next start, and no member has written anything yet.
  for (const node of cluster.nodes) {
    node.flags = flags;
    cluster.crash(node, { losesPower: false, downMs: 0 });
  }
  await scenario.until("all serve", 20_000, () => cluster.nodes.every((node) => node.serving));
  await scenario.run(5000);
  const leader = await scenario.leader();
  return { scenario, leader, follower: cluster.nodes.find((node) => node !== leader) };
}
