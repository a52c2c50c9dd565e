import { expect, test } from "vitest";
import { MemberMetrics } from "../metrics/member-metrics.js";
import { type PromotingMember, promoteHere, promoteMember } from "./promotion.js";

test.each([
  ["is dead", { isConnected: false, recentActive: false, isHeard: false }, "learnerNotReady"],
  ["has just died", { isConnected: false, recentActive: true, isHeard: true }, "learnerNotReady"],
  ["is frozen", { isConnected: true, recentActive: false, isHeard: false }, "learnerNotReady"],
  ["has had no heartbeat yet", { isConnected: true, recentActive: true, isHeard: false }, "proposed"],
  ["responded before the last quorum check", { isConnected: true, recentActive: false, isHeard: true }, "proposed"],
])("promoting a learner with a complete log that %s", async (_, { isConnected, recentActive, isHeard }, expected) => {
  const result = await new Promise((resolve) => {
    const leader = {
      memberId: 1n,
      isLeader: true,
      metrics: new MemberMetrics({ extensive: false }),
      connections: { isActive: () => isConnected },
      hasHeardFrom: () => isHeard,
      raftStatus: () => ({
        progress: [
          { id: 1n, match: 9 },
          { id: 2n, match: 9, isLearner: true, recentActive },
        ],
      }),
      proposeConfChange: (_change, _done, refusal) => resolve(refusal() ?? "proposed"),
    };
    promoteHere(leader as unknown as PromotingMember, 2n, { strictReconfigCheck: false }, resolve);
  });
  expect(result).toBe(expected);
});

test.each([
  ["before", []],
  ["after", [{ refusal: "memberNotFound" }]],
])("a promotion that is cancelled %s the leader has caught up gives %j", (when, expected) => {
  const [waiting, results] = [[], []];
  const leader = {
    ...{ isLeader: true, metrics: new MemberMetrics({ extensive: false }), raftStatus: () => ({ progress: [] }) },
    waitApplied: (_, done) => waiting.push(done),
    proposeConfChange: (_change, done, refusal) => {
      done({ kind: "refused", reason: refusal() });
      return () => {};
    },
  };
  const cancel = promoteMember(leader, { id: 2n }, {}, (result) => results.push(result));
  if (when === "before") cancel();
  waiting[0](true);
  cancel();
  expect(results).toEqual(expected);
});
