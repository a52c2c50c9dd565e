import { expect, test } from "vitest";
import { diagnosisWords, findingsIn, isNamedBy, lostFlag, planRecovery, remedyFor, waitingToJoin } from "../index.js";

const all = ["1", "2", "3", "4", "5", "26", "27"];
const down = (id, probe = {}) => ({
  ...{ id, name: `m${id}`, peerUrls: [`http://p${id}`], clientUrls: [`http://c${id}`], isLearner: id > 5 },
  probe: { kind: "failed", error: "", ...probe },
});

/** Members 26 and 27 are replicas. */
function up(id, log = {}, more = {}) {
  const raft = { term: 2, leader: "0", committedIndex: 9, appliedIndex: 9, revision: 5, connected: [], alarms: [] };
  const own = { lastIndex: 10, lastTerm: 2, leaderlessTimeouts: 10, ...log };
  return { ...down(id), probe: { kind: "responded", view: { id, memberIds: all, ...raft, log: own, ...more } } };
}

const go = (id) => ({ ...down(id), probe: { kind: "responded" } });
const earlier = (id, more = {}) => up(id, {}, { log: undefined, ...more });

function reportOf(...given) {
  const absent = ["1", "2", "3", "4", "5"].filter((id) => !given.some((each) => each.id === id));
  return { servedBy: "1", alarms: [], members: [...given, ...absent.map((id) => down(id))] };
}

const plan = (members, lost = undefined, more = {}) =>
  planRecovery({ report: reportOf(...members), learnersMax: 1, ...more }, lost);
const names = (members) => members.map(({ name }) => name);

test.each([
  ["a later term beats a longer log", [up("1", { lastIndex: 20 }), up("2", { lastTerm: 3 })], "m2"],
  ["a longer log beats a voter", [up("1"), up("26", { lastIndex: 11 })], "m26"],
  ["a voter beats a replica with the same log", [up("26"), up("3")], "m3"],
  ["the order of the report does not matter", [up("2"), up("1")], "m1"],
  ["a quarantined member is left out", [up("1", { lastIndex: 11 }, { isQuarantined: true }), up("2")], "m2"],
  [
    "so is one that an alarm names",
    [up("1"), up("2", {}, { appliedIndex: 10, alarms: [{ kind: "CORRUPT", memberId: "1" }] })],
    "m2",
  ],
  [
    "a full member is not",
    [up("1"), up("2", {}, { appliedIndex: 10, alarms: [{ kind: "NOSPACE", memberId: "1" }] })],
    "m1",
  ],
])("the source: %s", (_, members, name) => {
  expect(plan(members).source.name).toBe(name);
});

test.each([
  ["quorum", "are a quorum (3 of 5: m1, m2, m3)", [up("1"), go("2"), up("3", {}, { isQuarantined: true })]],
  ["quorum", "(3 of 5: m1, m2, m3)", [up("3"), up("2"), up("1"), down("26"), down("27")]],
  ["too-soon", "within 10 election timeouts: m2", [up("1"), up("2", { leaderlessTimeouts: 9 })]],
  ["too-soon", "follows member 2", [up("1"), earlier("2", { leader: "2" })]],
  ["too-soon", "connected to them: m3", [up("1", {}, { connected: ["3"] })]],
  ["lost", "take no part yet: m2", [up("1"), down("2", { hasFiles: true })]],
  ["histories", "m1, m2 may not share", [up("1", {}, { clusterId: "8" }), up("2", {}, { clusterId: "9" })]],
  ["histories", "m1, m2 may not share", [up("1", {}, { revision: 4 }), up("2")]],
  ["histories", "in place of m2", [up("1"), down("2", { code: "peer-url-taken" })]],
  ["no-source", "no survivor", [go("1"), earlier("2"), up("26", {}, { isQuarantined: true })]],
  ["no-source", "no survivor", [up("26", {}, { memberIds: [] })]],
  ["no-source", "no survivor", [up("26", {}, { memberIds: undefined })]],
])("it is refused as %s: %s", (code, reason, members) => {
  expect(plan(members)).toEqual({ kind: "refused", code, reason: expect.stringContaining(reason) });
});

test("a quarantined member's view is no sign of another history", () => {
  expect(plan([up("1"), up("2", {}, { isQuarantined: true, revision: 1 })]).kind).toBe("plan");
});

test("life in the backup store refuses it, and a quarantined member that names its dead leader does not", () => {
  for (const backups of [{ life: "alive" }, { life: "undecided" }, { showsLife: true }]) {
    expect(plan([up("1")], undefined, { backups }).code).toBe("too-soon");
  }
  const stuck = up("2", { leaderlessTimeouts: 0 }, { isQuarantined: true, leader: "3" });
  expect(plan([up("1"), stuck], undefined, { backups: { life: "silent" } }).kind).toBe("plan");
});

test.each([
  [["m2", "3", "m4", "m5", "001A"], undefined],
  [["m2", "m3", "m4", "m5"], "not name them: m26;"],
  [["m1"], "m1 is named as lost, but responds with data"],
  [["26"], '"26" is no member'],
  [[], "not name them: m2, m26, m3, m4, m5;"],
])("--lost=%s must name exactly the silent and the empty members", (lost, reason) => {
  const result = plan([up("1"), down("2", { error: waitingToJoin }), down("26")], lost);
  expect([result.code, result.reason]).toEqual([reason && "lost", reason && expect.stringContaining(reason)]);
});

test("an ambiguous or unusual name is refused, and printed as an id", () => {
  const members = [up("1"), { ...down("2"), name: "m3" }, { ...down("4"), name: "a,b $(c) d" }];
  expect(plan(members, ["m3"]).reason).toContain("several members");
  expect(lostFlag(reportOf(...members), plan(members).lost)).toBe("--lost=2,3,4,m5");
});

test("only the zeros at the beginning of an id may be left out", () => {
  expect(["0102", "102", "12"].map((word) => isNamedBy(word, { id: "258", name: "" }))).toEqual([true, true, false]);
});

test("survivors that cannot be the source are warned of, unless their logs are known to be no better", () => {
  const damaged = (id, lastIndex) => up(id, { lastIndex }, { isQuarantined: true });
  expect(names(plan([up("1"), go("2"), damaged("26", 11), damaged("27", 10)]).mayHoldMore)).toEqual(["m2", "m26"]);
});

test.each([
  [[up("2"), up("26"), up("27")], 1, []],
  [[go("2")], 1, []],
  [[go("2"), earlier("26")], 1, ["m26"]],
  [[go("2"), up("26"), up("27")], 1, ["m2"]],
  [[go("2"), go("26")], 2, []],
])(
  "only members of other releases are removed for --max-learners, learners first: %#",
  (others, learnersMax, dropped) => {
    const result = plan([up("1"), ...others], undefined, { learnersMax });
    expect(names(result.dropped)).toEqual(dropped);
    expect(result.kept).toHaveLength(others.length - dropped.length);
  },
);

test.each([
  [up("2"), true],
  [earlier("2", { build: { version: "1.5.0-dev" } }), true],
  [earlier("2", { build: { version: "2.0.0" } }), true],
  [earlier("2", { build: { version: "1.4.0" } }), false],
  [up("2", {}, { isQuarantined: true }), false],
])("the diagnosis prints the command wherever a member can be the source: %#", (member, isPrinted) => {
  const state = reportOf(earlier("1", { committedIndex: 10 }), member);
  const steps = remedyFor(
    findingsIn(state).find(({ kind }) => kind === "noQuorum"),
    { state, words: diagnosisWords },
  );
  const commands = steps.flatMap((step) => step.commands);
  expect(commands.includes("etcdctl --endpoints=http://c2 recover --lost=m3,m4,m5")).toBe(isPrinted);
  expect(commands.join().includes("--force-new-cluster")).toBe(!isPrinted);
});

test.each([
  "x509: certificate signed by unknown authority",
  "error:0A000418:SSL routines:ssl3_read_bytes:tlsv1 alert unknown ca",
])("the diagnosis prints no recovery while the handshake with a silent voter fails: %s", (error) => {
  const report = reportOf(up("1"), up("2"));
  const members = report.members.map((one) => (one.id === "3" ? { ...one, probe: { kind: "failed", error } } : one));
  const stepsIn = (state) => JSON.stringify(remedyFor(findingsIn(state)[0], { state, words: diagnosisWords }));
  expect(stepsIn(report)).toContain("recover --lost=m3,m4,m5");
  expect(stepsIn({ ...report, members })).toMatch(/^(?!.*recover --lost).*--cacert.*at least 1 of: m4, m5\./);
});

test("a survivor that is known to have the route needs no forced start, although its view lacks the release", () => {
  const state = reportOf(earlier("1"));
  const context = { state, words: diagnosisWords, hasRecoveryRoute: () => true };
  expect(JSON.stringify(remedyFor(findingsIn(state)[0], context))).toContain("recover --lost=");
});
