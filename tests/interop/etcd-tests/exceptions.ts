/**
 * Test functions of etcd's that cannot pass with our etcd because of what they read, and where what they are about is
 * shown instead.
 */

export interface Exception {
  readonly reason: string;
  readonly instead: string;
}

const database = "reads or damages the live database as a bbolt file";
const corruption: Exception = { reason: database, instead: "tests/long/corruption.test.ts" };
const olderVersions = "tests/interop/older-versions.test.ts";
const unconverted: Exception = { reason: "starts 3.6 on our directory without a convert", instead: olderVersions };
const snapFiles: Exception = { reason: "reads Go's .snap files, which only a convert writes", instead: olderVersions };

export const exceptions: Readonly<Record<string, Exception>> = {
  TestAuthority: {
    reason: "reads what Go's HTTP/2 library logs with GODEBUG=http2debug=2",
    instead: "it is about what a client sends: see it with our etcdctl",
  },
  TestEtcdCorruptHash: corruption,
  TestPeriodicCheckDetectsCorruption: corruption,
  TestCompactHashCheckDetectCorruption: corruption,
  TestCompactHashCheckDetectCorruptionWithFeatureGate: corruption,
  TestHTTPLivezReadyzHandler: { reason: `${database}, in its last case`, instead: "tests/long/corruption.test.ts" },
  TestCtlV3DefragOffline: { reason: `${database}, by Go's etcdutl`, instead: "tests/long/etcdutl.test.ts" },
  TestBreakConsistentIndexNewerThanSnapshot: { reason: database, instead: "packages/server/src/start" },
  TestForceNewCluster_MemberCount: { reason: `${database}, at its end`, instead: "TestForceNewCluster" },
  TestForceNewCluster_BackendConsistentIndexAheadOfWAL: { reason: database, instead: "TestForceNewCluster" },
  TestEtctlutlMigrate: { reason: `${database}, by Go's etcdutl`, instead: "tests/long/etcdutl.test.ts" },
  TestDowngradeUpgradeClusterOf1: unconverted,
  TestDowngradeUpgrade2InClusterOf3: unconverted,
  TestDowngradeUpgradeClusterOf3: unconverted,
  TestDowngradeCancellationAfterDowngrading1InClusterOf3: unconverted,
  TestDowngradeCancellationAfterDowngrading2InClusterOf3: unconverted,
  TestDowngradeUpgradeClusterOf1WithSnapshot: snapFiles,
  TestDowngradeUpgradeClusterOf3WithSnapshot: snapFiles,
  TestV2DeprecationSnapshotMatches: snapFiles,
  TestMixVersionsSnapshotByMockingPartition: {
    reason: "expects a snapshot after 30 writes, but our leader still has those entries and sends them",
    instead: olderVersions,
  },
  TestNoMetricsMissing: {
    reason: "wants the metrics of Go's runtime, go_*; it misses no others",
    instead: "tests/interop/metrics.test.ts",
  },
};
