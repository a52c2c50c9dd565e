/** What the followers' clients see when the leader is removed from the cluster. */

import { cluster, kv, lease } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { electionMs, Scenario } from "../testing/scenario.js";
import { bytesOf } from "../text.js";

test.each([
  { members: 3, through: "a follower", preVote: true },
  { members: 3, through: "a follower", preVote: false },
  { members: 3, through: "itself", preVote: true },
  { members: 2, through: "a follower", preVote: true },
  { members: 2, through: "itself", preVote: false },
  { members: 5, through: "a follower", preVote: true },
])("no call fails when the leader of $members is removed through $through, pre-vote $preVote", async (options) => {
  const { members, through, preVote } = options;
  const scenario = new Scenario(1, { members, preVote, messageBytesMax: 1 << 20, inflightMessagesMax: 512 });
  await scenario.leader();
  // Members count as healthy only after five seconds.
  await scenario.run(6000);
  const old = await scenario.leader();
  const followers = scenario.cluster.nodes.filter((node) => node !== old);
  const first = followers[0]!;
  const key = bytesOf("k");
  await scenario.call(first, lease.leaseGrant, { id: 1n, ttl: 60 });
  const failures: unknown[] = [];
  let [open, longestMs] = [0, 0];
  const begin = (node, method, request) => {
    const startedAt = scenario.world.now;
    open++;
    scenario.begin(node, method, request, (outcome) => {
      open--;
      longestMs = Math.max(longestMs, scenario.world.now - startedAt);
      if (outcome.kind !== "ok") failures.push([method.name, outcome]);
    });
  };

  const rounds = 30;
  begin(through === "itself" ? old : first, cluster.memberRemove, { id: old.member!.leader });
  let isUpdated = false;
  for (let round = 0; round < rounds; round++) {
    for (const node of followers) {
      begin(node, kv.put, { key });
      begin(node, kv.range, { key });
      begin(node, lease.leaseTimeToLive, { id: 1n });
    }
    const left = first.member!.membership.members();
    if (!isUpdated && left.length < members) {
      isUpdated = true;
      begin(first, cluster.memberUpdate, left[0]);
    }
    await scenario.run(4 * round);
  }
  await scenario.until("all calls have ended", 20_000, () => open === 0);
  expect(failures).toEqual([]);
  expect(await scenario.get(first)).toMatchObject({ response: { kvs: [{ version: rounds * followers.length }] } });
  if (preVote) expect(longestMs).toBeLessThan(0.8 * electionMs);
});
