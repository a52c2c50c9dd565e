/** How soon a new member that needs a snapshot serves clients. */

import { cluster } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { peerUrlOf } from "../cluster.js";
import { electionMs, Scenario } from "../testing/scenario.js";

test.each([1, 2, 3, 4, 5, 6, 7, 8])("it serves soon after the snapshot is installed, seed %i", async (seed) => {
  const scenario = new Scenario(seed, { snapshotCount: 10, snapshotCatchupEntries: 2, walCatchUpBytesMax: 0 });
  const leader = await scenario.leader();
  for (let i = 0; i < 250; i++) expect(await scenario.put(leader)).toMatchObject({ kind: "ok" });
  // A member can be added only after the others have been connected for five seconds.
  await scenario.run(6000);
  const peerUrl = peerUrlOf("new");
  const added = await scenario.call(leader, cluster.memberAdd, { peerUrls: [peerUrl], isLearner: true });
  expect(added).toMatchObject({ kind: "ok" });
  scenario.logged.clear();

  const node = scenario.cluster.join("new", scenario.cluster.describeMembers(peerUrl) as string);
  await scenario.until("the snapshot is installed", 10_000, () => scenario.logged.has("applied snapshot"));
  await scenario.until("the new member serves", electionMs, () => node.serving);
  expect(scenario.logged).not.toContain("failed to publish local member to cluster through raft");
});
