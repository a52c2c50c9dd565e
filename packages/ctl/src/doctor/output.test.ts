import { expect, test } from "vitest";
import { diagnosisJson, diagnosisText } from "./output.js";
import { result } from "./result.js";

const view = { version: "3.7.5", term: 2, leader: "1", committedIndex: 123_456_789, connected: ["1", "2", "3"] };
const members = ["1", "2", "3"].map((id) => ({
  ...{ id, name: `production-etcd-${id}`, peerUrls: [], clientUrls: [] },
  probe: { kind: "responded", view: { ...view, id } },
}));
const state = { members, clusterId: "7" };
const command = `etcdctl --endpoints=${"http://10.0.0.1:2379,".repeat(5)} alarm disarm`;
const steps = [
  { text: "Disarm it. ".repeat(12).trim(), commands: [command] },
  { text: "Then check.", commands: [] },
];
const results = [
  result("members", "warning", "m3 is behind."),
  result("quorum", "ok", "m1 is the leader."),
  result("alarms", "critical", `There is an alarm. ${"It lasts. ".repeat(12).trim()}`, ...steps),
  result("quota", "ok", "It is small."),
  result("quota", "warning", "It is fragmented."),
  result("disk", "ok", "It is fast."),
];
const incident = { status: "critical", state, results };

test("the last lines name the worst problem and its first step", () => {
  expect(diagnosisText(incident).split("\n").slice(-5)).toEqual([
    "The cluster has a critical problem.",
    "Worst problem (alarms): There is an alarm.",
    `First step: ${steps[0].text}`,
    `    ${command}`,
    "",
  ]);
});

test("on a terminal only commands are wider than it, and passed checks share a line", () => {
  const lines = diagnosisText(incident, 80).split("\n");
  expect(lines.filter((line) => line.length > 80).map((line) => line.trim())).toEqual([command, command]);
  expect(lines.filter((line) => line.startsWith("[ok]"))).toEqual(["[ok]       quorum, disk: passed."]);
  expect(lines).toContainEqual(expect.stringMatching(/^\[critical\] alarms: There is an alarm/));
});

test("without a terminal every result is one line with its prefix", () => {
  const lines = diagnosisText(incident).split("\n");
  for (const { severity, check, message } of results)
    expect(lines).toContain(`${`[${severity}]`.padEnd(10)} ${check}: ${message}`);
});

test.each([
  ["ok", true, "The cluster is healthy."],
  ["unknown", false, "was not seen to work"],
])("with the check progress %s, the JSON says what the text says", (severity, isSeenWorking, verdict) => {
  const diagnosis = { status: "healthy", state, results: [result("progress", severity, "Reads.")] };
  expect(JSON.parse(diagnosisJson(diagnosis))).toMatchObject({ status: "healthy", isSeenWorking });
  expect(diagnosisText(diagnosis)).toContain(verdict);
});

test.each([
  ["critical", ["backup", "endpoints"], "endpoints"],
  ["critical", ["quorum", "endpoints"], "endpoints"],
  ["critical", ["backup", "disk"], "disk"],
  ["critical", ["replicas", "backup", "certificates"], "certificates"],
  ["critical", ["quorum", "disk"], "quorum"],
  ["warning", ["settings", "members", "endpoints"], "members"],
  ["warning", ["compaction", "backup", "versions"], "backup"],
])("of the %s problems %j, the worst is %s", (status, checks, worst) => {
  const all = [result("identity", "ok", "It is fine."), ...checks.map((check) => result(check, status, "It fails."))];
  expect(diagnosisText({ status, state, results: all })).toContain(`Worst problem (${worst})`);
});

test("a check that has found a problem is not said to be unchecked", () => {
  const unknown = ["alarms", "quota", "links"].map((check) => result(check, "unknown", "A part is not known."));
  expect(diagnosisText({ ...incident, results: [...results, ...unknown] })).toContain("Not checked: links.\n");
});
