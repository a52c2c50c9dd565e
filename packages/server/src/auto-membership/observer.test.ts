import { expect, test } from "vitest";
import { Observer } from "./observer.js";
import { applying, leading, running, urlOf } from "./testing/join-parts.js";

/** The situation after two rounds that are 100 ms apart. */
async function observe({ parts, opened }, applications = []) {
  const observer = new Observer(parts, opened, 6);
  for (const application of applications) observer.noteApplicant(application);
  for (let round = 0; round < 2; round++) {
    await parts.env.clock.advance(100);
    await observer.poll();
  }
  return observer.situation();
}

const [healthy, silent, neither] = [{ healthyMs: 100 }, { silentMs: 100 }, {}];
const cut = { isActive: false };

test.each([
  ["responds and keeps up", healthy, running(2), {}],
  ["lags", neither, running(2), { match: 9 }],
  ["has acknowledged nothing to a new cluster", neither, running(2), { match: 0, committedIndex: 0 }],
  ["is quarantined", neither, running(2, [2], { isQuarantined: true }), {}],
  ["responds, but is not connected", neither, running(2), cut],
  ["has open streams after a failed request", healthy, running(2), { ...cut, since: 0 }],
  ["runs without --join", healthy, { kind: "unmanaged" }, {}],
  ["has left its URL to a web server", silent, { kind: "unmanaged" }, cut],
  ["has left its URL to another member", silent, running(4), cut],
  ["has left its URL to another cluster", silent, running(2, [2], { clusterId: "b" }), cut],
  ["takes part only in Raft", neither, undefined, {}],
  ["is a voter that can only send", silent, undefined, { ...cut, isHeard: true }],
  ["is a learner that can only send", neither, undefined, { ...cut, isHeard: true, isLearner: true }],
  ["is a learner that is down", silent, undefined, { ...cut, isLearner: true }],
])("a member that %s is observed as %j", async (_, expected, status, given) => {
  const { isActive = true, match = 10, committedIndex = 10, since, isHeard, isLearner } = given;
  const leader = leading({ 2: status }, isLearner ? { voters: [1], learners: [2] } : {});
  Object.assign(leader.member, {
    committedIndex,
    connections: { isActive: () => isActive },
    hasHeardFrom: () => isHeard,
  });
  leader.opened.peers.connectedSince = () => since;
  leader.raft.progress[1].match = match;
  const { healthyMs, silentMs } = (await observe(leader)).members[1];
  expect({ healthyMs, silentMs }).toEqual(expected);
});

test.each([
  ["confirms its request", true, applying(4), { clusterId: "a" }],
  ["names no cluster", true, applying(4), {}],
  ["applies to another cluster", false, applying(4), { clusterId: "b" }],
  ["is silent", false, undefined, {}],
  ["has become a member elsewhere", false, running(4), {}],
  ["has drawn another id since", false, applying(4, { id: "5" }), {}],
  ["does not advertise that URL", false, applying(4, { peerUrls: [urlOf(5)] }), {}],
  ["has a member's id", false, applying(4, { id: "2" }), { id: "2" }],
  ["has a removed id", false, applying(4, { id: "9" }), { id: "9" }],
])("a process that %s counts as an applicant: %s", async (_, counts, status, more) => {
  const { applicants } = await observe(leading({ 4: status }, { removed: [9] }), [{ id: "4", url: urlOf(4), ...more }]);
  expect(applicants).toMatchObject(counts ? [{ id: 4n, name: "m4", isFounder: false }] : []);
});

test("at most 16 applications are kept, and one that is not confirmed is dropped", async () => {
  const leader = leading({}, { voters: [1], founders: [1] });
  await observe(
    leader,
    Array.from({ length: 20 }, (_, at) => ({ id: "4", url: urlOf(10 + at) })),
  );
  expect(leader.parts.exchange.request).toHaveBeenCalledTimes(16);
});

test("the largest size that any member reports holds", async () => {
  const situation = await observe(leading({ 2: running(2, [2], { clusterSize: 5 }), 3: { kind: "unmanaged" } }));
  expect(situation).toMatchObject({ clusterSize: 5, clusterSizeAgeMs: 100 });
  expect(situation.members.map(({ isManaged }) => isManaged)).toEqual([true, true, false]);
});

test("each round tells the other members and founders where the leader is", async () => {
  const leader = leading({}, { voters: [1, 2] });
  await observe(leader);
  expect(leader.parts.exchange.request.mock.calls).toEqual(
    [2, 3, 2, 3].map((id) => [urlOf(id), { leaderUrl: urlOf(1) }]),
  );
});

test("under a domain, the founders are the ordinals below the size", async () => {
  const leader = leading({ 2: running(2, [2], { name: "m-2" }), 3: running(3, [3], { name: "m-3" }) });
  leader.parts.join.target = { kind: "domain", scheme: "http", prefix: "m", domain: "test", port: 1 };
  expect((await observe(leader)).members.map(({ isFounder }) => isFounder)).toEqual([false, true, false]);
});

test("a removal and a new application that arrive during a round are not lost", async () => {
  const { parts, opened, member, raft } = leading({ 3: applying(3, { id: "5", peerUrls: [urlOf(3), urlOf(8)] }) });
  const observer = new Observer(parts, opened, 6);
  observer.noteApplicant({ id: "4", url: urlOf(3) });
  const round = observer.poll();
  observer.noteApplicant({ id: "5", url: urlOf(3) });
  member.membership.members().pop();
  raft.progress.pop();
  await round;
  expect(observer.situation().applicants).toEqual([]);
  await observer.poll();
  expect(observer.situation()).toMatchObject({
    members: [{ id: 1n }, { id: 2n }],
    applicants: [{ id: 5n, isFounder: true }],
  });
});

test("the leader counts under its configured name", async () => {
  const leader = leading({});
  leader.parts.config.name = "renamed";
  expect((await observe(leader)).members[0].name).toBe("renamed");
});
