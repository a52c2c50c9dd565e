import { expect, test } from "vitest";
import { uptimeOf } from "./cluster-state.js";
import { viewIn } from "./exposed-view.js";
import { resourceTable, resourceUse } from "./resource-table.js";
import { resourceWords } from "./resource-words.js";
import { resourceFindings, resourceSentence } from "./resources.js";
import { settingsFindings, settingsOf, settingsSentence } from "./settings.js";

/** Each view belongs to one member. A member without one is down. */
const stateOf = (...views) => ({
  alarms: [],
  members: views.map((view, at) => ({
    ...{ id: `${at + 1}`, name: `m${at + 1}`, peerUrls: [], isLearner: view?.replica !== undefined },
    probe: view ? { kind: "responded", view: { connected: [], ...view } } : { kind: "failed", error: "" },
  })),
});
const using = (resource, used) => ({ resources: [resourceUse(resource, { used, limit: 100 })] });
const full = using("client-connections", 100);
const replica = { replica: { lagSeconds: 0 } };

test.each([
  ["members without rows", [{}, {}, {}], []],
  ["just under four fifths", [using("client-connections", 79), {}, {}], []],
  ["four fifths on all", Array(3).fill(using("client-connections", 80)), ["warning"]],
  ["one of three exhausted", [full, {}, {}], ["warning"]],
  ["two of three exhausted", [full, full, {}], ["critical"]],
  ["one exhausted and one down", [full, undefined, {}], ["critical"]],
  [
    "the bytes of one and the inodes of another",
    [using("wal-disk-bytes", 100), using("data-disk-inodes", 100), {}],
    ["critical", "critical"],
  ],
  ["an exhausted replica", [{}, { ...full, ...replica }], ["warning"]],
  ["an address at its limit", [using("address-connections", 100)], ["warning"]],
  ["one expired CA", [using("peer-ca", 101), {}, {}], ["critical"]],
  ["a replica over its storage quota", [{}, { ...using("storage-quota", 120), ...replica }], []],
  ["a resource of a later release", [using("constructor", 100)], []],
])("%s: %j", (_, views, expected) => {
  expect(resourceFindings(stateOf(...views)).map(({ isCritical }) => (isCritical ? "critical" : "warning"))).toEqual(
    expected,
  );
});

test("a finding has the figures of the member that has least left, and names the others", () => {
  const disk = (free) => ({
    resources: [resourceUse("data-disk-bytes", { used: 1e9 - free, limit: 1e9, needed: 5e7 })],
  });
  const findings = resourceFindings(stateOf(disk(2e7), disk(5.9e6), disk(1e8)));
  expect(findings.map((finding) => resourceSentence(finding, resourceWords))).toEqual([
    "The data disk of m2 has 5.9 MB free, and the member needs 50 MB. This also affects m1. A member exits when it cannot write.",
  ]);
});

test.each(Object.keys(resourceTable))("%s has a sentence that names the member", (resource) => {
  const [finding] = resourceFindings(stateOf(using(resource, 90)));
  expect(resourceSentence(finding, resourceWords)).toMatch(/^(?!.*(undefined|NaN)).*\bm1\b/);
});

const exposed = (metrics, ...cmdline) =>
  viewIn(JSON.stringify({ "raft.status": { id: "1", vote: "0", lead: "1" }, cmdline }), metrics);
const own = (quotaBytes, authToken = "simple", electionMs = 1000) => ({
  settings: settingsOf({ quotaBytes, authToken, electionMs }),
});
const defaultQuota = "etcd_server_quota_backend_bytes 2.147483648e+09\n";
const earlier = `${defaultQuota}etcd_ts_build_info{version="1.4.0",commit="a"} 1\n`;
const jwt = (key) => `jwt,pub-key=${key},sign-method=RS256`;

test.each([
  ["the default, written in three ways", [own(0), own(2 ** 31), exposed(defaultQuota)], []],
  ["Go's default quota and a larger one", [own(2 ** 33), exposed(defaultQuota)], ["quota-backend-bytes"]],
  ["no quota and the default", [own(-1), own(0)], ["quota-backend-bytes"]],
  ["no quota, which 1.4 shows as the default", [own(-1), exposed(earlier)], []],
  ["a replica's quota and timeout", [own(0), { ...own(5, "simple", 5000), ...replica }], []],
  ["a replica's tokens", [own(0), { ...own(0, jwt("a")), ...replica }], ["auth-token"]],
  ["one kind of token with other paths", [own(0, jwt("a")), exposed("", `--auth-token=${jwt("b")}`)], []],
  ["a flag in two words", [own(0), exposed("", "--election-timeout", "5000")], ["election-timeout"]],
  ["flags that variables may set", [own(0, jwt("a"), 5000), exposed(defaultQuota, "etcd")], []],
  ["flags beside a file", [own(0), exposed("", "--config-file=f", "--election-timeout=5000")], []],
])("settings: %s", (_, views, expected) => {
  expect(settingsFindings(stateOf(...views)).map(({ flag }) => flag)).toEqual(expected);
});

test("settings that differ are given with their members, and without the paths of keys", () => {
  const [finding] = settingsFindings(stateOf(own(0), own(0, jwt("/secret")), own(0)));
  expect(settingsSentence(finding, resourceWords)).toContain("--auth-token: simple (m1, m3), jwt RS256 (m2).");
});

test("the reader's clock counts only for a member that gives no uptime", () => {
  const started = "process_start_time_seconds 1.0005e+03\n";
  expect(uptimeOf(exposed(`${started}etcd_ts_uptime_seconds 7\n`), 5e6)).toBe(7);
  expect([uptimeOf(exposed(started), 1_016_600), uptimeOf(exposed(started), 0)]).toEqual([16, 0]);
  expect(uptimeOf(exposed(""), 0)).toBeUndefined();
});
