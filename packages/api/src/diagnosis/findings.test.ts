import { expect, test } from "vitest";
import {
  alarmsIn,
  type ClusterState,
  clusterName,
  diagnosisWords,
  findingsIn,
  hasRemedy,
  type LastHour,
  lastLeaderOf,
  type MemberView,
  type ReportedMember,
  remedyFor,
  resourceUse,
  sentence,
  waitingToJoin,
} from "../index.js";

const listed = (id: string) => ({
  id,
  name: `m${id}`,
  peerUrls: [`http://p${id}`],
  clientUrls: [`http://c${id}`],
  isLearner: false,
});
const down = (id: string): ReportedMember => ({ ...listed(id), probe: { kind: "failed" } });

/** `connected` has one digit for each peer. */
function up(id: string, connected: string, change: Partial<MemberView> = {}): ReportedMember {
  const raft = {
    term: 2,
    vote: "2",
    leader: "2",
    lastLeader: "2",
    lastLeaderTerm: 2,
    committedIndex: 9000,
    appliedIndex: 9000,
  };
  return {
    ...listed(id),
    probe: { kind: "responded", view: { id, version: "", alarms: [], connected: [...connected], ...raft, ...change } },
  };
}

const healthy = [up("1", "23"), up("2", "13"), up("3", "12")];
const stateOf = (members: readonly ReportedMember[], change: Partial<ClusterState> = {}): ClusterState => ({
  ...{ clusterId: "9", servedBy: "1", isProxied: false, isRedacted: false, alarms: [], lastHour: undefined },
  ...{ members, ...change },
});
test("a dispute is one finding, whose steps stand for those of its alarm", () => {
  const members = [up("1", "23", { isDisputed: true }), up("2", "13"), up("3", "12", { isDisputed: true })];
  const state = stateOf(members, { alarms: [{ kind: "CORRUPT", memberId: "0" }] });
  const findings = findingsIn(state);
  expect(findings.map(({ kind }, i) => `${kind} ${hasRemedy(findings, i)}`)).toEqual([
    "disputed true",
    "corrupt false",
  ]);
  const steps = remedyFor(findings[0]!, { state, words: diagnosisWords, revision: 0, isAuthEnabled: false });
  expect(steps.flatMap(({ commands }) => commands).join("\n")).toMatch(/hashkv.*\nmv .*lmdb-.*\n.*alarm disarm$/);
  expect(steps.map(({ text }) => text).join("\n")).toMatch(
    /Do not remove or replace a voter.*Go etcd.*\n.*move the database away.*\n.*"repaired the database"/,
  );
});

test.each([true, false])("a recovery without a quorum warns that it chooses a version: disputed %s", (isDisputed) => {
  const replica = { ...up("3", "1", { leader: "0", isDisputed }), isLearner: true };
  const state = stateOf([up("1", "3", { leader: "0" }), down("2"), replica]);
  const [finding] = findingsIn(state);
  const steps = remedyFor(finding!, { state, words: diagnosisWords, revision: 0, isAuthEnabled: false });
  expect(steps.findIndex(({ text }) => text.includes("may be the wrong one"))).toBe(isDisputed ? 1 : -1);
  expect(steps[isDisputed ? 3 : 2]!.commands.at(-1)).toContain("--force-new-cluster");
});

test("in a dispute the hashes of replicas are compared too", () => {
  const state = stateOf([
    up("1", "234", { isDisputed: true }),
    up("2", "134"),
    { ...up("3", "124", { replica: { lagSeconds: 0 } }), isLearner: true },
    { ...up("4", "123"), isLearner: true },
  ]);
  const [finding] = findingsIn(state);
  const [step] = remedyFor(finding!, { state, words: diagnosisWords, revision: 0, isAuthEnabled: false });
  expect(step!.commands).toEqual([
    "etcdctl --endpoints=http://c1,http://c2,http://c3 endpoint hashkv --write-out=table",
  ]);
});

const kinds = (state: ClusterState) =>
  findingsIn(state)
    .map(({ kind }) => kind)
    .join(" ");
const leaderless = { leader: "0" };

test.each([
  ["a healthy cluster", healthy, ""],
  [
    "Go peers that give no view",
    [up("1", "23"), ...["2", "3"].map((id) => ({ ...listed(id), probe: { kind: "responded" as const } }))],
    "",
  ],
  ["a dead follower", [up("1", "2"), up("2", "1"), down("3")], "unreachable"],
  ["a frozen follower", [up("1", "23"), up("2", "13"), down("3")], "unresponsive"],
  ["an election", [up("1", "3", leaderless), down("2"), up("3", "1", leaderless)], "noLeader unreachable"],
  ["two dead members", [up("1", "", leaderless), down("2"), down("3")], "noQuorum unreachable unreachable"],
  [
    "a voter and a learner",
    [up("1", "4", leaderless), down("2"), { ...up("4", "1", leaderless), isLearner: true }],
    "noQuorum unreachable",
  ],
  [
    "a learner that still names the dead leader",
    [{ ...up("1", "3"), isLearner: true }, down("2"), up("3", "1", leaderless)],
    "noQuorum unreachable",
  ],
  [
    "a learner that still names the leader that stepped down",
    [{ ...up("1", "2"), isLearner: true }, up("2", "1", leaderless), down("3")],
    "noQuorum unreachable",
  ],
  [
    "a quarantined member that is left alone",
    [up("1", "", { isQuarantined: true }), down("2"), down("3")],
    "noQuorum quarantined unreachable unreachable",
  ],
  ["a leader that was asked before the election", [up("1", "2"), up("2", "1", { leader: "0", term: 1 })], ""],
  ["a broken link", [up("1", "2"), up("2", "13"), up("3", "2")], "disconnected"],
  ["a partition", [up("1", "", leaderless), up("2", "3"), up("3", "2")], "isolated disconnected disconnected"],
  ["a lagging member", [up("1", "2", { appliedIndex: 3 }), up("2", "1")], "behind"],
  ["a quarantined member", [up("1", "2", { isQuarantined: true }), up("2", "1")], "quarantined"],
  [
    "two quarantined members that do not know each other's URLs",
    [up("1", "23"), up("2", "1", { isQuarantined: true }), up("3", "1", { isQuarantined: true })],
    "quarantined quarantined",
  ],
  ["no response at all", [down("1")], "noMember"],
])("%s", (_, members, expected) => {
  expect(kinds(stateOf(members))).toBe(expected);
});

test("alarms are read from a status, and replace the quota warning", () => {
  const alarms = alarmsIn(["etcdserver: no leader", "memberID:2  alarm:NOSPACE ", "alarm:CORRUPT"]);
  expect(alarms).toEqual([
    { kind: "NOSPACE", memberId: "2" },
    { kind: "CORRUPT", memberId: "0" },
  ]);
  const resources = [resourceUse("storage-quota", { used: 85, limit: 100 })];
  const full = healthy.map((each) => ({ ...each, probe: { ...each.probe, view: { ...each.probe.view, resources } } }));
  expect(kinds(stateOf(full))).toBe("resource");
  expect(kinds(stateOf(full, { alarms }))).toBe("noSpace corrupt");
});

test("a disk is slow when it mostly is; one recent stall counts", () => {
  const withHour = (part: Partial<LastHour>) => kinds(stateOf(healthy, { lastHour: part as LastHour }));
  expect(withHour({ logSync: [0.002, 0.002, 0.002, 0.002, 0.002, 3] })).toBe("");
  expect(withHour({ logSync: [3, null, null, null, null, null] })).toBe("");
  expect(withHour({ logSync: [0.2, null, 0.002, 0.3, 0.2, 0.2, 0.2] })).toBe("slowDisk");
  expect(withHour({ loopDelay: [0, 3, 0] })).toBe("stalled");
  expect(withHour({ loopDelay: [3, ...new Array<number>(30).fill(0)] })).toBe("");
});

test("a stall is ascribed to the member that serves the page", () => {
  const state = stateOf(healthy, { servedBy: "3" });
  expect(sentence({ kind: "stalled", seconds: 3 }, state, diagnosisWords)).toMatch(/^m3 stalled for 3/);
});

test("the last leader is the one of the highest term, or else the last vote", () => {
  const newer = up("3", "", { lastLeader: "3", lastLeaderTerm: 5 });
  expect(lastLeaderOf(stateOf([up("1", ""), newer]))).toEqual({ id: "3", term: 5, isCertain: true });
  expect(lastLeaderOf(stateOf([up("1", "", { lastLeader: "0" })]))).toEqual({ id: "2", term: 2, isCertain: false });
});

function commands(members: readonly ReportedMember[]) {
  const state = stateOf(members);
  const context = { state, words: diagnosisWords, revision: 7, isAuthEnabled: false };
  return findingsIn(state)
    .slice(0, 1)
    .flatMap((finding) => remedyFor(finding, context).flatMap((step) => step.commands));
}

test("the check of a broken link has a command, also without a member list", () => {
  const members = [up("1", "2"), up("2", "13"), up("3", "2")];
  expect(commands(members)).toEqual([expect.stringMatching(/^curl .* http:\/\/p[13]\/version$/)]);
  expect(commands(members.map((member) => ({ ...member, peerUrls: [] })))).toEqual([
    `curl --max-time 5 --url "\${PEER_URL:?}"/version`,
  ]);
});

test("a new cluster is started from the voter with the highest commit index", () => {
  const survivors = [up("1", "", leaderless), up("2", "", { ...leaderless, committedIndex: 9001 })];
  expect(commands([...survivors, down("3"), down("4"), down("5")]).at(-1)).toContain("--force-new-cluster --name=m2 ");
});

test("the commit index of a running voter without a view is compared before a new cluster is forced", () => {
  const go: ReportedMember = { ...listed("2"), probe: { kind: "responded" } };
  const comparisons = (second: ReportedMember, connected = "") =>
    commands([up("1", connected, leaderless), second, down("3"), down("4"), down("5")])
      .slice(0, -2)
      .flatMap((command) => /--url (\S+) \| grep '\^etcd_server_proposals_committed_total'$/.exec(command)?.[1] ?? []);
  expect(comparisons(go)).toEqual(["http://c1/metrics", "http://c2/metrics"]);
  expect(comparisons(down("2"), "2")).toEqual(["http://c1/metrics", "http://c2/metrics"]);
  expect(comparisons(down("2"))).toEqual([]);
  expect(comparisons({ ...go, isLearner: true })).toEqual(["http://c1/metrics", "http://c2/metrics"]);
  expect(comparisons(up("2", "", leaderless))).toEqual([]);
});

test("a member that is only unreachable gets no command that replaces it", () => {
  expect(commands([up("1", "2"), up("2", "1"), down("255")]).slice(1)).toEqual([]);
});

test.each([
  [false, "etcdctl --endpoints=http://c2 snapshot save replica.db"],
  [true, `etcdutl salvage replica.db --data-dir="\${DATA_DIR:?}"`],
])(
  "without voters, the command for a replica's data needs no sign-in (authentication: %s)",
  (isAuthEnabled, command) => {
    const state = stateOf([
      down("1"),
      { ...up("2", "", { ...leaderless, replica: { lagSeconds: 9 } }), isLearner: true },
    ]);
    const context = { state, words: diagnosisWords, revision: 1, isAuthEnabled };
    expect(remedyFor(findingsIn(state)[0], context)[2].commands).toEqual([command]);
  },
);

test("a member's name stays one word in a command", () => {
  const quarantined = { ...up("255", "", { isQuarantined: true }), name: "it's $(x)" };
  const state = stateOf([up("1", "2"), up("2", "1"), quarantined]);
  const context = { state, words: diagnosisWords, revision: 1, isAuthEnabled: false };
  expect(remedyFor({ kind: "quarantined", member: quarantined }, context).at(-1).commands).toEqual([
    "etcdctl --endpoints=http://c1,http://c2 member remove ff",
    "etcdctl --endpoints=http://c1,http://c2 member add --peer-urls=http://p255 'it'\\''s $(x)'",
  ]);
});

test.each([
  ["prod-etcd-0 prod-etcd-1", "prod-etcd"],
  ["infra1 infra2", "infra"],
  ["eu-alpha eu-amber", "eu"],
  ["alpha amber", ""],
  ["solo", "solo"],
])("the members %s name the cluster %j", (names, name) => {
  expect(clusterName({ members: names.split(" ").map((each) => ({ ...down("1"), name: each })) })).toBe(name);
});

test("backups: lag counts on the leader, a failed scheduled backup on any member", () => {
  const continuous = (lagSeconds: number) => ({ backup: { kind: "continuous", lagSeconds } });
  const withViews = (follower, leader) =>
    kinds(stateOf([up("1", "23", follower), up("2", "13", leader), up("3", "12")]));
  expect(withViews(continuous(0), continuous(60))).toBe("");
  const lost = { backup: { kind: "continuous", isFailing: true, lagSeconds: 2 } };
  expect(withViews(continuous(0), lost)).toBe("backupLagging");
  expect(withViews(continuous(0), continuous(61))).toBe("backupLagging");
  expect(withViews(continuous(0), {})).toBe("backupMissing");
  const into = (store) => ({ backup: { kind: "continuous", lagSeconds: 0, settings: { store, recipients: "" } } });
  expect([into("a"), into("typo"), continuous(0)].map((leader) => withViews(into("a"), leader))).toEqual([
    "",
    "backupsDiffer",
    "",
  ]);
  const drill = { backup: { ...lost.backup, obstacle: { kind: "not-current", history: "35b8f4e8" } } };
  expect(withViews(continuous(0), drill)).toBe("backupNotRestored");
  expect(withViews({ backup: { kind: "scheduled", isFailing: false } }, {})).toBe("");
  expect(withViews({ backup: { kind: "scheduled", isFailing: true } }, {})).toBe("backupFailing");
});

const wiped = (id: string): ReportedMember => ({
  ...listed(id),
  probe: { kind: "failed", error: waitingToJoin, code: "waiting-to-join" },
});
const joined = { autoMembership: { clusterSize: 3, steps: [] } };

function adviceFor(...members: readonly ReportedMember[]): readonly string[] {
  const state = stateOf(members);
  const context = { state, words: diagnosisWords, revision: 1, isAuthEnabled: false };
  return remedyFor(findingsIn(state)[0], context).map(({ text }) => text);
}

test("a wiped member that runs with --join is left to rejoin", () => {
  expect(adviceFor(up("1", "2", joined), up("2", "1", joined), wiped("3"))).toEqual([
    expect.stringMatching(/^It rejoins by itself.*needs no restart/),
  ]);
});

test("without a quorum, only members that may still have their data are to be restarted", () => {
  const survivor = up("1", "", { ...leaderless, ...joined });
  expect(adviceFor(survivor, down("2"), down("3"))[0]).toMatch(/^Restart or reconnect at least 1 of: m2, m3\./);
  expect(adviceFor(survivor, wiped("2"), down("3"))[0]).toMatch(/data: m2\. Restart or reconnect at least 1 of: m3\./);
  expect(adviceFor(survivor, wiped("2"), wiped("3"))).toEqual([
    expect.stringMatching(/usable data: m2, m3\. The quorum cannot return without them\./),
    expect.stringMatching(/copy the files of m1/),
    expect.stringMatching(/start a new cluster from m1/),
    expect.stringMatching(/and start the other members with empty/),
    diagnosisWords.steps.moveFilesAside,
  ]);
});

const damaged = { isQuarantined: true };

test.each([{}, joined])("a quarantined member is not to be stopped while the quorum needs its vote (%#)", (mode) => {
  expect(adviceFor(up("1", "2", { ...damaged, ...mode }), up("2", "1", mode), down("3"))).toEqual([
    expect.stringMatching(/^Do not stop m1 yet: the quorum needs its vote\. First bring back m3\./),
    expect.stringMatching(/stop it, move its data directory aside/i),
  ]);
  expect(adviceFor(up("1", "23", { ...damaged, ...mode }), up("2", "13", mode), up("3", "12", mode))).toEqual([
    expect.stringMatching(/stop it, move its data directory aside/i),
  ]);
});

test.each([
  [{}, ["member remove 1", "member add --peer-urls=http://p1 m1"]],
  [joined, ["member remove 1", ""]],
])("one of two voters is removed before it is stopped (%#)", (mode, commands) => {
  const state = stateOf([up("1", "2", { ...damaged, ...mode }), up("2", "1", mode)]);
  const context = { state, words: diagnosisWords, revision: 1, isAuthEnabled: false };
  const steps = remedyFor(findingsIn(state)[0], context);
  expect(steps[0].text).toContain("while it still runs");
  expect(steps.map((step) => step.commands.join().replace("etcdctl --endpoints=http://c2 ", ""))).toEqual(commands);
});

test.each([
  ["the only voter is not removed", "1", false],
  ["its learner is replaced", "2", true],
])("under a CORRUPT alarm %s", (_, memberId, isRemoved) => {
  const members = [up("1", "2"), { ...up("2", "1"), isLearner: true }];
  const context = { state: stateOf(members), words: diagnosisWords, revision: 1, isAuthEnabled: false };
  const advice = JSON.stringify(remedyFor({ kind: "corrupt", memberId }, context));
  expect([advice.includes("member remove"), advice.includes("from a healthy learner")]).toEqual([
    isRemoved,
    !isRemoved,
  ]);
});

test.each([
  [undefined, ["etcdctl --endpoints=http://c1 alarm disarm"]],
  ["no-healthy-peer", []],
])("the only voter's alarm is disarmed first unless it is known to be damaged: repair %s", (repair, commands) => {
  const members = [up("1", "2", { isQuarantined: true, repair }), { ...up("2", "1"), isLearner: true }];
  const context = { state: stateOf(members), words: diagnosisWords, revision: 1, isAuthEnabled: false };
  expect(remedyFor({ kind: "corrupt", memberId: "1" }, context)[0].commands).toEqual(commands);
});

test.each([
  // `doctor` often does not learn the state of the repair.
  [undefined, ["useLearner", "salvage"]],
  ["unsupported", ["useLearner", "salvage"]],
  ["waiting", ["useLearner", "salvage"]],
  ["no-healthy-peer", ["salvage"]],
] as const)("the only voter is never replaced when its repair is %s, with or without a leader", (repair, names) => {
  for (const leader of ["0", "1"]) {
    const voter = up("1", "2", { leader, isQuarantined: true, repair });
    const state = stateOf([voter, { ...up("2", "1", { leader }), isLearner: true }]);
    const findings = findingsIn(state);
    expect(findings[0]?.kind).toBe(leader === "0" ? "noLeader" : "quarantined");
    const steps = remedyFor(findings[0]!, { state, words: diagnosisWords, revision: 1, isAuthEnabled: false });
    expect(steps).toEqual(names.map((name) => ({ text: diagnosisWords.steps[name], commands: [] })));
  }
});

test("each step whose command needs MEMBER_URL says what to set it to, and no other step does", () => {
  const withoutView: ReportedMember = { ...listed("2"), probe: { kind: "responded" } };
  const members = [up("1", "2", { leader: "0" }), withoutView, down("3"), down("4"), down("5")];
  const mentions = (state: ClusterState) =>
    remedyFor(findingsIn(state)[0], { state, words: diagnosisWords, revision: 1, isAuthEnabled: false }).map(
      ({ text, commands }) => `${/MEMBER_URL:/.test(commands.join())} ${/Set MEMBER_URL to the client URL/.test(text)}`,
    );
  const unknown = members.map((member) => ({ ...member, clientUrls: [] }));
  expect(mentions(stateOf(unknown))).toEqual(["true true", "true true", ...Array(5).fill("false false")]);
  const state = stateOf(unknown);
  const context = { state, words: diagnosisWords, revision: 1, isAuthEnabled: false };
  const [first] = remedyFor(findingsIn(state)[0], context);
  expect(first.text).toMatch(/loses nothing\. Set MEMBER_URL .*2379\. To check them:$/);
  expect(mentions(stateOf(members))).toEqual(Array(7).fill("false false"));
});
