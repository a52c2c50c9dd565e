import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";
import { builtCode, builtFiles } from "./harness/vitest/built-code.js";
import { replacedSource } from "./harness/vitest/replaced-source.js";

// A test's directory decides its suite: see docs/internals/testing.md.
const mocking = "packages/*/src/**/mocking/**/*.test.ts";
const slow = "{packages/*/src,tests}/**/slow/**/*.test.ts";
const long = "{packages/*/src,tests}/**/long/**/*.test.ts";
const sampled = "{packages/*/src,tests}/**/sampled/*.test.ts";
const foreign = "tests/{interop,console,robustness}/**/*.test.ts";
const contracts = "tests/contract/**/*.test.ts";
const etcd3Contracts = "tests/contract/etcd3/**/*.test.ts";

const ourEtcd3 = { etcd3: "@etcd-ts/client/compat/etcd3" };

/** These limits only end a test that hangs. No test may need the machine to be fast to stay within them. */
const patience = { testTimeout: 300_000, hookTimeout: 300_000, expect: { poll: { timeout: 120_000 } } };

const setupFiles = ["harness/vitest/equal-bytes.ts"];

/** Node parses these certificates at the start of every process, which can take longer than the rest of the start. */
const withoutExtraCertificates = { env: { NODE_EXTRA_CA_CERTS: "" } };

/** Loading the code again for each file would take about as long as the tests. A test must undo what it has replaced. */
const sharedProcess = { isolate: false, ...withoutExtraCertificates };

/** Tests also wait for disks, timers and other processes, so one worker more than there are cores keeps the cores busy. */
const maxWorkers = availableParallelism() + 1;

/** A project that imports the packages' sources. */
function fromSources(test: object, alias: Record<string, string> = {}) {
  // "import" and "require" are added where they hold: given here, they would hold for both.
  const conditions = ["@etcd-ts/source", "node"];
  return {
    plugins: [replacedSource],
    resolve: { conditions, alias },
    ssr: { resolve: { conditions, externalConditions: conditions } },
    test: { ...patience, setupFiles, ...test },
  };
}

/** A project that imports the packages as they are built. The programs in `bin/` need `npm run build`, too. */
function fromBuild(test: object, alias: Record<string, string> = {}) {
  const server = { deps: { external: [builtFiles, /raft-mutations-/] } };
  return {
    plugins: [builtCode],
    resolve: { alias },
    test: { ...patience, setupFiles, globalSetup: "harness/vitest/built-code.ts", server, ...test },
  };
}

export default defineConfig({
  test: {
    // The tests of `long` and `foreign` hold bounds on real time, and so get a core each.
    maxWorkers: process.env["npm_lifecycle_event"] === "test" ? maxWorkers : "100%",
    projects: [
      fromSources({
        name: "unit",
        include: ["packages/*/src/**/*.test.ts"],
        exclude: [mocking, slow, long],
        ...sharedProcess,
      }),
      fromSources({ name: "mocking", include: [mocking], ...withoutExtraCertificates }),
      fromBuild({ name: "slow", include: [slow], ...sharedProcess }),
      fromBuild({ name: "system", include: ["tests/**/*.test.ts"], exclude: [foreign, slow, long], ...sharedProcess }),
      fromBuild({ name: "etcd3", include: [etcd3Contracts], ...sharedProcess }, ourEtcd3),
      fromBuild({ name: "long", include: [long, sampled], provide: { isFullCount: true } }),
      fromBuild({ name: "foreign", include: [foreign, contracts], env: { CONTRACT_SUBJECT: "go" } }, ourEtcd3),
    ],
  },
});
