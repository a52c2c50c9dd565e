import { defineConfig } from "vitest/config";
import { builtCode, builtFiles } from "./harness/vitest/built-code.js";
import { replacedSource } from "./harness/vitest/replaced-source.js";

/** Tests that need what npm does not bring: Go programs, a C compiler, a browser. `.ci/full` runs them. */
const foreign = [
  "tests/interop/**/*.test.ts",
  "tests/console/**/*.test.ts",
  "tests/contract/{codec-go,grpc-oracle,http-oracle}.test.ts",
  "tests/robustness/{power-loss,member}.test.ts",
];
/** Tests that take long or hold a bound on real time. `.ci/full` runs them. */
const long = [
  "tests/long/**/*.test.ts",
  "tests/contract/{certificates,examples,sdk-faults,sdk-outages}.test.ts",
  "packages/raft/src/testing/model.slow.test.ts",
  "packages/sim/src/{assertions,identity,neighbours,runner}.slow.test.ts",
  "packages/store/src/watch/watch-hub.slow.test.ts",
  // These add seeds and cases to what `npm test` has for the simulator, for failover and for backups.
  "packages/sim/src/{determinism,lost-leader,new-member,regressions}.slow.test.ts",
  "tests/e2e/backup-rules.test.ts",
];
/** Contracts that our member meets, and Go etcd in the foreign tests: they hold what we think of etcd to it. */
const contracts = [
  "tests/contract/{auth,auth-streams,certificates,client,client-services,compat-etcd3,examples,sdk,sdk-auth,sdk-faults}.test.ts",
  "tests/contract/{ctl-import,ctl-ttl,mirror,sdk-keyspace,sdk-outages,sdk-recipes}.test.ts",
];
/** The same tests for the npm package `etcd3` and for our client in its place. */
const etcd3Contracts = ["tests/contract/etcd3-*.test.ts"];
/** Unit tests that replace a module or count work, and so need a process of their own. */
const mocking = [
  "packages/backup/src/free-space.test.ts",
  "packages/client/src/{ignored-options,socket-transport}.test.ts",
  "packages/ctl/src/doctor/survey.test.ts",
  "packages/grpc/src/core/hostile.test.ts",
  "packages/grpc/src/sockets/long-timer.test.ts",
  "packages/server/src/platform/{lmdb/fetch-threads,memory/host,log/rotated-files,log/thread-output}.test.ts",
  "packages/store/src/txn/large-txn.test.ts",
];
const ourEtcd3 = { etcd3: "@etcd-ts/client/compat/etcd3" };

/** These limits only end a test that hangs. No test may need the machine to be fast to stay within them. */
const patience = { testTimeout: 300_000, hookTimeout: 300_000, expect: { poll: { timeout: 120_000 } } };

/** Loading the code again for each file would take about as long as the tests. A test must undo what it has replaced. */
const sharedProcess = { isolate: false };

/** A project that imports the packages' sources. */
function fromSources(test: object, alias: Record<string, string> = {}) {
  // "import" and "require" are added where they hold: given here, they would hold for both.
  const conditions = ["@etcd-ts/source", "node"];
  return {
    plugins: [replacedSource],
    resolve: { conditions, alias },
    ssr: { resolve: { conditions, externalConditions: conditions } },
    test: { ...patience, ...test },
  };
}

/** A project that imports the packages as they are built. The programs in `bin/` need `npm run build`, too. */
function fromBuild(test: object, alias: Record<string, string> = {}) {
  const server = { deps: { external: [builtFiles, /raft-mutations-/] } };
  return {
    plugins: [builtCode],
    resolve: { alias },
    test: { ...patience, globalSetup: "harness/vitest/built-code.ts", server, ...test },
  };
}

export default defineConfig({
  test: {
    // By default one core is left to vitest itself, which is half of two.
    maxWorkers: "100%",
    projects: [
      fromSources({
        name: "unit",
        include: ["packages/*/src/**/*.test.ts"],
        exclude: ["**/*.slow.test.ts", ...mocking],
        ...sharedProcess,
      }),
      fromSources({ name: "mocking", include: mocking }),
      fromBuild({ name: "slow", include: ["packages/*/src/**/*.slow.test.ts"], exclude: long, ...sharedProcess }),
      fromBuild({ name: "system", include: ["tests/**/*.test.ts"], exclude: [...foreign, ...long], ...sharedProcess }),
      fromBuild({ name: "etcd3", include: etcd3Contracts }, ourEtcd3),
      fromBuild({ name: "long", include: long }),
      fromBuild(
        { name: "foreign", include: [...foreign, ...contracts, ...etcd3Contracts], env: { CONTRACT_SUBJECT: "go" } },
        ourEtcd3,
      ),
    ],
  },
});
