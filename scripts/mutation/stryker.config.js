/**
 * Mutation testing of the files that decide to stop a member, to replace or choose data, or to change the leader.
 * CONTRIBUTING.md has the command.
 */

import { existsSync } from "node:fs";
import { parseArgs } from "node:util";

/**
 * For each directory, the deciding files by name. Each is tried with its own test file, and with the other quick tests of
 * the directory that are listed for it.
 */
const decisions = {
  "packages/server/src/bootstrap": {
    bootstrap: [],
    "check-rows": [],
    "configured-member": [],
    "crash-counter": [],
    "database-facts": [],
    "demoted-leader": [],
    "find-database": [],
    "force-new-cluster": [],
    "force-rules": ["force-survey", "../auto-membership/forced-start"],
    "force-survey": [],
    "go-directory": [],
    "import-checks": [],
    join: ["open-log", "orphaned-log"],
    "lost-records": [],
    "matching-snapshot-record": [],
    "misplaced-log": [],
    "open-log": [],
    "open-storage": [],
    "orphaned-log": [],
    "other-databases": [],
    "outdated-import": ["find-database", "open-storage"],
    "outdated-plan": [],
    placeholder: [],
    "recovery-service": [],
    "recovery-steps": [],
    "restore-agreement": [],
    "restore-from": [],
    "restore-state": ["placeholder"],
    "restore-verdict": [],
    "running-members": ["force-survey", "outdated-plan"],
    "stopped-member": ["go-directory"],
    "stored-plan": [],
  },
  "packages/server/src/storage": { "founding-term": [], "revision-jump": [] },
  "packages/server/src/peers": { exclusion: [], "restore-id": [] },
  "packages/server/src/auto-membership": {
    "auto-membership": [],
    "cluster-choice": [],
    "force-history": ["join-record"],
    "forced-start": [],
    founding: [],
    identity: ["start-check", "verdict"],
    "identity-facts": ["identity", "identity-watch"],
    "identity-watch": [],
    "join-record": [],
    "member-files": [],
    "member-move": [],
    newcomer: [],
    observer: ["reconciler"],
    "own-identity": ["identity"],
    plan: [],
    reconciler: [],
    rivals: ["identity", "identity-watch"],
    "start-check": ["identity"],
    witnesses: ["identity", "identity-watch"],
  },
  "packages/server/src/quarantine": { "data-state": ["data-state-keeper"], "data-state-keeper": [], quarantine: [] },
  "packages/server/src/maintenance": { "corruption-monitor": [], "hash-vote": [] },
  "packages/server/src/repair": { "copy-sender": [], repairer: [], "repair-service": [] },
  "packages/server/src/salvage": {
    acceptance: [],
    agreement: [],
    "applied-log": ["base"],
    base: [],
    "block-rows": [],
    "caught-up": ["applied-log", "base"],
    finish: ["base"],
    "key-survey": [],
    "log-tail": [],
    "logged-rows": [],
    logs: [],
    majority: [],
    "mended-rows": [],
    plan: ["base"],
    rebuild: ["base"],
    replay: [],
    salvage: [],
    source: ["base", "salvage"],
    "state-rows": [],
    "stored-rows": ["mended-rows"],
    "table-rows": [],
  },
  "packages/server/src/embed": { "member-end": [], "recovery-access": [], reopener: [] },
  "packages/server/src/http": { "recovery-route": [] },
  "packages/server/src/consensus": {
    campaigns: [],
    "disk-stall": [],
    "fast-failover": ["campaigns", "forced-election"],
    "forced-election": [],
    "leader-removal": [],
    leadership: [],
    "proposal-queue": [],
    waits: [],
  },
  "packages/server/src/member": {
    "leader-preference": ["takeover-rules"],
    "preferred-leader": [],
    "snapshot-installer": [],
    takeover: [],
    "takeover-rules": ["takeover"],
  },
  "packages/backup/src": {
    candidates: ["survey", "verdict"],
    lineage: ["verdict"],
    restoring: ["restore-point"],
    retention: [],
    succession: ["verdict"],
    verdict: [],
  },
  "packages/api/src/diagnosis": {
    "damage-advice": [],
    disagreements: ["findings"],
    findings: ["recovery"],
    histories: [],
    identity: ["findings"],
    progress: [],
    recovery: ["findings", "recovery-plan"],
    "recovery-plan": [],
    remedies: ["findings", "recovery"],
    topology: ["findings", "recovery-plan"],
  },
  "packages/ctl/src/recover": { recovery: [], survey: ["recovery"] },
};

const all = Object.entries(decisions).flatMap(([directory, files]) =>
  Object.entries(files).map(([name, others]) => ({
    file: `${directory}/${name}.ts`,
    tests: [name, ...others].map((test) => `${directory}/${test}.test.ts`).filter((test) => existsSync(test)),
  })),
);

// With `--mutate`, only the tests of those files run. A file may be followed by a range of lines.
const { mutate } = parseArgs({ options: { mutate: { type: "string", short: "m" } }, strict: false }).values;
const named = mutate?.split(",").map((each) => each.split(":")[0]) ?? all.map(({ file }) => file);
const unknown = named.find((name) => !existsSync(name) || !all.some(({ file }) => file === name));
if (unknown !== undefined) throw new Error(`${unknown} does not exist, or is not listed in stryker.config.js`);
const chosen = all.filter(({ file }) => named.includes(file));
// With Stryker's own option `testFiles`, the mutants of a module's constants survive whatever the tests check.
process.env.MUTATION_TESTS = [...new Set(chosen.flatMap(({ tests }) => tests))].join(",");

// biome-ignore lint/style/noDefaultExport: Stryker reads the default export.
export default {
  mutate: named,
  testRunner: "vitest",
  vitest: { configFile: "scripts/mutation/vitest.config.js", related: false },
  // A timeout counts as a caught mutant, so a busy machine must not cause one.
  timeoutMS: 60_000,
  // Stryker would load the compiler's JavaScript API to rewrite this file, and TypeScript 7 has none.
  tsconfigFile: "",
  disableTypeChecks: false,
  ignorePatterns: ["/build", "/tests", "/packages/*/{bundle,dist,lib}"],
  tempDirName: "build/mutation/sandbox",
  reporters: ["clear-text", "progress", "html"],
  clearTextReporter: { reportTests: false, logTests: false },
  htmlReporter: { fileName: "build/mutation/report.html" },
};
