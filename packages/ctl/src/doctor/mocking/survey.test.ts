import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { membersAtPeerPort, probeEndpoint } from "../endpoint-probe.js";
import { surveyCluster } from "../survey.js";

vi.mock("../endpoint-probe.js", () => ({ probeEndpoint: vi.fn(), membersAtPeerPort: vi.fn() }));
vi.mock("node:timers/promises", () => ({ setTimeout: async (ms) => vi.advanceTimersByTime(ms) }));
beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const waiting = { backup: { kind: "continuous", lagSeconds: 0, obstacle: { kind: "waiting", history: "35b8f4e8" } } };

/** Surveys one member, whose view has the fields that `next` gives each time. Returns the view that is reported. */
async function reportedView(next) {
  const view = { id: "1", leader: "1", connected: [], term: 2, committedIndex: 5, appliedIndex: 5 };
  probeEndpoint.mockImplementation(async (endpoint) => ({ endpoint, view: { ...view, ...next() } }));
  const { state } = await surveyCluster({ endpoints: ["m1"] }, () => {});
  return state.members[0].probe.view;
}

test("slow probes count towards the 30 seconds that doctor waits for a backup history", async () => {
  const startedAt = performance.now();
  const view = await reportedView(() => {
    vi.advanceTimersByTime(5000);
    return waiting;
  });
  expect(view).toMatchObject(waiting);
  expect(performance.now() - startedAt).toBe(5000 + 30_000);
});

test("an election during that wait is not reported as a missing leader", async () => {
  const views = [waiting, { leader: "0" }, waiting, {}];
  expect(await reportedView(() => views.shift())).toMatchObject({ leader: "1", backup: undefined });
});

test("the lag of that wait is not reported before the next shipment has ended it", async () => {
  const lagging = (lagSeconds) => ({ backup: { kind: "continuous", lagSeconds } });
  const views = [waiting, lagging(21), lagging(0)];
  expect(await reportedView(() => views.shift())).toMatchObject(lagging(0));
});

test("a severe finding ends that wait at once", async () => {
  const views = [waiting, { leader: "0" }, { leader: "0" }, {}];
  expect(await reportedView(() => views.shift())).toMatchObject({ leader: "0" });
});

test.each([
  ["1", ["voter", "replica"]],
  ["1", ["replica"]],
  ["7", ["voter", "replica"]],
  ["7", ["replica"]],
])("the member list is that of the restored voter %s, given %j", async (id, endpoints) => {
  const listed = (id, name) => ({ id, name, peerUrls: [], clientUrls: [name], isLearner: name === "replica" });
  const probes = {
    voter: { view: { id, leader: id, connected: [], appliedIndex: 5 }, members: [listed(id, "voter")] },
    replica: {
      view: { id: "2", leader: "0", connected: [], appliedIndex: 90 },
      members: [listed("1", "voter"), listed("2", "replica")],
    },
  };
  probeEndpoint.mockImplementation(async (endpoint) => ({ endpoint, ...probes[endpoint] }));
  const { state } = await surveyCluster({ endpoints }, () => {});
  expect(state).toMatchObject({ members: [{ id }], outsiders: [{ name: "replica", isLearner: true }] });
});

test("a reason against a preferred member that responds is read again", async () => {
  const views = [{ preference: { reasons: { 1: "it does not respond" } } }, { preference: { reasons: {} } }];
  expect((await reportedView(() => views.shift())).preference.reasons).toEqual({});
});

test("without a sign-in or a cluster report, the peer port says which members are learners", async () => {
  const view = { id: "1", leader: "0", connected: ["3"], appliedIndex: 5 };
  probeEndpoint.mockImplementation(async (endpoint) => ({ endpoint, view }));
  membersAtPeerPort.mockResolvedValueOnce(
    ["1", "2", "3"].map((id) => ({ id, name: id, peerUrls: [], clientUrls: [], isLearner: id === "3" })),
  );
  const { state } = await surveyCluster({ endpoints: ["m1"] }, () => {});
  expect(state.members.map(({ isLearner }) => isLearner)).toEqual([false, false, true]);
});
