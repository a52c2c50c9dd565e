import { expect, test, vi } from "vitest";
import { confirmForce } from "./force-survey.js";
import { envBeside, tableOf, urlOf } from "./testing/answering-members.js";

/** The process has the data of member 1, and listens at the URL of member `at`. It advertises that of `advertised`. */
async function survey(ports, { voters = [1, 2, 3], learners = [], at = 1, advertised = at } = {}) {
  const env = envBeside(ports);
  const route = { serve: vi.fn(async (starting) => Object.assign(ports, { [at]: { starting } })), end: vi.fn() };
  const config = { electionMs: 100, initialAdvertisePeerUrls: [{ text: urlOf(advertised) }] };
  const acts = confirmForce(env, config, route, { memberId: 1n, clusterId: 7n, members: tableOf(voters, learners) });
  await env.clock.advance(100);
  return { acts: await acts, route, warnings: env.logger.at("warn") };
}

const forcing = (clusterId) => ({ starting: { forcing: { instance: "other", clusterId } } });
const five = { voters: [1, 2, 3, 4, 5] };

test.each([
  ["nobody responds", {}],
  ["two of five are left", { 2: five }, five],
  ["the other member is quarantined", { 2: { view: { isQuarantined: true } } }],
  ["another cluster has the addresses", { 2: { clusterId: "8" }, 3: forcing("8") }],
  ["only the learner of this sole voter responds", { 2: { voters: [1] } }, { voters: [1], learners: [2] }],
  ["it is a copy beside its running original", { 1: {}, 2: {}, 3: {} }, { at: 9 }],
  ["it is a copy that advertises the URL of its running original", { 1: {}, 2: {} }, { at: 9, advertised: 1 }],
  ["it is a copy, and its original is down", { 2: {}, 3: {} }, { at: 9 }],
])("the flag acts if %s", async (_, ports, own = {}) => {
  expect(await survey(ports, own)).toMatchObject({ acts: true, warnings: [] });
});

test.each([
  ["this member completes a quorum", { 3: {} }, "enough members"],
  ["the others have replaced this member", { 2: { voters: [2, 3, 4] }, 4: { voters: [2, 3, 4] } }, "enough members"],
  ["it is in its place, and advertises another URL", { 2: {} }, "enough members", { advertised: 9 }],
  ["the others have moved this member to its new URL", { 2: { moved: { 1: 9 } } }, "enough members", { at: 9 }],
  ["another member has it too", { 3: forcing("7") }, `the member at ${urlOf(3)} is starting with it too`],
])("the flag is ignored if %s", async (_, ports, reason, own = {}) => {
  const { acts, route, warnings } = await survey(ports, own);
  expect([acts, warnings]).toEqual([false, [expect.stringContaining(reason)]]);
  expect(route.end).toHaveBeenCalled();
});

test("the only member asks nobody", async () => {
  const { acts, route } = await survey({}, { voters: [1] });
  expect([acts, route.serve.mock.calls]).toEqual([true, []]);
});
