// Repeats what failed, so that the end of a long output shows it, prints each step's duration, and adds up the results:
// the JSON report of a vitest step, or the last line of another step if it is `N passed, N failed`.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** @typedef {{ passed: number, failed: number, skipped: number }} Counts */

const ansiColor = new RegExp(`${String.fromCharCode(27)}\\[[0-9;]*m`, "g");
const closingLine = /(?:^|\s)(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$/;
const messageLinesMax = 15;
const logLinesMax = 40;
const directory = process.argv[2];

const steps = readFileSync(join(directory, "steps"), "utf8").trimEnd().split("\n").map(readStep);
const total = (field) => steps.reduce((sum, step) => sum + step[field], 0);
process.stdout.write("\n");
for (const step of steps) {
  process.stdout.write(`${step.name.padEnd(16)}${`${step.seconds} s`.padStart(7)}  ${step.verdict}\n`);
}
process.stdout.write(`${"all".padEnd(16)}${`${total("seconds")} s`.padStart(7)}\n`);
if (total("skipped") > 0) process.stdout.write(`\n${total("skipped")} steps or tests were skipped.\n`);
const checks = steps.filter((step) => step.name !== "build");
const isEmpty = checks.length > 0 && checks.every((step) => step.verdict.startsWith("SKIPPED"));
if (isEmpty) process.stdout.write("\n✗ nothing was checked\n");
const failed = total("failed") + (isEmpty ? 1 : 0);
process.stdout.write(`\n${total("passed")} passed, ${failed} failed\n`);
process.exitCode = failed === 0 ? 0 : 1;

/** @param {string} line */
function readStep(line) {
  const [number, name, code, seconds, reason] = line.split("\t");
  const step = { name, seconds: Number(seconds), passed: 0, failed: 0, skipped: 0 };
  if (code === "skipped") return { ...step, skipped: 1, verdict: `SKIPPED: ${reason}` };
  const log = readFileSync(join(directory, `${number}.log`), "utf8")
    .replaceAll(ansiColor, "")
    .trimEnd();
  const report = join(directory, `${number}.json`);
  const counts = existsSync(report) ? countsOfVitest(report) : countsOfLog(log);
  Object.assign(step, counts);
  const checkedNothing = counts !== undefined && counts.passed + counts.failed === 0;
  const isExplained = step.failed > 0 && existsSync(report);
  if (code !== "0" || checkedNothing) step.failed = Math.max(step.failed, 1);
  if (step.failed > 0 && !isExplained) say(`the end of step ${name}`, log.split("\n").slice(-logLinesMax));
  const details =
    counts === undefined ? "" : ` (passed ${step.passed}, failed ${step.failed}, skipped ${step.skipped})`;
  return { ...step, verdict: `${step.failed > 0 ? "FAILED" : "ok"}${details}` };
}

/** @param {string} log @returns {Counts | undefined} */
function countsOfLog(log) {
  const last = closingLine.exec(log);
  if (last === null) return undefined;
  return { passed: Number(last[1]), failed: Number(last[2]), skipped: Number(last[3] ?? 0) };
}

/** Also prints the failures. @param {string} path @returns {Counts} */
function countsOfVitest(path) {
  const report = JSON.parse(readFileSync(path, "utf8"));
  for (const file of report.testResults) {
    if (file.status === "failed" && file.message) say(file.name, file.message.split("\n").slice(0, messageLinesMax));
    for (const test of file.assertionResults.filter((test) => test.status === "failed")) {
      const lines = test.failureMessages.join("\n").split("\n").slice(0, messageLinesMax);
      say(`${file.name}: ${test.fullName}`, lines);
    }
  }
  return {
    passed: report.numPassedTests,
    // A file that cannot be loaded fails without a test of its own.
    failed: report.numFailedTests > 0 ? report.numFailedTests : report.numFailedTestSuites,
    skipped: report.numPendingTests + report.numTodoTests,
  };
}

/** @param {string} title @param {string[]} lines */
function say(title, lines) {
  process.stdout.write(`\n✗ ${title}\n${lines.map((line) => `    ${line}\n`).join("")}`);
}
