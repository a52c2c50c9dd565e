import { expect, test } from "vitest";
import { objectionToPlan } from "./outdated-plan.js";
import { envBeside, tableOf } from "./testing/answering-members.js";

const voters = [1, 2, 3, 4, 5];
const runs = { voters, view: {} };

/** The plan of member 1 keeps member 2. `late` responds only in the last round. */
async function objection(ports, { plan = {}, hasBegun = false, late = {} } = {}) {
  const env = envBeside(ports);
  env.clock.setTimer(150, () => Object.assign(ports, late));
  const situation = { members: tableOf(voters), hasBegun, electionMs: 100 };
  const result = objectionToPlan(env, { clusterId: "7", source: "1", kept: ["2"], ...plan }, situation).catch(String);
  await env.clock.advance(200);
  return result;
}

test.each([
  ["nobody responds", {}],
  ["the kept member has no leader", { 2: runs }],
  ["the kept member is Go etcd", { 2: { voters } }],
  ["another cluster has the address of a lost member", { 3: { ...runs, clusterId: "8" } }],
])("the plan stands if %s", async (_, ports) => {
  expect(await objection(ports)).toBeUndefined();
});

test.each([
  [{ 3: runs, 4: { voters } }, "members that it would remove are running: m3, m4"],
  [{ 2: { voters: [...voters, 6] }, 6: runs }, "members that it would remove are running: m6"],
  [{ 2: { voters, view: { leader: "3" } } }, "the cluster has gone on without this member, at m2"],
  [{ 2: { voters: [2] } }, "the cluster has gone on without this member, at m2"],
])("a plan that has not begun is dropped beside %j", async (ports, reason) => {
  expect(await objection(ports)).toBe(reason);
});

test("a lost member that boots with the source is waited for", async () => {
  expect(await objection({}, { late: { 3: runs } })).toContain("are running: m3");
});

test("a plan that has begun is never dropped, and stops the start beside an intact quorum", async () => {
  const beside = (third) => objection({ 3: runs, 4: runs, 5: third }, { hasBegun: true });
  expect(await beside(undefined)).toBeUndefined();
  expect(await beside({ voters, view: { isQuarantined: true } })).toBeUndefined();
  expect(await beside(runs)).toContain("a quorum of its old cluster runs again: m3, m4, m5");
});

test("the plan of a restore always stands, and that of a forced start only once it has begun", async () => {
  expect(await objection({ 3: runs }, { plan: { restore: {} } })).toBeUndefined();
  expect(await objection({}, { plan: { isForced: true } })).toContain("decides anew");
  expect(await objection({}, { plan: { isForced: true }, hasBegun: true })).toBeUndefined();
});
