/**
 * Test functions of etcd's that cannot pass with our etcd because of what they read, and where what they are about is
 * shown instead. With our etcdctl and etcdutl there are none.
 */

export interface Exception {
  readonly reason: string;
  readonly instead: string;
}

const database = "reads or damages the live database as a bbolt file";
const corruption: Exception = { reason: database, instead: "tests/long/corruption.test.ts" };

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
  TestEtctlutlMigrate: { reason: `${database}, by Go's etcdutl`, instead: "tests/long/etcdutl.test.ts" },
  TestNoMetricsMissing: {
    reason: "wants the metrics of Go's runtime, go_*; it misses no others",
    instead: "tests/interop/metrics.test.ts",
  },
};
