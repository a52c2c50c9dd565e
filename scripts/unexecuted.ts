/** Lists the code of `server`, `backup` and `client` that the checks never execute. docs/internals/testing.md has the limits. */

import { execFileSync, spawnSync } from "node:child_process";
import {
  chmodSync,
  createReadStream,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { parseArgs } from "node:util";
import { repository } from "../harness/repository.js";
import { instrument, type Probe } from "./unexecuted/instrument.js";

const usage = `npm run unexecuted [-- --command COMMAND]

Runs a shell command, by default .ci/run and .ci/full, in an instrumented clone of the last commit. Then it lists the
functions that were never executed, and likewise the calls that stop a member or that move or delete a file.`;

const measured = /^packages\/(server|backup|client)\/src\/(?!(.*\/)?(testing|gen)\/).*(?<!\.test|\.d)\.ts$/;
const headings: Readonly<Record<Probe["kind"], string>> = {
  function: "Functions that were never executed",
  effect: "Calls that may stop a member, or move or delete a file, and were never executed",
};

function instrumentClone(clone: string, logPath: string): readonly Probe[] {
  execFileSync("git", ["clone", "--quiet", repository, clone]);
  const programs = "tests/interop/bin";
  if (existsSync(join(repository, programs))) symlinkSync(join(repository, programs), join(clone, programs));
  const paths = execFileSync("git", ["ls-files"], { cwd: clone, encoding: "utf8" }).split("\n");
  const probes: Probe[] = [];
  for (const path of paths.filter((each) => measured.test(each))) {
    const text = readFileSync(join(clone, path), "utf8");
    const result = instrument({ path, text }, { firstNumber: probes.length, logPath });
    writeFileSync(join(clone, path), result.text);
    probes.push(...result.probes);
  }
  return probes;
}

async function report(probes: readonly Probe[], logPath: string): Promise<void> {
  const executed = new Set<number>();
  for await (const line of createInterface(createReadStream(logPath))) executed.add(Number(line));
  if (executed.size === 0) throw new Error("the command executed none of the code");
  for (const [kind, heading] of Object.entries(headings)) {
    const missed = probes.filter((probe, number) => probe.kind === kind && !executed.has(number));
    console.log(`\n${heading}: ${missed.length}`);
    for (const { path, line, text } of missed) console.log(`${path}:${line}: ${text}`);
  }
}

async function measure(command: string): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "etcd-unexecuted-"));
  const [clone, logPath] = [join(directory, "clone"), join(directory, "executed")];
  try {
    const probes = instrumentClone(clone, logPath);
    execFileSync("npm", ["ci"], { cwd: clone, stdio: ["ignore", 2, 2] });
    // The build runs a member, which is no test.
    writeFileSync(logPath, "");
    // Some tests run the programs as another user.
    chmodSync(directory, 0o755);
    chmodSync(logPath, 0o666);
    const { status } = spawnSync("bash", ["-c", command], { cwd: clone, stdio: ["ignore", 2, 2] });
    console.log(`${command}: exit code ${status}`);
    await report(probes, logPath);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

const { values } = parseArgs({
  options: { command: { type: "string", default: ".ci/run; .ci/full" }, help: { type: "boolean" } },
});
if (values.help) console.log(usage);
else await measure(values.command);
