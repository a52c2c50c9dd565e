/**
 * etcd's own tests with our programs in the place of etcd's: each test function first with Go's programs alone, then
 * with our etcd, then with our etcdctl and etcdutl. The result must be the same (tests/interop/etcd-tests).
 *
 *   node build/scripts/soak.js etcd-tests [--package common|e2e] [--run REGEXP] [--side server|client] [--jobs 1]
 *   node build/scripts/soak.js etcd-tests --sample
 *   node build/scripts/soak.js etcd-tests --upgrades [--run REGEXP] [--jobs 1]
 *
 * `--upgrades` runs only the tests that need the last release, and only with our etcd. It needs `build.sh 3.6 e2e.test`.
 */

import { parseArgs } from "node:util";
import { type Exception, exceptions } from "../../tests/interop/etcd-tests/exceptions.js";
import { type Outcome, type Side, TestPackage } from "../../tests/interop/etcd-tests/test-package.js";
import type { SoakResult } from "../soak.js";

/** Known to pass with Go's programs; they take a minute or two. */
const sample: readonly (readonly [name: string, side: Side])[] = [
  ["TestAlarm", "server"],
  ["TestAuthMemberRemove", "server"],
  ["TestVerifyHashKVAfterCompactAndDefrag", "server"],
  ["TestAlarm", "client"],
  ["TestAuthWriteKey", "client"],
  ["TestWatch", "client"],
];
const upgrades =
  /^Test(ReleaseUpgrade|ClusterUpgrade|Downgrade(Upgrade|Cancellation)|MixVersions|V2DeprecationSnapshot)/;
const programs: Readonly<Record<Side, string>> = { go: "Go's programs", server: "our etcd", client: "our etcdctl" };
const shownLines = 30;
const shownColumns = 400;

type Totals = Record<Outcome["result"], number>;

export async function run(args: string[]): Promise<SoakResult> {
  const { values } = parseArgs({
    args,
    options: {
      package: { type: "string", default: "common" },
      run: { type: "string", default: "." },
      side: { type: "string" },
      jobs: { type: "string", default: "1" },
      sample: { type: "boolean", default: false },
      upgrades: { type: "boolean", default: false },
    },
  });
  const tests = new TestPackage(values.upgrades ? "e2e" : values.package);
  try {
    if (values.sample) return await runSample(tests);
    const sides = (["server", "client"] as const).filter((side) => values.side === undefined || values.side === side);
    const wanted = new RegExp(values.run);
    const names = tests.functions().filter((name) => wanted.test(name) && (!values.upgrades || upgrades.test(name)));
    const totals = { passed: 0, failed: 0, skipped: 0 };
    const work = async (): Promise<void> => {
      for (let name = names.shift(); name !== undefined; name = names.shift()) {
        await (values.upgrades ? runUpgrade(tests, name, totals) : compare(tests, name, sides, totals));
      }
    };
    await Promise.all(Array.from({ length: Number(values.jobs) }, work));
    return totals;
  } finally {
    tests.close();
  }
}

async function runSample(tests: TestPackage): Promise<SoakResult> {
  // etcd's own switch: each function with two clusters instead of three.
  process.env["E2E_TEST_MINIMAL"] = "true";
  const totals = { passed: 0, failed: 0 };
  for (const [name, side] of sample) totals[await expectPass(tests, name, side)]++;
  return totals;
}

async function runUpgrade(tests: TestPackage, name: string, totals: Totals): Promise<void> {
  const exception = exceptions[name];
  if (exception !== undefined) console.log(`${name}: ${describeException(exception)}`);
  totals[exception === undefined ? await expectPass(tests, name, "server") : "skipped"]++;
}

/** A test that skips itself counts as failed. */
async function expectPass(tests: TestPackage, name: string, side: Side): Promise<"passed" | "failed"> {
  const outcome = await tests.run(name, side);
  console.log(`${name}: ${describeOutcome(side, outcome)}`);
  if (outcome.result === "passed") return "passed";
  console.log(excerpt(outcome.output));
  return "failed";
}

async function compare(tests: TestPackage, name: string, sides: readonly Side[], totals: Totals): Promise<void> {
  const exception = exceptions[name];
  const able = sides.filter((side) => side !== "server" || exception === undefined);
  const parts: string[] = [];
  const failures: string[] = [];
  if (able.length > 0) {
    const expected = await tests.run(name, "go");
    parts.push(describeOutcome("go", expected));
    // A function that does not pass with Go's own programs needs something that this machine lacks.
    if (expected.result !== "passed") totals.skipped += able.length;
    for (const side of expected.result === "passed" ? able : []) {
      const outcome = await tests.run(name, side);
      parts.push(describeOutcome(side, outcome));
      const same = outcome.result === expected.result;
      totals[same ? "passed" : "failed"]++;
      if (!same) failures.push(excerpt(outcome.output));
    }
  }
  if (able.length < sides.length && exception !== undefined) {
    totals.skipped++;
    parts.push(describeException(exception));
  }
  console.log([`${name}: ${parts.join(", ")}`, ...failures].join("\n"));
}

function describeException({ reason, instead }: Exception): string {
  return `${programs.server} cannot: it ${reason} (instead: ${instead})`;
}

function describeOutcome(side: Side, { result, seconds }: Outcome): string {
  return `${programs[side]} ${result} (${seconds} s)`;
}

/** The end of what the test itself said. */
function excerpt(output: string): string {
  const lines = output.split("\n").filter((line) => !line.includes("logger.go:"));
  return lines
    .slice(-shownLines)
    .map((line) => `    ${line.slice(0, shownColumns)}`)
    .join("\n");
}
