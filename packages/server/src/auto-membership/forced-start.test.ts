import { expect, test } from "vitest";
import { noteForceFlag, objectionToForce } from "../bootstrap/force-rules.js";
import { writeLog } from "../bootstrap/testing/memory-member.js";
import { confirmForce, forceFactsOf } from "./forced-start.js";
import { joinParts, outcomeAfter, running, urlOf } from "./testing/join-parts.js";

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
  return (
    objectionToForce(forceFactsOf({ instance: "self", ownUrls: [urlOf(1)], wasSet: isLeftOver, contacts })) ===
    undefined
  );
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
  ["only the learner of this sole voter responds", { voters: [1], learners: [2], running: { 2: {} } }],
  ["a quorum would need a member of another cluster", { voters: five, running: { 2: {}, 3: { clusterId: "b" } } }],
  ["it is left over, and the only other member is wiped", { voters: [1, 2], running: { 2: wiped }, isLeftOver: true }],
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

const decide = (parts, ms = 400) => outcomeAfter(parts, ms, confirmForce(parts));
const renamed = { clusterName: "other" };

test.each([
  ["a stranger has a quorum", true, { 2: running(2, three, renamed) }],
  ["a stranger is about to have one", true, { 2: { kind: "starting", claim: running(2), ...renamed } }],
  ["its own cluster has one under another name", false, { 2: running(2, three, { ...renamed, clusterId: "7" }) }],
  ["a process with another name has the flag too", false, { 2: { kind: "starting", forcing: "x", ...renamed } }],
  ["a member that only a peer lists completes a quorum", false, { 2: running(2, five), 5: running(5, five) }],
])("after asking the others, the flag acts if %s: %s", async (_, acts, statuses) => {
  const parts = joinParts(statuses);
  await writeLog(parts.env);
  expect(await decide(parts)).toBe(acts);
});

test("only a running quorum ends the wait for other members early", async () => {
  expect(await decide(joinParts({ 2: running(2) }), 50)).toBe(false);
  expect(await decide(joinParts({ 2: { kind: "starting", forcing: "x" } }), 50)).toBe("pending");
});

test("the flag acts once, and again after a start without it", async () => {
  const parts = joinParts({ 2: wiped }, { forceNewCluster: true });
  await noteForceFlag(parts.env.disk, parts.config, { isSet: true });
  expect([await parts.env.disk.list("/data"), await decide(parts)]).toEqual([["JOIN.forced"], false]);
  await noteForceFlag(parts.env.disk, parts.config, { isSet: false });
  expect(await decide(parts)).toBe(true);
});

test.each([
  ["are silent", true, {}],
  ["include a stranger", true, { 5: running(5, [5], renamed), 6: running(6, [6], renamed) }],
  ["have a quorum", false, { 5: running(5, [5]) }],
])("a left-over flag acts beside wiped founders if the higher ordinals %s: %s", async (_, acts, statuses) => {
  const parts = joinParts({ 0: wiped, 2: wiped, ...statuses }, { forceNewCluster: true });
  parts.join.target = { kind: "domain", scheme: "http", prefix: "m", domain: "test", port: 1 };
  await noteForceFlag(parts.env.disk, parts.config, { isSet: true });
  expect(await decide(parts)).toBe(acts);
});
