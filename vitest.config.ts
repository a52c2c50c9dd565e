import { defineConfig } from "vitest/config";

// Tests import the packages' sources, not their builds, so that a test run never meets a stale build.
// "import" and "require" are added where they hold: given here, they would hold for both.
const conditions = ["@etcd-ts/source", "node"];
/** Tests that need what npm does not bring: Go programs, a C compiler, a browser. CI runs them; `npm test` does not. */
const foreign = [
  "tests/interop/**/*.test.ts",
  "tests/console/**/*.test.ts",
  "tests/contract/{codec-go,grpc-oracle,http-oracle}.test.ts",
  "tests/robustness/{power-loss,member}.test.ts",
];
/** Tests that take long or hold a bound on real time. `.ci/full` runs them; `npm test` does not. */
const long = ["tests/long/**/*.test.ts"];
/**
 * Contracts that our member meets in `npm test` and Go etcd in the foreign tests: they hold what we think of etcd to
 * it.
 */
const contracts = [
  "tests/contract/{auth,auth-streams,certificates,client,client-services,compat-etcd3,examples,sdk,sdk-auth,sdk-faults}.test.ts",
  "tests/contract/{mirror,sdk-outages,sdk-recipes}.test.ts",
];
/** The same tests for the npm package `etcd3` and for our client in its place. */
const etcd3Contracts = ["tests/contract/etcd3-*.test.ts"];
/** Unit tests that replace a module, and so need a process of their own. */
const mocking = ["packages/client/src/socket-transport.test.ts"];
const ourEtcd3 = { etcd3: "@etcd-ts/client/compat/etcd3" };
const resolve = { conditions };
const ssr = { resolve: { conditions, externalConditions: conditions } };

export default defineConfig({
  test: {
    // By default one core is left to vitest itself, which is half of two.
    maxWorkers: "100%",
    projects: [
      {
        resolve,
        ssr,
        test: {
          name: "unit",
          include: ["packages/*/src/**/*.test.ts"],
          exclude: ["**/*.slow.test.ts", ...mocking],
          // Loading the sources again for each file would take longer than the tests.
          isolate: false,
          testTimeout: 30_000,
        },
      },
      {
        resolve,
        ssr,
        test: { name: "slow", include: ["packages/*/src/**/*.slow.test.ts", ...mocking], testTimeout: 300_000 },
      },
      {
        resolve,
        ssr,
        test: {
          name: "system",
          include: ["tests/**/*.test.ts"],
          exclude: [...foreign, ...long],
          testTimeout: 120_000,
          hookTimeout: 120_000,
        },
      },
      { resolve, ssr, test: { name: "long", include: long, testTimeout: 300_000, hookTimeout: 300_000 } },
      {
        resolve: { conditions, alias: ourEtcd3 },
        ssr,
        test: { name: "etcd3", include: etcd3Contracts, testTimeout: 120_000, hookTimeout: 120_000 },
      },
      {
        resolve: { conditions, alias: ourEtcd3 },
        ssr,
        test: {
          name: "foreign",
          include: [...foreign, ...contracts, ...etcd3Contracts],
          env: { CONTRACT_SUBJECT: "go" },
          testTimeout: 300_000,
          hookTimeout: 300_000,
        },
      },
    ],
  },
});
