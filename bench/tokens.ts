/**
 * The rows `--only "beside none"`: what authentication costs a member of ours. It is turned on and off again under the same
 * loads: two processes differ by more than the price to be told, and a busy machine disturbs both turns alike. The column
 * "peer" is the member with authentication off.
 */

import { type LoopResult, runClosedLoop } from "../harness/generator/closed-loop.js";
import { PutWork, RangeWork } from "../harness/generator/kv-work.js";
import { Side } from "../harness/measurement/side.js";
import { Member } from "../harness/member.js";
import { type Line, median } from "./table.js";
import { addUsers, disable, jwtFlag, logIn } from "./users.js";

export interface TokenOptions {
  readonly ours: readonly string[];
  readonly flags: readonly string[];
  readonly runs: number;
  readonly seconds: number;
  readonly directory: string;
}

/** CPU time of a call in each round, in milliseconds. */
interface Costs {
  readonly on: number[];
  readonly off: number[];
}

const keyCount = 50_000;
const loads = {
  put: (side: Side, seconds: number) => load(side, seconds, () => new PutWork(side.load)),
  get: (side: Side, seconds: number) => load(side, seconds, () => new RangeWork(side.load)),
};
const loadNames = ["put", "get"] as const;

function load(side: Side, seconds: number, work: () => PutWork | RangeWork): Promise<LoopResult> {
  return runClosedLoop({ ...side.target, connections: 10, streams: 10, seconds, work });
}

/** The median cost of a call, and the median of its ratio to the one before without authentication. */
export async function measureTokens(tokens: "simple" | "jwt", options: TokenOptions): Promise<Line[]> {
  const { ours: command, directory, flags, runs, seconds } = options;
  const own = tokens === "jwt" ? ["--auth-token", jwtFlag(directory)] : [];
  const member = await Member.start({ name: tokens, command, directory, flags: [...flags, ...own] });
  const costs = { put: { on: [], off: [] } as Costs, get: { on: [], off: [] } as Costs };
  try {
    const side = new Side(member);
    await side.fill(keyCount);
    await addUsers([member.endpoint]);
    // The first round is for the compiler.
    for (let round = -1; round < runs; round++) {
      for (const state of ["off", "on"] as const) {
        if (state === "on") await enter(side, member.endpoint);
        for (const name of loadNames) {
          const ms = await costOf(name, { side, member, seconds });
          if (round >= 0) costs[name][state].push(ms);
        }
      }
      await leave(side, member.endpoint);
    }
  } finally {
    await member.close();
  }
  return loadNames.map((name) => lineOf(`${name}, CPU of a call, ${tokens} token beside none`, costs[name]));
}

async function enter(side: Side, endpoint: string): Promise<void> {
  side.target = { ...side.target, token: await logIn([endpoint], "reader", { enable: true }) };
}

async function leave(side: Side, endpoint: string): Promise<void> {
  await disable([endpoint]);
  const { host, port } = side.target;
  side.target = { host, port };
}

async function costOf(
  name: keyof typeof loads,
  { side, member, seconds }: { readonly side: Side; readonly member: Member; readonly seconds: number },
): Promise<number> {
  const before = member.cpuSeconds();
  const { calls } = await loads[name](side, seconds);
  return ((member.cpuSeconds() - before) * 1000) / calls;
}

function lineOf(name: string, { on, off }: Costs): Line {
  return {
    name,
    unit: "ms",
    ours: { value: median(on) },
    peer: { value: median(off) },
    ratio: median(on.map((ms, round) => ms / (off[round] ?? Number.NaN))),
    target: 1.05,
    lessIsBetter: true,
  };
}
