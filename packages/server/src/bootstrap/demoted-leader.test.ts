import { MessageType } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import { isFromDemotedLeader } from "./demoted-leader.js";

/** Member 1 was the source, 2 is demoted, and 3 is a replica. */
test.each([
  ["the source ignores a heartbeat of a demoted voter", 1n, "heartbeat", 2n, true],
  ["and its entries", 1n, "app", 2n, true],
  ["but not its responses", 1n, "appResp", 2n, false],
  ["nor another learner", 1n, "heartbeat", 3n, false],
  ["a replica may have missed the promotion", 3n, "heartbeat", 2n, false],
])("%s", (_, memberId, type, from, isIgnored) => {
  const membership = { member: (id) => ({ isLearner: id > 1n }), demotedIds: () => [2n], voters: () => [{ id: 1n }] };
  expect(isFromDemotedLeader({ memberId, membership }, { type: MessageType[type], from })).toBe(isIgnored);
});
