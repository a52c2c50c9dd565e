import { expect, test } from "vitest";
import { objectionToForce } from "./forced-start.js";

const urlOf = (id) => `http://m${id}:1`;

/** Member 1 starts with the flag. `running` has the others' statuses by id. */
function isForced({ voters, learners = [], running, isLeftOver = false }) {
  const ids = [...voters, ...learners];
  const members = JSON.stringify(ids.map((id) => ({ id, peerURLs: [urlOf(id)], isLearner: learners.includes(id) })));
  const contacts = ids.map((id) => {
    const claim = { id: String(id), clusterId: "a", members };
    if (id === 1) return { url: urlOf(id), kind: "starting", forcing: "self" };
    const status = running[id];
    if (status?.claim) return { url: urlOf(id), kind: "starting", claim: { ...claim, ...status.claim } };
    return { url: urlOf(id), ...(status ? { kind: "member", ...claim, ...status } : { kind: "silent" }) };
  });
  return objectionToForce({ instance: "self", ownUrls: [urlOf(1)], isLeftOver, contacts }) === undefined;
}

const wiped = { kind: "waiting" };
const [three, five] = [3, 5].map((length) => Array.from({ length }, (_, index) => index + 1));

test.each([
  ["the others run", { voters: three, running: { 2: {}, 3: {} } }],
  ["this member completes a quorum", { voters: three, running: { 3: {} } }],
  ["the quorum needs a member that is no founder", { voters: five, running: { 2: {}, 5: {} } }],
  ["the others have replaced this member", { voters: [2, 3, 4], running: { 2: {}, 4: {} } }],
  ["another member is checking its identity", { voters: three, running: { 2: { claim: {} } } }],
  ["another member has it too", { voters: five, running: { 2: { kind: "starting", forcing: "other" } } }],
  ["it is left over, and nobody responds", { voters: three, running: {}, isLeftOver: true }],
  ["it is left over, and a quorum may return", { voters: three, running: { 2: wiped }, isLeftOver: true }],
])("the flag is ignored when %s", (_, cluster) => {
  expect(isForced(cluster)).toBe(false);
});

test.each([
  ["nobody responds", { voters: three, running: {} }],
  ["the others are wiped", { voters: three, running: { 2: { kind: "waiting" }, 3: { kind: "waiting" } } }],
  ["the others are quarantined", { voters: three, running: { 2: { isQuarantined: true } } }],
  ["two of five are left", { voters: five, running: { 2: {} } }],
  ["two of four are left", { voters: [1, 2, 3, 4], running: { 2: {} } }],
  ["only a learner responds", { voters: [1, 2], learners: [3], running: { 3: {} } }],
  ["this member is a learner beside one of three", { voters: [2, 3, 4], learners: [1], running: { 2: {} } }],
  ["only a copy that does not start responds", { voters: three, running: { 2: { claim: { isHeld: true } } } }],
  ["it is left over, and the others are wiped", { voters: three, running: { 2: wiped, 3: wiped }, isLeftOver: true }],
])("the flag counts when %s", (_, cluster) => {
  expect(isForced(cluster)).toBe(true);
});

test("the flag acts only without a quorum, on one member, and once unless most others are waiting", () => {
  const states = { running: {}, silent: undefined, wiped, forcing: { kind: "starting", forcing: "other" } };
  const names = Object.keys(states);
  for (const others of names.flatMap((second) => names.map((third) => [second, third]))) {
    for (const isLeftOver of [false, true]) {
      const acts = isForced({ voters: three, running: { 2: states[others[0]], 3: states[others[1]] }, isLeftOver });
      const allowed = isLeftOver ? ["wiped"] : ["wiped", "silent"];
      expect([others, isLeftOver, acts]).toEqual([others, isLeftOver, others.every((name) => allowed.includes(name))]);
    }
  }
});
