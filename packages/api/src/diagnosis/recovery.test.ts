import { expect, test } from "vitest";
import { diagnosisWords, findingsIn, peerUrlTaken, remedyFor } from "../index.js";
import { quorumSteps } from "./recovery.js";

const all = ["1", "2", "3", "4"];
const voters = { memberIds: ["1", "2", "3"] };
const down = (id, error = "") => ({
  ...{ id, name: `m${id}`, peerUrls: [`http://p${id}`], clientUrls: [`http://c${id}`], isLearner: id === "4" },
  probe: { kind: "failed", error, code: error === peerUrlTaken ? "peer-url-taken" : undefined },
});

/** Member 4 is a replica. */
function up(id, index, more = {}) {
  const raft = { term: 2, leader: "0", lastLeader: "2", committedIndex: index, appliedIndex: index, revision: index };
  const replica = id === "4" ? { lagSeconds: 0 } : undefined;
  const view = { id, clusterId: "9", memberIds: all, connected: [], replica, ...raft, ...more };
  return { ...down(id), probe: { kind: "responded", view } };
}

const stateOf = (members, more = {}) => ({ servedBy: "4", alarms: [], members, ...more });
const lost = (voter, replica, more = {}) => stateOf([voter, down("2"), down("3"), replica], more);

function advice(state, more = {}) {
  const steps = remedyFor(findingsIn(state)[0], { state, words: diagnosisWords, ...more });
  return steps.flatMap(({ text, commands }) => [text, ...commands]).join("\n");
}

const forced = "--force-new-cluster --name=m1";
const salvaged = "etcdutl salvage replica.db";

test.each([
  ["is ahead", up("4", 15), "etcdctl --endpoints=http://c4 snapshot save replica.db"],
  ["has restarted", up("4", 15, { lastLeader: "0" }), salvaged],
  ["has not applied everything", up("4", 15, { appliedIndex: 9, revision: 9 }), salvaged],
  ["turns clients away", up("4", 15, { replica: { shortage: "disk" } }), salvaged],
  ["is a Go learner", up("4", 15, { replica: undefined }), "etcdutl snapshot save replica.db"],
  ["is level", up("4", 10), forced],
  ["is damaged", up("4", 15, { isQuarantined: true }), forced],
  ["is down", down("4"), "may have later writes: m4"],
])("the recovery when the replica %s", (_, replica, expected) => {
  const text = advice(lost(up("1", 10), replica));
  expect(text).toContain(expected);
  expect(text).toContain(`Keep the data directories and logs of ${text.includes(forced) ? "m4" : "m1, m4"} until`);
});

test("a member that a CORRUPT alarm names is not chosen", () => {
  expect(advice(lost(up("1", 10), up("4", 15), { alarms: [{ kind: "CORRUPT", memberId: "4" }] }))).toContain(forced);
});

test.each([
  ["the voter does not list the replica", lost(up("1", 10, voters), up("4", 15))],
  ["the voter is ahead, and does not list it", lost(up("1", 20, voters), up("4", 15))],
  ["the voter's list is not known", lost(up("1", 10, { memberIds: undefined }), up("4", 15))],
  ["the cluster ids differ", lost(up("1", 10, { clusterId: "8" }), up("4", 15))],
  ["the lower index has the higher revision", lost(up("1", 10, { revision: 1e9 }), up("4", 15))],
  ["a voter's URL is taken", lost(down("1", peerUrlTaken), up("4", 15))],
  ["the replica is an outsider", stateOf([up("1", 10), down("2")], { outsiders: [up("4", 15)] })],
])("no member is chosen if %s", (_, state) => {
  expect(advice(state)).toMatch(/The candidates are: .*m4 \(http:..c4\) at index 15/);
  expect(advice(state)).not.toMatch(/force-new-cluster|replica\.db/);
});

test("the commands include a separate log", () => {
  const context = { isAuthEnabled: true, commandLineOf: () => ({ flags: [], dataDir: "/d", walDir: "/w/" }) };
  expect(advice(lost(up("1", 10), up("4", 10)), context)).toContain("cp -a -H /d /d.backup\ncp -a -H /w/ /w.backup");
  expect(advice(lost(up("1", 10), up("4", 15)), context)).toContain(`${salvaged} --data-dir=/d --wal-dir=/w/`);
});

test("each step that moves a data directory aside names --wal-dir", () => {
  expect(Object.values(diagnosisWords.steps).filter((text) => /aside/.test(text) && !/--wal-dir/.test(text))).toEqual(
    [],
  );
});

test("a replica is no member only if it is cut off and the leader does not list it", () => {
  const state = (leader, replica) => stateOf([up("1", 5, { leader: "1", ...leader }), up("4", 9000, replica)]);
  const kinds = (...views) => findingsIn(state(...views)).map(({ kind }) => kind);
  expect(kinds(voters)).toEqual(["notMember"]);
  expect(advice(state(voters))).toMatch(/--replica\.\n.*c1 member add --peer-urls=http:..p4 --learner m4$/);
  expect(kinds({})).not.toContain("notMember");
  expect(kinds(voters, { leader: "2", connected: ["2"] })).not.toContain("notMember");
});

test.each([
  ["a forced start", 10, "etcdctl --endpoints=http://c1 alarm disarm"],
  ["a restore", 15, `etcdctl --endpoints="\${ENDPOINTS:?}" alarm disarm`],
])("%s is followed by disarming, if there is an alarm", (_, index, command) => {
  const alarms = [{ kind: "NOSPACE", memberId: "2" }];
  expect(advice(lost(up("1", 10), up("4", index), { alarms }))).toContain(command);
  expect(advice(lost(up("1", 10), up("4", index)))).not.toContain("disarm");
});

const serving = (id, connected) => up(id, 10, { leader: "2", connected: [...connected] });

test.each([
  ["is unreachable", down("4")],
  ["runs", serving("4", "123")],
])("a replica that no voter reaches and that %s may have moved", (_, replica) => {
  const text = advice(stateOf([serving("1", "23"), serving("2", "13"), serving("3", "12"), replica]));
  expect(text).toContain("etcdctl --endpoints=http://c1,http://c2,http://c3 member update 4 --peer-urls=");
});

test("the steps for NOSPACE defragment the replicas too", () => {
  const alarms = [{ kind: "NOSPACE", memberId: "2" }];
  const text = advice(stateOf([serving("2", "4"), serving("4", "2")], { alarms }));
  expect(text).toContain("--endpoints=http://c2,http://c4 --command-timeout=10m defrag");
});

const { steps } = diagnosisWords;
const noSpace = [{ kind: "NOSPACE", memberId: "4" }];

test.each([
  ["is level and listed first", stateOf([up("4", 10), up("1", 10), down("2"), down("3")]), forced],
  ["has a NOSPACE alarm", lost(up("1", 10), up("4", 15), { alarms: noSpace }), "c4 snapshot save"],
  ["alone knows of an alarm", lost(up("1", 10), up("4", 15, { alarms: noSpace })), "alarm disarm"],
  ["has no client URL", lost(up("1", 10), { ...up("4", 15), clientUrls: [] }), salvaged],
  ["is not a replica", lost(up("1", 10), up("4", 15, { replica: undefined, build: "1" })), salvaged],
  ["has to be stopped", lost(up("1", 10), up("4", 15, { lastLeader: "0" })), steps.addLogFlag],
  ["has to join again", lost(up("1", 10), up("4", 10)), steps.rejoinLearners],
])("the recovery when a learner %s", (_, state, expected) => {
  expect(advice(state)).toContain(expected);
});

test("no recovery is offered without an intact member", () => {
  const state = lost(up("1", 10, { isQuarantined: true }), down("4"));
  expect(quorumSteps({ state, words: diagnosisWords }, 1)).toHaveLength(1);
});

test("a learner that has never started has no later writes", () => {
  expect(advice(lost(up("1", 10), { ...down("4"), probe: { kind: "unstarted" } }))).not.toContain("later writes: m4");
});

test("the operator is asked to check a URL only if it is taken", () => {
  expect(advice(lost(down("1", peerUrlTaken), up("4", 15)))).toContain(diagnosisWords.checkTakenUrls("m1"));
  expect(advice(lost(up("1", 10, voters), up("4", 15)))).not.toContain(diagnosisWords.checkTakenUrls(""));
});

test("a restore leaves the revision to the clock, and founds a cluster with a new token", () => {
  const text = advice(lost(up("1", 10), up("4", 15)));
  expect(text).toContain("etcdutl snapshot restore replica.db --name=");
  expect(text).toContain(`--initial-cluster="\${INITIAL_CLUSTER:?}" --initial-cluster-token="\${NEW_TOKEN:?}"`);
});

test("a forced start has the member's flags where they are known, and otherwise variables", () => {
  const state = lost({ ...up("1", 10), name: "" }, up("4", 10));
  const known = advice(state, { commandLineOf: () => ({ flags: ["--a", "--b"], dataDir: "/d//" }) });
  expect(known).toContain(`${steps.copyLog}\ncp -a -H /d// /d.backup\nOnly in that case: `);
  expect(known).toContain(`${steps.useUsualEnvironment}\netcd --force-new-cluster --a --b`);
  expect(advice(state)).toContain(steps.addUsualFlags);
  expect(advice(state)).toContain(`cp -a -H "\${DATA_DIR:?}" "\${DATA_DIR%/}.backup"`);
  expect(advice(state)).toContain(`--name="\${NAME:?}" --data-dir="\${DATA_DIR:?}"`);
});

test.each([
  [
    "compare disputed data",
    lost(up("1", 10, { isDisputed: true }), up("4", 10)),
    diagnosisWords.steps.compareBeforeRecovery,
  ],
  ["choose a candidate", lost(up("1", 10, voters), up("4", 15)), "The candidates are"],
  ["start a learner", lost(up("1", 10), down("4")), "may have later writes"],
])("the step to %s has no command", (_, state, text) => {
  expect(quorumSteps({ state, words: diagnosisWords }, 1)).toContainEqual({
    text: expect.stringContaining(text),
    commands: [],
  });
});
