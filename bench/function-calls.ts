/**
 * How many functions a put calls on the leader and on a follower, by module: what a member costs before V8 has optimised
 * it, and, unlike times, the same on every machine.
 *
 *     node build/bench/function-calls.js
 */

import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { runClosedLoop } from "../harness/generator/closed-loop.js";
import { benchmarkKeys } from "../harness/generator/key-space.js";
import { PutWork, Steps } from "../harness/generator/kv-work.js";
import type { FunctionCalls } from "../harness/measurement/call-counter.js";
import { Side } from "../harness/measurement/side.js";
import { Trio } from "../harness/measurement/trio.js";
import type { Member } from "../harness/member.js";

const puts = 1000;
const modulesShown = 25;
const directory = mkdtempSync(join(tmpdir(), "function-calls-"));
const counts = join(directory, "counts");
const counter = new URL("../harness/measurement/call-counter.js", import.meta.url).href;

/** The second signal of two ends the counting: the file is there soon after. */
async function read(member: Member): Promise<readonly FunctionCalls[]> {
  const file = `${counts}.${member.pid}`;
  while (!existsSync(file)) await delay(10);
  return JSON.parse(readFileSync(file, "utf8"));
}

function print(role: string, functions: readonly FunctionCalls[]): void {
  const byModule = new Map<string, number>();
  let sum = 0;
  for (const { url, calls } of functions) {
    const module = url.replace(/^.*\/packages\//, "").replace("/dist/", "/");
    byModule.set(module, (byModule.get(module) ?? 0) + calls / puts);
    sum += calls / puts;
  }
  console.log(`\n${sum.toFixed(0)} calls for each put on the ${role}`);
  const most = [...byModule].sort(([, one], [, other]) => other - one).slice(0, modulesShown);
  for (const [module, calls] of most) console.log(`${calls.toFixed(1).padStart(8)}  ${module}`);
}

// The compiled modules and not their bundle, whose functions have no module any more.
const command = [process.execPath, "packages/server/dist/main.js"];
const environment = { NODE_OPTIONS: `--import ${counter}`, CALL_COUNTS: counts };
const trio = await Trio.start({ name: "counted", command, directory, environment });
try {
  const { target, revisions } = new Side(trio);
  const run = async (count: number): Promise<void> => {
    const load = { keys: benchmarkKeys(count), revisions, steps: new Steps({ end: count }) };
    await runClosedLoop({ ...target, connections: 1, streams: 1, work: () => new PutWork(load) });
  };
  const signal = (): void => {
    for (const { pid } of trio.members) process.kill(pid, "SIGUSR2");
  };
  await run(puts);
  signal();
  await run(puts);
  signal();
  const leader = trio.members.find(({ port }) => port === trio.port);
  if (leader !== undefined) print("leader", await read(leader));
  if (trio.followers[0] !== undefined) print("follower", await read(trio.followers[0]));
} finally {
  await trio.close();
  rmSync(directory, { recursive: true, force: true });
}
