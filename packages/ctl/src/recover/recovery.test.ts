import { once } from "node:events";
import { createServer } from "node:http";
import { diagnosisWords, planRecovery } from "@etcd-ts/api";
import { expect, onTestFinished, test } from "vitest";
import { checkAvailability } from "../doctor/availability.js";
import { surveyCluster } from "../doctor/survey.js";
import { Recovery } from "./recovery.js";
import { planText, resultText } from "./texts.js";

const down = (id) => ({
  ...{ id, name: `m${id}`, peerUrls: [`unix://p${id}`], clientUrls: [], isLearner: false },
  probe: { kind: "failed", error: "" },
});

function up(id, more = {}) {
  const raft = { term: 2, leader: "0", committedIndex: 9, appliedIndex: 9, revision: 5, connected: [], alarms: [] };
  const log = { lastIndex: 9, lastTerm: 2, leaderlessTimeouts: 10 };
  const view = { id, vote: "0", lastLeader: "0", memberIds: ["1", "2", "3", "4"], ...raft, log, ...more };
  return { ...down(id), probe: { kind: "responded", view } };
}

const surveyOf = (members, clusterId = "10") => ({
  ...{ kind: "survey", learnersMax: 1, leaseCount: 0 },
  report: { clusterId, servedBy: members[0].id, alarms: [], members },
});

/** A port that serves only the route, and the report if there is one. It drops a request for which `respond` returns nothing. */
async function portWith(respond, report = undefined) {
  const server = createServer(async (request, response) => {
    if (report && request.method === "GET") {
      return response.writeHead(request.url === "/console/cluster.json" ? 200 : 503).end(JSON.stringify(report));
    }
    const body =
      request.url === "/recovery" && respond(JSON.parse((await request.toArray()).join("")), request.headers);
    if (body) response.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify(body));
    else response.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${server.address().port}`;
}

function connectedTo(endpoints, more = {}) {
  const clientOf = () => {
    throw new Error("gRPC is refused");
  };
  return { endpoints, clientOf, timed: { timeoutMs: 60_000 }, ...more };
}

test.each([
  ["without authentication", false, undefined, "recover --lost=m2,m3"],
  ["with root's password", true, { username: "root", password: "secret" }, "recover --lost=m2,m3"],
  ["without the password", true, undefined, "Run doctor again with --user=root"],
])("doctor reads a survivor at a port for gRPC alone %s", async (_, needsLogin, login, advice) => {
  const endpoint = await portWith((_, { authorization }) =>
    needsLogin && authorization === undefined
      ? { kind: "failed", code: "denied", reason: "" }
      : surveyOf([up("1"), down("2"), down("3")]),
  );
  const survey = await surveyCluster(connectedTo([endpoint], { login }), () => {});
  const text = JSON.stringify(checkAvailability(survey, { state: survey.state, words: diagnosisWords }));
  expect(text).toContain(advice);
  expect(text).not.toMatch(/TLS|force-new-cluster/);
});

test("the command says that the source is silent, and finishes once it is back", async () => {
  const last = { source: "1", keptRevision: 5, revision: 99, demoted: [], removed: [] };
  const connected = connectedTo([]);
  let survey = surveyOf([up("1"), down("2")]);
  const endpoint = await portWith(({ action }) => {
    if (action !== "apply") return survey;
    survey = undefined;
    connected.timed.timeoutMs = 1;
    return { kind: "accepted", revision: 99 };
  });
  connected.endpoints.push(endpoint);
  let text = "";
  const out = (line) => {
    text += line;
  };
  const error = (line) => {
    out(line);
    survey = { ...surveyOf([up("1")]), last };
  };
  await new Recovery({ out, error }, connected).run({ lost: ["m2"], applies: true });
  expect(text).toMatch(/m1 does not respond.*If it is down, start it.*run it again.*The cluster is recovered/s);
});

const planOf = (...members) => planText(planRecovery(surveyOf(members)), surveyOf(members));
const replica = { ...up("4", { replica: {} }), isLearner: true };

test("the plan says that a replica which is the source stays a voter", () => {
  expect(planOf(replica, down("1"))).toContain(
    "(replica 4 at unix://p4) is the source, and will lead. It becomes a voter, and stays one.",
  );
});

test("the plan names a survivor that it removes, and warns that it may hold more", () => {
  const earlier = up("2", { log: undefined });
  const text = planOf(up("1"), earlier, down("3"), down("5"), replica);
  expect(text).toContain(
    "m2 (voter 2 at unix://p2) is removed, because its release does not start beyond --max-learners.",
  );
  expect(text).toContain("m4 (replica 4 at unix://p4) stays a replica.");
  expect(text).toContain("Warning: m2 may hold writes that the source lacks");
});

test.each([
  [{ clusterSize: 5 }, "To replace m2, m3, start members with --join."],
  [{ clusterSize: 3 }, "So replace only 1 of m2, m3."],
  [{ clusterSize: 2 }, "So do not replace m2, m3"],
  [undefined, "That makes 4 voters"],
])("the closing advice counts the source among the voters, with automatic membership %j", (autoMembership, advice) => {
  const last = { source: "4", demoted: ["1"], removed: [down("2"), down("3")] };
  const survey = surveyOf([up("4"), { ...up("1", { autoMembership }), isLearner: true }]);
  expect(resultText({ ...survey, last })).toContain(advice);
});

test("endpoints of two clusters are named, in either order", async () => {
  const surveys = [surveyOf([up("1"), down("2")], "10"), surveyOf([up("6", { leader: "6" })], "11")];
  const [one, other] = await Promise.all(surveys.map((survey) => portWith(() => survey, survey.report)));
  for (const endpoints of [
    [one, other],
    [other, one],
  ]) {
    await expect(new Recovery({}, connectedTo(endpoints)).run({ applies: false })).rejects.toThrow(
      `belong to two clusters; give only those of the one to recover:\n  cluster a: ${one}\n  cluster b: ${other}`,
    );
  }
});

test("a port without the route may be a peer port", async () => {
  const server = createServer((_, response) => response.writeHead(404).end());
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const recovery = new Recovery({}, connectedTo([`http://127.0.0.1:${server.address().port}`]));
  await expect(recovery.run({ applies: false })).rejects.toThrow("it is a peer URL and not a client URL");
});

test.each([
  ["one of two voters", [up("1"), down("2")], "No acknowledged write is lost."],
  ["two of four voters", [up("1"), up("2"), down("3"), down("4")], "No acknowledged write is lost."],
  ["a voter with entries to apply", [up("1", { appliedIndex: 8 }), down("2")], "is lost, unless one of those entries"],
  ["one of three voters", [up("1"), down("2"), down("3")], "Any other writes are lost."],
  ["the replica of one voter", [replica, down("1")], "Any other writes are lost."],
  [
    "a voter and a quarantined one of four",
    [up("1"), up("2", { isQuarantined: true }), down("3"), down("4")],
    "Any other",
  ],
])("the plan says what is lost if the survivors are %s", (_, members, sentence) => {
  expect(planOf(...members)).toContain(sentence);
});

test.each([
  ["an earlier release", { log: undefined }, "restart it with this release on its data directory"],
  ["a member with --memory", { log: undefined, demotedIds: [] }, "because it has no data directory.\n"],
  ["a quarantined member", { log: undefined, isQuarantined: true }, "copy its data directory first"],
])("the plan says how to keep the writes of %s", (_, view, advice) => {
  expect(planOf(up("1"), up("2", view), down("3"), down("4"))).toContain(advice);
});

test("the plan names the history that has the later keys", () => {
  const survey = { ...surveyOf([up("1"), down("2")]), backups: { history: "87a6429a", revision: 10 } };
  expect(planText(planRecovery(survey), survey)).toContain("the flag --history=87a6429a.");
});

test.each([
  ["root's", true, "--lost=m2,m3"],
  ["another user's", false, "--user=root or the certificate of a user with the root role"],
])("doctor asks a restarted survivor for the names with %s certificate", async (_, isRoot, advice) => {
  const full = surveyOf([up("1"), down("2"), down("3")]);
  const members = full.report.members.map((member) => ({ ...member, name: "", peerUrls: [] }));
  const response = isRoot ? full : { kind: "failed", code: "denied", reason: "" };
  const endpoint = await portWith(() => response, { ...full.report, members, isRedacted: true });
  const survey = await surveyCluster(connectedTo([endpoint], { tls: { cert: "a certificate" } }), () => {});
  expect(JSON.stringify(checkAvailability(survey, { state: survey.state, words: diagnosisWords }))).toContain(advice);
  expect(survey.given[0].wantsCredentials).toBe(!isRoot);
});

test("the plan gives no revision to entries that are not known to be committed", () => {
  const source = up("1", { committedIndex: 7, appliedIndex: 6 });
  const survey = { ...surveyOf([source, down("2"), down("3")]), backups: { history: "87a6429a", revision: 6 } };
  const text = planText(planRecovery(survey), survey);
  expect(text).toContain("up to revision 5, and the committed entries that m1 has not applied yet (1).");
  expect(text).toContain("not known to be committed (2). They are applied under new revisions");
  // Revision 6 may be a write that the lost members have committed in place of those entries.
  expect(text).toContain("The backups reach revision 6.");
  expect(planOf(up("1"), down("2"), down("3"))).toContain("up to revision 5. Any other writes are lost.");
});

test.each([
  [["1"], "1 voter, and survives no failure of a voter"],
  [["1", "2"], "2 voters, and survives no failure of a voter"],
  [["1", "2", "3"], "3 voters, and survives the failure of 1"],
])("the last line says how many failures the voters %j survive", (ids, sentence) => {
  const last = { source: "1", keptRevision: 5, revision: 99, demoted: ids.slice(1), removed: [down("7")] };
  const members = [...ids.map((id) => ({ ...up(id), isLearner: id !== "1" })), replica];
  const text = resultText({ ...surveyOf(members), last });
  expect(text.split("\n").at(-2)).toBe(`The cluster now has ${sentence}.`);
  expect(text).toContain("A later write was kept only if it had reached the log of m1");
});

test("an endpoint that never responds does not hold up the plan", async () => {
  const hung = createServer((request, response) => request.method === "GET" && response.destroy());
  await once(hung.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void hung.close());
  const endpoints = [`http://127.0.0.1:${hung.address().port}`, await portWith(() => surveyOf([up("1"), down("2")]))];
  const lines = [];
  await new Recovery({ out: (line) => lines.push(line) }, connectedTo(endpoints)).run({ applies: false });
  expect(lines[0]).toContain("m2 (voter 2 at unix://p2) is lost");
});

/** Gives the error, or "applied" once the plan is sent to the source. */
async function outcomeOf(members, lost) {
  const failed = { kind: "failed", code: "refused", reason: "applied" };
  const endpoint = await portWith(({ action }) => (action === "apply" ? failed : surveyOf(members)));
  const recovery = new Recovery({ out() {}, error() {} }, connectedTo([endpoint]));
  return recovery.run({ lost, applies: true }).catch(({ message }) => message.replace(/.*: applied$/, "applied"));
}

const longerLog = { lastIndex: 10, lastTerm: 2, leaderlessTimeouts: 10 };

test.each([
  ["a quarantined survivor has a longer log", {}, { isQuarantined: true, log: longerLog }, "m2 has writes that"],
  ["a survivor of Go etcd has committed more", {}, { log: undefined, committedIndex: 10 }, "m2 has writes that"],
  ["the source's data are disputed", { isDisputed: true }, {}, "the data of m1 are disputed"],
])("nothing is changed while %s, until that survivor is stopped", async (_, source, other, reason) => {
  const error = await outcomeOf([up("1", source), up("2", other), down("3"), down("4")], ["m3", "m4"]);
  expect(error).toContain(reason);
  expect(error).toMatch(/nothing was changed.*stop .*--lost/is);
  expect(await outcomeOf([up("1", source), down("2"), down("3"), down("4")], ["m2", "m3", "m4"])).toBe("applied");
});

test.each([{ isQuarantined: true }, { log: undefined }, { isDisputed: true }])(
  "a survivor that shows no further writes does not stop a recovery: %j",
  async (other) => {
    expect(await outcomeOf([up("1"), up("2", other), down("3"), down("4")], ["m3", "m4"])).toBe("applied");
  },
);
