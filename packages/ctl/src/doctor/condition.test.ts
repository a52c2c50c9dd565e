import { diagnosisWords, resourcesIn } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { checkMetrics, checkVersions } from "./condition.js";
import { commandLineIn } from "./endpoint-probe.js";
import { diagnosisText } from "./output.js";
import { checkCertificates } from "./resources.js";

const day = 86_400;
const now = 100 * day;
const member = (name, version = "3.7.5", build = undefined) => ({
  ...{ id: "1", name, peerUrls: [], clientUrls: ["http://c"], isLearner: false },
  probe: {
    kind: "responded",
    view: { id: "1", version, build, leader: "1", term: 2, committedIndex: 3, connected: [] },
  },
});

function severityOf(check, values, words = [], backup = undefined) {
  const members = [member("m1")];
  members[0].probe.view.backup = backup;
  const metrics = Object.entries(values).map(([name, value]) => `${name} ${value}\n`);
  members[0].probe.view.resources = resourcesIn(metrics.join(""));
  const context = { state: { members, alarms: [] }, words: diagnosisWords, revision: 5, isAuthEnabled: false };
  return checkMetrics([{ member: members[0], metrics: metrics.join(""), arguments: words }], context, now * 1000)
    .flatMap((each) => (each.check === check ? each.severity : []))
    .join(" ");
}

const syncs = (fast, all) => ({
  'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.008"}': fast,
  'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.128"}': fast,
  'etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"}': all,
  etcd_disk_wal_fsync_duration_seconds_count: all,
});
const sizes = {
  etcd_server_quota_backend_bytes: "1e+06",
  etcd_mvcc_db_total_size_in_bytes: 900_000,
  etcd_mvcc_db_total_size_in_use_in_bytes: 500_000,
};
const history = (compacted, lastDaysAgo, keys = 10) => ({
  etcd_debugging_mvcc_current_revision: 50_000,
  etcd_debugging_mvcc_compact_revision: compacted,
  etcd_debugging_mvcc_keys_total: keys,
  etcd_debugging_mvcc_db_compaction_last: now - lastDaysAgo * day,
});

test.each([
  ["disk", syncs(995, 1000), "ok"],
  ["disk", syncs(980, 1000), "warning"],
  ["disk", syncs(9, 10), "unknown"],
  ["disk", syncs(0, 0), "unknown"],
  ["disk", { ...syncs(995, 1000), 'etcd_ts_resource_state{resource="data-disk-bytes"}': 0 }, "ok"],
  ["disk", { ...syncs(995, 1000), 'etcd_ts_resource_state{resource="data-disk-bytes"}': 1 }, "warning"],
  // Only Go etcd counts free pages.
  ["quota", sizes, "warning"],
  ["quota", { ...sizes, etcd_ts_quarantined: 0 }, "ok"],
  ["quota", { ...sizes, etcd_ts_memory_quota_bytes: 100, etcd_ts_memory_quota_used_bytes: 70 }, "ok"],
  ["quota", { ...sizes, etcd_ts_memory_quota_bytes: 100, etcd_ts_memory_quota_used_bytes: 90 }, "warning"],
  ["compaction", history(-1, 100), "warning"],
  ["compaction", history(-1, 100, 45_000), "ok"],
  ["compaction", history(5, 0.5), "ok"],
  ["compaction", history(5, 2), "warning"],
  ["compaction", { ...history(-1, 100), etcd_ts_auto_compaction_enabled: 1 }, "ok"],
  ["backup", {}, "unknown"],
  ["backup", { etcd_ts_backup_failures_total: 2 }, "warning"],
  ["backup", { etcd_ts_backup_last_success_timestamp_seconds: now - 60 }, "ok"],
  ["backup", { etcd_ts_backup_last_success_timestamp_seconds: now - 2 * day }, "warning"],
  ["backup", { etcd_ts_backup_last_success_timestamp_seconds: now - 90, etcd_ts_backup_lag_seconds: 90 }, "critical"],
  ["backup", { etcd_ts_backup_last_success_timestamp_seconds: now - 20, etcd_ts_backup_lag_seconds: 20 }, "warning"],
])("%s of %j is %s", (check, values, expected) => {
  expect(severityOf(check, values)).toBe(expected);
});

test("a Go member's retention is read from its arguments", () => {
  expect(severityOf("compaction", history(-1, 100), ["--auto-compaction-retention=1h"])).toBe("ok");
  expect(severityOf("compaction", history(-1, 100), ["--auto-compaction-retention=0"])).toBe("warning");
});

test.each([
  [-300, 65, "ok"],
  [-340, 25, "warning"],
  [-65, 25, "ok"],
  [-80, 10, "warning"],
  [-90, -1, "critical"],
  [1, 90, "critical"],
])("a certificate for the days %d to %d is %s", (from, to, expected) => {
  const seen = { owner: "It", fromMs: (now + from * day) * 1000, toMs: (now + to * day) * 1000 };
  const results = checkCertificates([seen], { state: { members: [] }, words: diagnosisWords }, now * 1000);
  expect(results.map(({ severity }) => severity)).toEqual([expected]);
});

test("different versions are named", () => {
  expect(checkVersions([member("a"), member("b", "3.6.1")])).toMatchObject([
    { severity: "warning", message: expect.stringContaining("a 3.7.5, b 3.6.1") },
  ]);
});

test("builds of etcd-ts are compared among the members that report one", () => {
  const built = (name, commit) => member(name, "3.7.5", { version: "1.5.0", commit });
  expect(checkVersions([built("a", "abc"), built("b", "abc"), member("go")])).toMatchObject([
    { severity: "ok", message: "The members that respond run etcd-ts 1.5.0 (abc) and 3.7.5." },
  ]);
  expect(checkVersions([built("a", "abc"), built("b", "def")])).toMatchObject([
    { severity: "warning", message: expect.stringContaining("a etcd-ts 1.5.0 (abc), b etcd-ts 1.5.0 (def)") },
  ]);
});

test("a member's arguments are offered only if they can start it again", () => {
  expect(commandLineIn(["node", "etcd", "--data-dir", "/d", "--force-new-cluster", "--name=a"])).toEqual({
    flags: ["--data-dir", "/d", "--name=a"],
    dataDir: "/d",
  });
  expect(commandLineIn(["etcd", "--name=a"])).toBeUndefined();
  expect(commandLineIn(["etcd", "--data-dir=/d", "--discovery-password=xxxxx"])).toBeUndefined();
});

test("control characters in a member's name do not reach the terminal", () => {
  const members = [member("a\u001b[2J")];
  const text = diagnosisText({
    status: "healthy",
    state: { members },
    results: checkVersions([...members, member("b", "1")]),
  });
  expect(text).toContain("a?[2J");
  expect(text).not.toContain("\u001b[2J");
});

test.each(["continuous", "scheduled"])("a %s backup is not healthy before its first success", (kind) => {
  expect(severityOf("backup", {}, [], { kind })).toBe("warning");
  expect(severityOf("backup", { etcd_ts_backup_last_success_timestamp_seconds: now }, [], { kind })).toBe("ok");
});

test.each([
  ["1.0.0", true],
  ["1.3.1-dev", true],
  ["1.4.0", false],
  ["1.10.0", false],
  ["2.1.0", false],
])("a member of release %s is too old: %s", (version, isTooOld) => {
  const [{ severity, message }] = checkVersions([member("m1", "3.7.5", { version, commit: "abc" })]);
  expect([severity, /too old.*m1/.test(message)]).toEqual([isTooOld ? "warning" : "ok", isTooOld]);
});

test.each([
  [0, 0, "unknown", "no leader"],
  [now - 30, 1, "unknown", "no leader"],
  [now - 2 * day, 0, "unknown", "no leader"],
  [0, 6, "warning", "has failed"],
])("without a leader, a follower's backup at %i and %i failures give %s", (time, failures, severity, text) => {
  const follower = member("m1");
  Object.assign(follower.probe.view, { leader: "0", backup: { kind: "continuous", lagSeconds: 0 } });
  const metrics = `etcd_ts_backup_last_success_timestamp_seconds ${time}\netcd_ts_backup_failures_total ${failures}\n`;
  const context = { state: { members: [follower], alarms: [] }, words: diagnosisWords, revision: 5 };
  expect(checkMetrics([{ member: follower, metrics, arguments: [] }], context, now * 1000)).toContainEqual(
    expect.objectContaining({ check: "backup", severity, message: expect.stringContaining(text) }),
  );
});

test.each([
  ["a slow first backup", { lag_seconds: 20 }, /20s behind.*No attempt has failed/],
  ["a failing backup", { lag_seconds: 20, failures_total: 1 }, /failed to take a backup/],
  ["a new leader", { lag_seconds: 1 }, /m1 has just become the leader/],
  ["a new leader that led long ago", { last_success_timestamp_seconds: now - 2 * day }, /has just become the leader/],
])("%s is described as that", (_, values, expected) => {
  const leader = member("m1");
  leader.probe.view.backup = { kind: "continuous" };
  const metrics = Object.entries(values)
    .map(([name, value]) => `etcd_ts_backup_${name} ${value}\n`)
    .join("");
  const context = { state: { members: [leader], alarms: [] }, words: diagnosisWords };
  expect(JSON.stringify(checkMetrics([{ member: leader, metrics, arguments: [] }], context, now * 1000))).toMatch(
    expected,
  );
});

test("a backup that has only begun to lag is reported with its cause", () => {
  const members = [member("m1")];
  members[0].probe.view.backup = { kind: "continuous", errorCode: "ECONNREFUSED" };
  const measured = [{ member: members[0], metrics: "etcd_ts_backup_lag_seconds 20\n", arguments: [] }];
  const results = checkMetrics(measured, { state: { members, alarms: [] }, words: diagnosisWords }, now * 1000);
  expect(results.find(({ check }) => check === "backup").message).toMatch(/behind. The error was: ECONNREFUSED.$/);
});
