import { diagnosisWords, waitingToJoin } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { checkAvailability } from "./availability.js";
import { checkIdentity } from "./identity.js";

const joined = (more = {}) => ({ autoMembership: { clusterSize: 3, steps: [], ...more } });
const viewOf = (id, more) => ({
  id,
  leader: "1",
  term: 2,
  connected: ["1", "2", "3"],
  appliedIndex: 5,
  committedIndex: 5,
  ...more,
});
const up = (id, more = joined()) => ({ kind: "responded", view: viewOf(id, more) });
const at = (endpoint, id, view = {}, more = {}) => ({ endpoint, view: viewOf(id, view), ...more });
const wiped = { kind: "failed", error: waitingToJoin, code: "waiting-to-join" };
const healthy = [up("1"), up("2"), up("3")];

/** The results that are not "ok", each as one line. */
function problems(probes, { given = [], discovered = [] } = {}) {
  const members = probes.map((probe, index) => {
    const id = `${index + 1}`;
    return { id, name: `m${id}`, peerUrls: [`http://p${id}`], clientUrls: [`http://c${id}`], isLearner: false, probe };
  });
  const state = { clusterId: "9", members, servedBy: "0", alarms: [] };
  const survey = { state, given, discovered, probes: new Map(members.map(({ id }) => [id, {}])) };
  const context = { state, words: diagnosisWords, revision: 1, isAuthEnabled: false };
  return [...checkAvailability(survey, context), ...checkIdentity(survey)]
    .filter(({ severity }) => severity !== "ok")
    .map(({ severity, check, message, steps }) =>
      [`${severity} ${check}: ${message}`, ...steps.flatMap(({ text, commands }) => [text, ...commands])].join(" | "),
    );
}

test.each([
  ["Go etcd", { kind: "responded" }],
  ["a member without --join", up("1", {})],
])("a wiped member that waits because %s leads gets the command that ends the wait", (_, leader) => {
  const [line] = problems([leader, up("2"), wiped]);
  expect(line).toContain("The leader m1 runs without --join");
  expect(line).toContain("| etcdctl --endpoints=http://c1 move-leader 2 |");
});

test("without a voter that has --join, the member is replaced by hand", () => {
  const [line] = problems([up("1", {}), up("2", {}), wiped]);
  expect(line).toMatch(/no other voter with it can take over.*member replace 3/);
  expect(line).not.toContain("rejoins by itself");
});

test("the leadership is to be moved for growth too", () => {
  const apart = { connected: ["1", "2"] };
  const pair = [up("1", apart), up("2", { ...joined(), ...apart })];
  expect(problems(pair)).toEqual([expect.stringMatching(/^warning size: .*move-leader 2$/)]);
});

test.each(["other-cluster", "split", "duplicate"])("a sign of kind %s that members report is critical", (kind) => {
  const reports = joined({ rivals: [{ kind, memberId: "2", clusterId: "255" }] });
  expect(problems([up("1", reports), up("2", reports), up("3")])).toEqual([
    expect.stringMatching(/^critical identity: .* \| Stop the clients/),
  ]);
});

test.each([
  [false, /^critical identity: [^|]*\| If the other cluster is meant to exist/],
  [true, /^critical identity: [^|]*\| A process waits with the files of member 1f [^|]*data directory aside[^|]*$/],
])("the first step for a process of another cluster (it waits: %s) stops no client", (isHeld, line) => {
  const reports = joined({ rivals: [{ kind: "other-cluster", memberId: "31", clusterId: "255", isHeld }] });
  expect(problems([up("1", reports), up("2"), up("3")])).toEqual([expect.stringMatching(line)]);
});

test("a copy that does not start is a warning", () => {
  const reports = joined({ rivals: [{ kind: "held", memberId: "3", clusterId: "9" }] });
  expect(problems([up("1", reports), up("2"), up("3")])).toEqual([
    expect.stringMatching(
      /^warning identity: A process with the data of m3 .*member update 3 --peer-urls="\$\{PEER_URLS:\?\}"/,
    ),
  ]);
});

test("the error of an unreachable member is not given as that of its copy", () => {
  const reports = joined({ rivals: [{ kind: "held", memberId: "3", clusterId: "9" }] });
  const lines = problems([up("1", reports), up("2"), { kind: "failed", error: "refused" }]);
  expect(lines.filter((line) => line.includes("The error was: refused"))).toEqual([
    expect.stringMatching(/^warning members: m3/),
  ]);
});

test("a copy of the only member is critical, since it may have served, and is kept", () => {
  const reports = joined({ clusterSize: 1, rivals: [{ kind: "held", memberId: "1", clusterId: "9" }] });
  const [line] = problems([up("1", reports)]);
  expect(line).toMatch(/^critical identity: .*may hold writes/);
  expect(line).not.toContain("ENDPOINTS");
});

const startedAt = (seconds) => ({ metrics: `process_start_time_seconds ${seconds}\n` });

test.each([
  ["another id at a member's URL", [at("c1", "1"), at("c3", "7")], "7 responds there"],
  ["another cluster at a member's URL", [at("c1", "1"), at("c3", "3", {}, { clusterId: "8" })], "3 responds there"],
  ["two leaders in one term", [at("c1", "1"), at("c2", "2", { leader: "3" })], "m1 and m3 both lead"],
  [
    "a leader that does not know the other",
    [at("c1", "1", { term: 9 }), at("c3", "3", { leader: "3" }, { members: [{ id: "3" }] })],
    "both lead",
  ],
  [
    "one id with two start times",
    [at("c1", "1", {}, startedAt(5)), at("c4", "1", {}, startedAt(9))],
    "Two processes run as m1",
  ],
  [
    "one id with two command lines",
    [at("c1", "1", {}, { arguments: ["a"] }), at("c4", "1", {}, { arguments: ["b"] })],
    "Two processes",
  ],
])("%s is critical", (_, [first, second], text) => {
  expect(problems(healthy, { given: [first], discovered: [second] })).toEqual([
    expect.stringMatching(new RegExp(`^critical identity: .*${text}`)),
  ]);
});

test("a deposed leader, and one process at two URLs, are no signs", () => {
  const deposed = at("c3", "3", { leader: "3", term: 1 }, { members: [{ id: "1" }, { id: "3" }] });
  const given = [at("c1", "1", {}, startedAt(5)), at("alias", "1", {}, startedAt(5)), deposed];
  expect(problems(healthy, { given })).toEqual([]);
});

test("members whose new peer URLs are not in the list yet are a warning", () => {
  const moving = joined({ isMoving: true });
  expect(problems([up("1"), up("2", moving), up("3", moving)])).toEqual([
    expect.stringMatching(/^warning identity: .*old peer URL for m2, m3.*member update/),
  ]);
});

const differsFrom = (setting, ...ids) => joined({ mismatches: ids.map((memberId) => ({ memberId, setting })) });

test.each([
  ["join-token", "join token", "--join-token-file"],
  ["cluster-name", "cluster name", "--initial-cluster-token"],
])("the one member with another %s is named once, whoever reports it", (setting, words, flag) => {
  const from = (...ids) => differsFrom(setting, ...ids);
  const expectOnly = (probes, odd, others) =>
    expect(problems(probes)).toEqual([
      expect.stringMatching(`^warning join: ${odd} has another ${words} than ${others}\\. .*${flag}`),
    ]);
  expectOnly([up("1", from("3")), up("2", from("3")), up("3", from("1", "2"))], "m3", "m2, m1");
  expectOnly([up("1", from("3")), up("2"), up("3")], "m3", "m1");
  expectOnly([up("1", from("2", "3")), up("2"), up("3")], "m1", "m2, m3");
  expectOnly([up("1"), up("2", from("1")), up("3")], "m1", "m2");
  expectOnly([up("1", from("2")), up("2", from("1")), up("3", {})], "m2", "m1");
  expectOnly([up("1", {}), up("2"), up("3", from("2"))], "m2", "m3");
});

test("a token that is refused at the address of a member that is down or lacks --join is no finding", () => {
  for (const probe of [{ kind: "failed", error: "connection refused" }, { kind: "responded" }, up("3", {})]) {
    expect(problems([up("1", differsFrom("join-token", "3")), up("2"), probe]).join()).not.toContain("warning join");
  }
});
