/**
 * The rows `--only ordinary`: the load of a small Kubernetes through Go's client (tests/interop/go/ordinaryload), on three
 * members and on one member in a small container, and the writes between three members for a single call.
 */

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { connect, type Etcd } from "@etcd-ts/client";
import { Trio } from "../harness/measurement/trio.js";
import { Member, type MemberOptions } from "../harness/member.js";
import { createContainer } from "./container.js";
import { buildGoProgram, goProgram } from "./go-program.js";
import { type Commands, columnsOf, inTurns, mapServers, printFigure } from "./servers.js";
import { type Line, median } from "./table.js";

export interface OrdinaryOptions {
  readonly servers: Commands;
  readonly runs: number;
  readonly directory: string;
}

type Row = Pick<Line, "name" | "unit" | "target" | "limit">;
type Figure = Row & { readonly value: number };

/** A line that the load prints, with what the members have used in that time. */
interface Phase {
  readonly ms: number;
  readonly updateP99Ms: number;
  readonly listMs: number;
  /** Of all members together. */
  readonly cpuSeconds: number;
  /** Of the member that has the most, at the end of the phase. */
  readonly anonymousMb: number;
}

const periodsPerMinute = 3;
const countedCalls = 1500;

const measures: Readonly<Record<string, (server: MemberOptions) => Promise<readonly Figure[]>>> = {
  "ordinary-start": (server) => threeMembers(server, 1),
  "ordinary-steady": (server) => threeMembers(server, 5 * periodsPerMinute + 1),
  "ordinary-container": smallContainer,
  "ordinary-messages": peerWrites,
};

export async function measureOrdinary(
  { servers, runs, directory }: OrdinaryOptions,
  isWanted: (name: string, group: string) => boolean,
  add: (lines: readonly Line[]) => void,
): Promise<void> {
  for (const [key, measure] of Object.entries(measures)) {
    if (!isWanted(key, "ordinary")) continue;
    await buildGoProgram("ordinaryload");
    const results = await inTurns(servers, runs, async (command, name) => {
      const figures = await measure({ name, command, directory });
      for (const figure of figures) printFigure(name, figure);
      return figures;
    });
    const lines = (results.ours[0] ?? []).map(({ value: _, ...row }, i): Line => {
      const medians = mapServers(results, (each) => ({ value: median(each.map((run) => run[i]?.value ?? 0)) }));
      return { ...row, ...columnsOf(medians), lessIsBetter: true };
    });
    add(lines);
  }
}

/** One period gives the figures of a start, and more give those of the last. */
async function threeMembers(server: MemberOptions, periods: number): Promise<readonly Figure[]> {
  const trio = await Trio.start(server);
  try {
    const phases = await runLoad(trio.members, periods);
    const { cpuSeconds, updateP99Ms, listMs, anonymousMb } = phases[periods] as Phase;
    const isStart = periods === 1;
    const name = `3 members, ordinary load, ${isStart ? "first 20 s" : "20 s after five minutes"}`;
    const figures: readonly Figure[] = [
      { name: `${name}: CPU`, unit: "s", target: isStart ? 1.3 : 0.7, value: cpuSeconds },
      { name: `${name}: update p99`, unit: "ms", ...(isStart ? { target: 3 } : {}), value: updateP99Ms },
      { name: `${name}: a list`, unit: "ms", value: listMs },
      { name: `${name}: anonymous memory`, unit: "MB", ...(isStart ? {} : { limit: 180 }), value: anonymousMb },
    ];
    if (isStart) return figures;
    const minuteMb = (minute: number): number =>
      median(
        phases
          .slice(1 + (minute - 1) * periodsPerMinute, 1 + minute * periodsPerMinute)
          .map((each) => each.anonymousMb),
      );
    return [
      ...figures,
      { name: "3 members, ordinary load: anonymous memory in the third minute", unit: "MB", value: minuteMb(3) },
      { name: "3 members, ordinary load: anonymous memory in the fifth minute", unit: "MB", value: minuteMb(5) },
    ];
  } finally {
    await trio.close();
  }
}

async function smallContainer(server: MemberOptions): Promise<readonly Figure[]> {
  const container = createContainer({ cores: 0.5, memoryBytes: 512 << 20 });
  let member: Member | undefined;
  try {
    member = await Member.start({ ...server, command: container.wrap(server.command) });
    const [stored, first] = (await runLoad([member], 1)) as readonly [Phase, Phase];
    const name = "one member, half a core and 512 MiB";
    return [
      { name: `${name}: storing the values`, unit: "s", target: 2, value: stored.ms / 1000 },
      { name: `${name}, first 20 s: update p99`, unit: "ms", target: 2, value: first.updateP99Ms },
      { name: `${name}, first 20 s: a list`, unit: "ms", target: 2, value: first.listMs },
    ];
  } finally {
    await member?.close();
    container.remove();
  }
}

/** Returns the phase that stores the values, and then the periods. */
async function runLoad(members: readonly Member[], periods: number): Promise<readonly Phase[]> {
  const cpuSeconds = (): number => members.reduce((sum, member) => sum + member.cpuSeconds(), 0);
  const words = [`-periods=${periods}`, ...members.map(({ endpoint }) => endpoint)];
  const load = spawn(goProgram("ordinaryload"), words, { stdio: ["ignore", "pipe", "inherit"] });
  const closed = once(load, "close");
  const phases: Phase[] = [];
  let before = cpuSeconds();
  for await (const line of createInterface(load.stdout)) {
    const now = cpuSeconds();
    const anonymousMb = Math.max(...members.map((member) => member.anonymousBytes())) / 1e6;
    phases.push({ ...JSON.parse(line), cpuSeconds: now - before, anonymousMb });
    before = now;
  }
  const [code] = await closed;
  if (code !== 0) throw new Error(`ordinaryload exited with ${code}`);
  return phases;
}

/** Sequential calls through each member in turn, while each has a watcher. Heartbeats are included. */
async function peerWrites(server: MemberOptions): Promise<readonly Figure[]> {
  const trio = await Trio.start(server);
  const clients = trio.members.map(({ endpoint }) => connect(endpoint).client);
  try {
    for (const client of clients) await client.watch("other").created;
    const writesPerCall = async (call: (client: Etcd["client"]) => Promise<unknown>): Promise<number> => {
      const before = sentSegments(trio.members);
      for (let calls = 0; calls < countedCalls; calls += clients.length)
        for (const client of clients) await call(client);
      return (sentSegments(trio.members) - before) / countedCalls;
    };
    const name = "3 members: writes to peers' sockets for";
    return [
      {
        name: `${name} a put`,
        unit: "",
        limit: 7,
        value: await writesPerCall((client) => client.kv.put("key", "value")),
      },
      {
        name: `${name} a linearizable get`,
        unit: "",
        limit: 3,
        value: await writesPerCall((client) => client.kv.get("key")),
      },
    ];
  } finally {
    await Promise.all(clients.map((client) => client.close()));
    await trio.close();
  }
}

/** The kernel's count of TCP segments with data on the members' peer connections. A small write is one segment. */
function sentSegments(members: readonly Member[]): number {
  const filter = members.map(({ peerPort }) => `sport = :${peerPort} or dport = :${peerPort}`).join(" or ");
  const sockets = execFileSync("ss", ["--tcp", "--info", "--numeric", filter], { encoding: "utf8" });
  return [...sockets.matchAll(/data_segs_out:(\d+)/g)].reduce((sum, [, count]) => sum + Number(count), 0);
}
