import { diagnosisWords, waitingToJoin } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { checkAvailability } from "./availability.js";
import { checkCertificates } from "./resources.js";

const wiped = { kind: "failed", error: waitingToJoin, code: "waiting-to-join" };

function resultsFor(probes, given = [], voterCount = probes.length) {
  const members = probes.map((probe, index) => ({
    ...{
      id: `${index + 1}`,
      name: `m${index + 1}`,
      peerUrls: [],
      clientUrls: [],
      isLearner: index >= voterCount,
      probe,
    },
  }));
  const state = { members, servedBy: "1", alarms: [] };
  const context = { state, words: diagnosisWords, revision: 1, isAuthEnabled: false };
  return JSON.stringify(checkAvailability({ state, given, probes: new Map() }, context));
}

const running = (id, leader, connected, clusterSize) => ({
  kind: "responded",
  view: {
    id,
    leader,
    lastLeader: "1",
    lastLeaderTerm: 2,
    connected,
    term: 2,
    committedIndex: 5,
    appliedIndex: 5,
    autoMembership: { clusterSize },
  },
});

test("doctor says which members wait, and which have another size", () => {
  const lost = resultsFor([running("1", "0", [], 3), wiped, wiped]);
  expect(lost).toMatch(/quorum cannot return.*m2 does not take part: it runs without usable data/);
  expect(resultsFor([], [{ endpoint: "peer", error: waitingToJoin, code: "waiting-to-join" }])).toMatch(
    /Start all founders.*their client URLs/,
  );
  expect(resultsFor([running("1", "1", ["2"], 3), running("2", "1", ["1"], 3), wiped])).toContain("needs no restart");
  const sizes = resultsFor([running("1", "1", ["2"], 1), running("2", "1", ["1"], 2)]);
  expect(sizes).toMatch(/"warning"[^}]*the largest counts: m1 has 1, m2 has 2/);
});

test("doctor advises no restart or recovery of a majority that is silent because of a certificate", () => {
  const refused = { kind: "failed", error: "remote error: tls: unknown certificate authority" };
  const dead = { kind: "failed", error: "connect: connection refused" };
  const quorumWith = (...others) => {
    const results = JSON.parse(resultsFor([running("1", "0", [], 3), ...others]));
    const { message, steps } = results.find(({ check }) => check === "quorum");
    return [message, ...steps.map(({ text }) => text)].join("\n");
  };
  expect(quorumWith(refused, refused)).toMatch(/^The TLS handshake fails with m2, m3.*\n.*--cert.*$/);
  expect(quorumWith(refused, dead)).toMatch(
    /fails with m2\. .*not count it as lost\.\n.*--cert.*\nRestart .* 1 of: m3\..*$/,
  );
  expect(quorumWith(dead, dead)).toMatch(/in term 2\.\nRestart or reconnect at least 1 of: m2, m3/);
});

test.each([
  ["There is no place.", "learner-limit", ["member remove 3"]],
  ["A new member waits, whatever --max-learners is.", "other", null],
])(
  "doctor advises removing only a silent learner that blocks a new member: %s",
  (waitingFor, waitingCode, commands) => {
    // Doctor cannot reach the learner m4, but the leader can.
    const leader = running("1", "1", ["2", "4"], 2);
    Object.assign(leader.view.autoMembership, { waitingFor, waitingCode });
    const results = resultsFor([leader, running("2", "1", ["1"], 2), { kind: "failed" }, { kind: "failed" }], [], 1);
    expect(results.match(/member remove \w+/g)).toEqual(commands);
  },
);

test("a leader without the continuous backup of the other members is critical", () => {
  const [leader, follower] = [running("1", "1", ["2"], 2), running("2", "1", ["1"], 2)];
  follower.view.backup = { kind: "continuous", lagSeconds: 0 };
  expect(JSON.parse(resultsFor([leader, follower]))).toContainEqual(
    expect.objectContaining({ check: "backup", severity: "critical" }),
  );
});

test("leadership is moved from a member without the continuous backup to one with it", () => {
  const probes = ["1", "2", "3"].map((id) => running(id, "1", ["1", "2", "3"], 3));
  probes[2].view.backup = { kind: "continuous", lagSeconds: 0 };
  const { steps } = JSON.parse(resultsFor(probes)).find(({ check }) => check === "backup");
  expect(steps[0].commands).toEqual([expect.stringMatching(/ move-leader 3$/)]);
});

test("an endpoint of another cluster has steps, and the first changes nothing", () => {
  const results = JSON.parse(resultsFor([running("1", "1", [], 1)], [{ endpoint: "a", ...running("9", "9", [], 1) }]));
  expect(results.find(({ check }) => check === "endpoints")).toMatchObject({
    severity: "critical",
    steps: [{ text: expect.stringMatching(/^Run doctor/) }, { text: diagnosisWords.steps.chooseCluster }],
  });
});

test("only a learner that a recovery has demoted is a warning, with the command that promotes it", () => {
  const probes = ["1", "2", "3", "4"].map((id) => running(id, "1", ["1", "2", "3", "4"], 1));
  probes[2].view.replica = { lagSeconds: 0 };
  const warnings = (voterCount) =>
    JSON.parse(resultsFor(probes, [], voterCount)).filter(({ check }) => check === "members" || check === "replicas");
  expect(warnings(1)).toEqual([]);
  probes[0].view.demotedIds = ["2"];
  expect(warnings(1)).toMatchObject([
    {
      severity: "warning",
      message: expect.stringContaining("m2 was a voter"),
      steps: [{ commands: [expect.stringMatching(/ recover --apply$/)] }],
    },
  ]);
  // A member that is behind still names the voter that has been promoted.
  expect(warnings(2)).toEqual([]);
});

test.each([
  ["remote error: tls: expired certificate", ["critical"], "TLS handshake fails"],
  ["remote error: tls: unknown certificate authority", [], "TLS handshake fails"],
  ["no response within 5s", [], "frozen or overloaded"],
])("a connected member that fails with %j has the certificate results %j", (error, severities, advice) => {
  const probe = { kind: "failed", error };
  const [{ steps }] = JSON.parse(resultsFor([running("1", "1", ["2"], 2), probe])).slice(1);
  expect(steps).toMatchObject([{ text: expect.stringContaining(advice) }]);
  const context = { state: { members: [{ id: "2", name: "m2", probe }] }, words: diagnosisWords };
  expect(checkCertificates([], context, 0).map(({ severity }) => severity)).toEqual(severities);
});

test("a backup history that is still waiting after the survey is critical", () => {
  const leader = running("1", "1", [], 1);
  leader.view.backup = { kind: "continuous", lagSeconds: 40, obstacle: { kind: "waiting", history: "35b8f4e8" } };
  expect(resultsFor([leader])).toMatch(/"critical"[^}]*35b8f4e8[^}]*Wait\./);
});

test.each(["connection refused", "no response within 5s", "getaddrinfo ENOTFOUND a"])(
  "when no member responds (%s), doctor names the page, and prints no step that discards data",
  (error) => {
    const results = resultsFor([], [{ endpoint: "a", error }]);
    expect(results).toContain("docs/incidents/quorum.md#no-member-responds");
    expect(results).not.toMatch(/--restore-from|etcdutl|aside/);
  },
);

test("endpoints that close new connections point to the limit", () => {
  const closing = { endpoint: "a", error: "it closes", closesConnections: true };
  const all = resultsFor([], [closing, closing]);
  expect(all).toMatch(/"critical".*Every endpoint closes new connections.*--max-client-connections/);
  expect(all).not.toMatch(/restore|salvage|TLS/);
  expect(resultsFor([running("1", "1", [], 1)], [closing])).toMatch(/"endpoints","severity":"warning".*--max-client-/);
});

test("a port that asks for credentials is not said to need TLS", () => {
  expect(resultsFor([], [{ endpoint: "a", error: "Parse Error", wantsCredentials: true }])).toContain("--user=root");
});

test.each([
  [["no response within 5s", "no response within 5s"], true],
  [["context deadline exceeded"], true],
  [["connection refused", "no response within 5s"], true],
  [["connection refused"], false],
])("when no member responds with %j, a longer timeout is the first advice: %s", (errors, isAdvised) => {
  const given = errors.map((error, index) => ({ endpoint: `m${index}`, error }));
  const [{ steps }] = JSON.parse(resultsFor([], given));
  expect(steps.findIndex(({ text }) => text.includes("longer --command-timeout"))).toBe(isAdvised ? 0 : -1);
});

test.each([
  ["tls: failed to verify certificate: x509: certificate signed by unknown authority", true],
  ["tlsv13 alert certificate required", true],
  ["tlsv1 alert unknown ca", true],
  ["remote error: tls: expired certificate", true],
  // TLS 1.2 has no other alert for a missing certificate.
  ["remote error: tls: handshake failure", true],
  ["sslv3 alert certificate expired", true],
  // A quarantined member refuses gRPC in this way.
  ["tlsv1 alert no application protocol", false],
])("when every endpoint fails with %j, the advice is only about certificates: %s", (error, isOnly) => {
  const results = resultsFor([], [{ endpoint: "a", error }]);
  expect([results.includes("--cacert"), results.includes("quorum.md")]).toEqual([isOnly, !isOnly]);
});

test.each(["socket hang up", "read ECONNRESET", "Parse Error: Expected HTTP/", "HTTP status 400"])(
  "an endpoint that fails with %j may need TLS, so nothing destructive is advised",
  (error) => {
    const given = [error, "connection refused"].map((each) => ({ endpoint: "a", error: each }));
    const results = resultsFor([], given);
    expect(results).toMatch(/may need TLS.*--cacert.*--cert.*--key/);
    expect(results).not.toMatch(/restore|salvage/);
  },
);

test("members that wait on an old log are told to move it", () => {
  const results = resultsFor(
    [],
    [
      { endpoint: "a", code: "waiting-to-join", error: "some words" },
      { endpoint: "b", code: "old-log", error: "other words" },
    ],
  );
  expect(results).toMatch(/stop the members at b, move the files in their --wal-dir/);
  expect(results).not.toContain("Start all founders");
  expect(resultsFor([wiped, running("2", "0", [], 1)], [], 1)).toContain("an old log in --wal-dir");
});

test.each(["continuous", "scheduled"])("a failing %s backup has the step that follows a snapshot restore", (kind) => {
  const probe = running("1", "1", [], 1);
  const backup = { kind, isFailing: true, lagSeconds: 2 };
  expect(resultsFor([{ ...probe, view: { ...probe.view, backup } }])).toContain("--new-history");
});

test.each(["continuous", "scheduled"])("a failing %s backup is reported with its cause", (kind) => {
  const probe = running("1", "1", [], 1);
  probe.view.backup = { kind, isFailing: true, lagSeconds: 2, errorCode: "NoSuchBucket" };
  expect(resultsFor([probe])).toMatch(/The error was: NoSuchBucket\..*reaches its bucket/);
  expect(resultsFor([probe])).not.toContain("--new-history");
});
