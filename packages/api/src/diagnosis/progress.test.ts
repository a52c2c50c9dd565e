import { expect, test } from "vitest";
import { diagnosisWords, findingsIn, ProgressLog, pairsIn, remedyFor, sentence } from "../index.js";

const ids = ["1", "2", "3"];
const quick = { large: "quick", largeSeconds: 0.01 };
const slow = { large: "slow", largeSeconds: 0.6 };
const lost = { large: "lost", largeSeconds: 1.7 };
const refused = { all: { large: "unknown", isCertificateRefused: true } };
const waits = (waitSeconds) => ({ waitSeconds, longestWaitSeconds: waitSeconds });
const writes = (...logWriteSeconds) => ({ logWriteSeconds });
const at = (index, revision, count = 2) => ({ positions: Array(count).fill([index, revision]) });

/** Member 1 leads. `to` changes its links by the peer's id, and `all` changes every one. */
function member(id, { to = {}, all = {}, view = {}, ...more } = {}, among = ids) {
  const connected = among.filter((other) => other !== id);
  const links = connected.map((other) => ({ id: other, ...quick, ...all, ...to[other] }));
  const progress = {
    ...{ watchedSeconds: 2.4, electionSeconds: 1, isLeader: id === "1", hasRead: true, hasApplied: false },
    ...{ ...waits({}), pausedSeconds: 0, pauses: 0, lateSeconds: 0, ...at(9, 5), links, ...more },
  };
  const raft = { term: 2, leader: "1", committedIndex: 9, appliedIndex: 9 };
  const probe = { kind: "responded", view: { id, connected, ...raft, progress, ...view } };
  return { id, name: `m${id}`, peerUrls: [], clientUrls: [`http://c${id}`], isLearner: false, probe };
}

const stateOf = (...changes) => ({ alarms: [], members: ids.map((id, i) => member(id, changes[i])) });
const alike = (change) => [change, change, change];
const summary = (state) =>
  findingsIn(state).map(({ kind, work, member, peer, peers = [], members = [] }) =>
    [kind, work, ...[member, peer, ...peers, ...members].map((each) => each?.name)].filter(Boolean).join(" "),
  );
const paused = { pausedSeconds: 1.6, lateSeconds: 1.6, pauses: 2 };

test.each([
  ["is idle", []],
  ["has slow disks alike", [waits({ log: 2.2 }), { longestWaitSeconds: { log: 1.5 } }]],
  ["is short of CPU time alike", alike(paused)],
  ["has had one slow write", [writes(0.01, 0.9, 0.01), writes(0.01)]],
  ["has writes that are slow alike", [writes(0.9, 0.9, 0.9), writes(0.1, 0.4, 0.1), writes(0.01)]],
  ["has slow writes, and none to compare them with", [writes(0.9, 0.9, 0.9)]],
  ["has a member that was too busy to time its writes", [{ ...writes(0.3, 0.3, 0.3), lateSeconds: 0.7 }, writes(0.01)]],
  ["has had one pause", [{ ...paused, pauses: 1 }]],
  ["has saturated links alike", alike({ all: slow })],
  ["has a distant member", [{}, {}, { all: { large: "quick", largeSeconds: 0.9 } }]],
  ["has a member that was too busy to test its links", [{ all: slow, lateSeconds: 0.7 }]],
  [
    "has delays that a busy member explains",
    [{ all: { delayedSeconds: 1 } }, { lateSeconds: 0.3 }, { lateSeconds: 0.3 }],
  ],
  ["has a long election timeout", [{ ...waits({ read: 2.4 }), electionSeconds: 5 }]],
  ["has a slow replica", [{}, {}, { ...waits({ read: 2.4 }), view: { replica: { lagSeconds: 2 } } }]],
  ["is applying at different places", [at(12, 8), at(9, 5), at(10, 5)]],
  ["has one odd sample of a revision", [at(9, 4, 1)]],
  ["is called by two strangers", [{ strangers: { memberIds: ["7", "8"], requests: 900, isSinceStart: true } }]],
])("a cluster that %s has no finding", (_, changes) => {
  expect(summary(stateOf(...changes))).toEqual([]);
});

test.each([
  [["noProgress m1"], alike(waits({ proposal: 2.3 }))],
  [["slowProgress m1"], [{ hasApplied: true }, waits({ read: 2.3 }), waits({ read: 2.3 })]],
  [["overdue read m2"], [{}, waits({ read: 2.3 })]],
  [["overdue log m2"], [{}, waits({ read: 2.3, log: 2.3 })]],
  [["overdue database m1"], [waits({ database: 5, expiry: 2.3 })]],
  [["overdue database m1", "overdue database m2", "overdue database m3"], alike(waits({ database: 13 }))],
  [["overdue renewal m3"], [{}, {}, waits({ renewal: 2.3 })]],
  [["overloaded m2"], [{}, { overloaded: ["writes"], ...waits({ read: 2.3 }) }]],
  [["overloaded m3"], [{}, {}, { overloaded: ["ranges"], view: { replica: { lagSeconds: 0 } } }]],
  [["slowLog m2"], [writes(0.01), writes(0.3, 0.3, 0.3)]],
  [["overdue expiry m1"], [waits({ expiry: 2.3 })]],
  [["paused m3"], [{ to: { 3: slow } }, { to: { 3: slow } }, paused]],
  [["largeLost m2 m1 m3"], [{}, { all: lost }]],
  [["largeLost m2 m1 m3"], [{ to: { 2: lost } }, { view: { progress: undefined } }, { to: { 2: lost } }]],
  [["slowLink m3 m1 m2"], [{}, {}, { all: slow, lateSeconds: 0.4 }]],
  [["slowLink m3 m1 m2"], [{}, {}, { all: { delayedSeconds: 1.2 } }]],
  [["diverged m1 m2"], [{}, {}, at(9, 8)]],
  [["diverged m3"], [{}, {}, at(10, 4)]],
  [["certificateRefused m2 m3"], [{}, { to: { 3: { isCertificateRefused: true } } }]],
  [["clockApart m3 m1"], [{ to: { 3: { clockOffsetSeconds: 90 } } }, { to: { 3: { clockOffsetSeconds: 90 } } }]],
])("%j", (expected, changes) => {
  const state = stateOf(...changes);
  expect(summary(state)).toEqual(expected);
  const [finding] = findingsIn(state);
  expect(sentence(finding, state, diagnosisWords)).toContain(/m\d/.exec(expected[0])[0]);
  expect(remedyFor(finding, { state, words: diagnosisWords })).not.toEqual([]);
});

test("an overload is named with its calls, and leads to top instead of another leader", () => {
  const busy = { overloaded: ["writes", "sign-ins"], hasApplied: true, ...waits({ read: 2.3 }) };
  const state = stateOf(busy, busy, { overloaded: [] });
  const findings = findingsIn(state);
  expect(summary(state)).toEqual(["overloaded m1", "overloaded m2"]);
  expect(sentence(findings[1], state, diagnosisWords)).toMatch(
    /^m2 is overloaded.*: writes and lease grants, sign-ins/,
  );
  const steps = remedyFor(findings[1], { state, words: diagnosisWords });
  expect(steps.flatMap(({ commands }) => commands)).toEqual(["etcdctl --endpoints=http://c2 top"]);
});

test.each([
  ["the leader is faulty", [waits({ log: 2.3 })], "2"],
  ["the leader has a slow WAL", [writes(0.8), writes(0.01)], "2"],
  ["the leader and a follower are", [waits({ log: 2.3 }), waits({ database: 5 })], "3"],
  ["the leader's link to one follower is cut", [{ view: { connected: ["3"] } }, { view: { connected: ["3"] } }], "3"],
  ["the leader is, and a follower waits for it", [waits({ log: 2.3 }), waits({ proposal: 2.3 })], "3"],
  [
    "the leader is, a follower waits for it, and the other is quarantined",
    [waits({ log: 2.3 }), waits({ proposal: 2.3 }), { view: { isQuarantined: true, connected: [] } }],
    "2",
  ],
  ["a follower can dial neither of its peers", [{}, {}, { view: { connected: [] } }], undefined],
  ["a follower's renewals get no response", [{}, waits({ renewal: 2.3 })], "3"],
  ["the renewals of both followers get no response", [{}, waits({ renewal: 7 }), waits({ renewal: 7 })], "2"],
  [
    "the leader is faulty, and a follower's work was not seen",
    [waits({ log: 2.3 }), { view: { progress: undefined } }],
    "3",
  ],
  ["the leader is faulty, and a follower has paused", [waits({ log: 2.3 }), { pausedSeconds: 0.6 }], "3"],
  ["the leader is faulty, and the others refuse each other's certificates", [waits({ log: 2.3 }), refused], undefined],
  ["a follower is faulty", [{}, waits({ log: 2.3 })], undefined],
  ["the faulty leader has handed over meanwhile", [{ ...waits({ log: 2.3 }), isLeader: false }], undefined],
])("the target of move-leader when %s", (_, changes, target) => {
  const state = stateOf(...changes);
  const steps = findingsIn(state).flatMap((each) => remedyFor(each, { state, words: diagnosisWords }));
  expect(/--endpoints=http:..c1 move-leader (\d)/.exec(steps.flatMap(({ commands }) => commands).join())?.[1]).toBe(
    target,
  );
});

test.each([
  [["7", "8"], true, 2, true],
  [["7", "8"], false, 2, false],
  [["7", "8"], true, 3, false],
  [["7"], true, 2, false],
])("a sole member that %j call, since its start: %s, in term %i", (memberIds, isSinceStart, term, isFounder) => {
  const members = [member("1", { strangers: { memberIds, requests: 300, isSinceStart }, view: { term } }, ["1"])];
  expect(findingsIn({ alarms: [], members })).toMatchObject([{ kind: "calledByStrangers", isFounder }]);
});

test("proposals are overdue only while nothing is applied", () => {
  const log = new ProgressLog(0);
  log.proposals({ pending: 5, appliedIndex: 1 }, 0);
  log.proposals({ pending: 5, appliedIndex: 2 }, 2000);
  log.proposals({ pending: 5, appliedIndex: 2 }, 2400);
  expect(log.view(2500)).toMatchObject({ waitSeconds: { proposal: 0.5 }, longestWaitSeconds: { proposal: 2 } });
  expect(new ProgressLog(2500, log).view(3000)).toMatchObject({ waitSeconds: { proposal: 1 }, hasApplied: false });
});

test.each([
  ["has not reported its test", { links: undefined }, "unknown"],
  ["cannot test its links", { links: undefined, electionSeconds: undefined }, "quick"],
])("the links of a member that %s", (_, change, large) => {
  expect(pairsIn(stateOf(change)).map((pair) => pair.large)).toEqual([large, large, "quick"]);
});

test.each([
  ["all certificates have", [refused, { ...refused, ...waits({ renewal: 7 }) }, refused]],
  ["its own certificate has", [{}, { ...refused, ...waits({ renewal: 7 }) }]],
])("when a follower's renewals wait because %s expired, the only advice is the certificate", (_, changes) => {
  const state = stateOf(...changes);
  const steps = findingsIn(state).flatMap((each) => remedyFor(each, { state, words: diagnosisWords }));
  expect(summary(state)).toContain("overdue renewal m2");
  expect(new Set(steps.map(({ text }) => text))).toEqual(new Set([diagnosisWords.steps.checkPeerCertificates]));
});
