import { diagnosisWords } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { checkAvailability } from "./availability.js";

const running = (id, isQuarantined) => ({
  kind: "responded",
  view: {
    id,
    isQuarantined,
    leader: "0",
    lastLeader: "0",
    vote: "0",
    term: 2,
    connected: ["1", "2", "3"],
    committedIndex: 5,
    appliedIndex: 5,
  },
});

function resultsFor(probes, { given = [{ members: [] }], dataDirOf = () => undefined, voters = 3, alarms = [] } = {}) {
  const members = probes.map((probe, at) => ({
    ...{ id: `${at + 1}`, name: `m${at + 1}`, peerUrls: [], clientUrls: [], isLearner: at >= voters, probe },
  }));
  const state = { members, servedBy: "1", alarms };
  const commandLineOf = (member) => dataDirOf(member) && { flags: [], dataDir: dataDirOf(member) };
  const context = { state, words: diagnosisWords, revision: 1, isAuthEnabled: false, commandLineOf };
  return checkAvailability({ state, given, probes: new Map() }, context);
}

function stepsFor(probes, options = {}) {
  const results = resultsFor(probes, options);
  return results.flatMap(({ steps }) => steps.flatMap(({ text, commands }) => [text, ...commands])).join("\n");
}

const damaged = ["1", "2", "3"].map((id) => running(id, true));
const alone = { ...damaged[0], view: { ...damaged[0].view, connected: [] } };
const withVariables = /etcdutl salvage salvaged.db( --data-dir="\$\{DATA_DIR_[123]:\?\}"){3}$/m;

test("when all members are damaged, doctor prints a salvage over all their directories", () => {
  expect(stepsFor(damaged, { dataDirOf: ({ name }) => `/my data/${name}` })).toContain(
    "etcdutl salvage salvaged.db --data-dir='/my data/m1' --data-dir='/my data/m2' --data-dir='/my data/m3'",
  );
  expect(stepsFor(damaged, { dataDirOf: () => "/var/lib/etcd" })).toMatch(withVariables);
});

test("members that all started damaged are not said to wait for an election or a connection", () => {
  const apart = damaged.map(({ kind, view }) => ({ kind, view: { ...view, connected: [] } }));
  const messages = resultsFor(apart).map(({ message }) => message);
  expect(messages.join("\n")).not.toMatch(/election|no connection/);
  expect(messages).toContainEqual(expect.stringContaining("No member leads"));
});

test("a member that is down may be healthy, so neither a salvage nor a forced start is printed", () => {
  const down = { kind: "failed", error: "refused" };
  const steps = stepsFor([alone, down, down]);
  expect(steps).toMatch(/^Start m2, m3 first.*docs.operations.salvage.md/s);
  expect(steps).not.toMatch(/etcdutl|force-new-cluster/);
});

test("a member that runs without responding, as Go etcd does until it has a leader, is not to be started", () => {
  const steps = stepsFor([damaged[0], damaged[1], { kind: "failed", error: "no response" }]);
  expect(steps).toMatch(/^m3 is running and may be healthy.*start this release on its data directory/);
  expect(steps).not.toContain("Start m3");
  expect(steps).toContain("Only if all are damaged or lost");
});

test("a sole member whose damage was accepted needs only its alarm disarmed", () => {
  const alarms = [{ memberId: "1", kind: "CORRUPT" }];
  expect(stepsFor([alone], { alarms })).toMatch(/^.*--accept-damage.*\n.* alarm disarm\n/);
  expect(stepsFor([alone])).not.toContain("disarm");
  expect(stepsFor(damaged, { alarms })).not.toContain("disarm");
});

test("one healthy member needs no salvage", () => {
  expect(stepsFor(damaged.with(2, running("3", false)))).not.toContain("salvage");
});

test("an only voter that asks no learner for a copy gets a salvage over the learners' directories too", () => {
  const voterWith = (repair) => ({ ...damaged[0], view: { ...damaged[0].view, repair } });
  const learners = [running("2", false), running("3", false)];
  expect(stepsFor([voterWith("no-healthy-peer"), ...learners], { voters: 1 })).toMatch(withVariables);
  expect(stepsFor([voterWith("waiting"), ...learners], { voters: 1 })).not.toMatch(withVariables);
});

test.each([
  [1, "critical"],
  [3, "warning"],
])("a quarantined member among %d voters is reported as %s", (voters, severity) => {
  const probes = [running("1", true), running("2", false), running("3", false)];
  const finding = resultsFor(probes, { voters }).find(({ message }) => message.includes("is quarantined"));
  expect(finding?.severity).toBe(severity);
});
