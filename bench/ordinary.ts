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
import { type Figure, type Measure, medianLines, type RunOptions } from "./figures.js";
import { buildGoProgram, goProgram } from "./go-program.js";
import { allRecords, pods, sendRecords } from "./large/driver.js";
import { Security } from "./secured.js";
import type { Line } from "./table.js";

export interface OrdinaryOptions extends RunOptions {
  /** How long the load runs before the warm period. */
  readonly warmMinutes: number;
}

type Values = "pods" | "random values";

/** A line that the load prints, with what the members have used in that time. */
interface Phase {
  readonly ms: number;
  readonly updateP50Ms: number;
  readonly updateP99Ms: number;
  readonly listMs: number;
  /** Of all members together. */
  readonly cpuSeconds: number;
  /** Of the member that has the most, at the end of the phase. */
  readonly anonymousMb: number;
}

const periodsPerMinute = 3;
const countedCalls = 1500;

const podCount = 6000;

/** Ratios to Go, and a limit in MB. */
type Targets = Partial<Record<"cpu" | "list" | "memory", number>>;
const warmTargets: Readonly<Record<Values, Targets>> = {
  pods: { cpu: 0.9, list: 1, memory: 220 },
  "random values": { cpu: 0.7, memory: 180 },
};

export async function measureOrdinary(
  options: OrdinaryOptions,
  isWanted: (name: string, group: string) => boolean,
  add: (lines: readonly Line[]) => void,
): Promise<void> {
  const measures: Readonly<Record<string, Measure>> = {
    "ordinary-pods": (server) => threeMembers(server, "pods", options.warmMinutes),
    "ordinary-random": (server) => threeMembers(server, "random values", options.warmMinutes),
    "ordinary-container-half": (server) => smallContainer(server, 0.5),
    "ordinary-container-whole": (server) => smallContainer(server, 1),
    "ordinary-messages": peerWrites,
  };
  for (const [key, measure] of Object.entries(measures)) {
    if (!isWanted(key, "ordinary")) continue;
    await buildGoProgram("ordinaryload");
    add(await medianLines(options, measure));
  }
  if (!isWanted("secured-pods", "ordinary")) return;
  await buildGoProgram("ordinaryload");
  await Security.use(options.directory, async (security) =>
    add(await medianLines(options, (server) => threeMembers(server, "pods", options.warmMinutes, security))),
  );
}

async function threeMembers(
  server: MemberOptions,
  values: Values,
  warmMinutes: number,
  security?: Security,
): Promise<readonly Figure[]> {
  const trio = await (security?.startTrio(server, "/registry/") ?? Trio.start(server));
  try {
    const phases = await runLoad(trio.members, values, Math.ceil(warmMinutes * periodsPerMinute) + 1, security);
    const name = `3 ${security === undefined ? "" : "secured "}members, ordinary load, ${values}`;
    const start = figuresOf(`${name}, first 20 s`, phases[1] as Phase, {});
    if (warmMinutes === 0) return start;
    return [...start, ...figuresOf(`${name}, after ${warmMinutes} min`, phases.at(-1) as Phase, warmTargets[values])];
  } finally {
    await trio.close();
  }
}

function figuresOf(name: string, phase: Phase, targets: Targets): readonly Figure[] {
  return [
    { name: `${name}: CPU`, unit: "s", target: targets.cpu, value: phase.cpuSeconds },
    { name: `${name}: update p50`, unit: "ms", value: phase.updateP50Ms },
    { name: `${name}: update p99`, unit: "ms", value: phase.updateP99Ms },
    { name: `${name}: a list`, unit: "ms", target: targets.list, value: phase.listMs },
    { name: `${name}: anonymous memory`, unit: "MB", limit: targets.memory, value: phase.anonymousMb },
  ];
}

async function smallContainer(server: MemberOptions, cores: number): Promise<readonly Figure[]> {
  const container = createContainer({ cores, memoryBytes: 512 << 20 });
  let member: Member | undefined;
  try {
    member = await Member.start({ ...server, command: container.wrap(server.command) });
    const [stored, first] = (await runLoad([member], "pods", 1)) as readonly [Phase, Phase];
    const name = `one member, pods, ${cores} cores and 512 MiB`;
    return [
      { name: `${name}: storing the values`, unit: "s", value: stored.ms / 1000 },
      ...figuresOf(`${name}, first 20 s`, first, {}),
    ];
  } finally {
    await member?.close();
    container.remove();
  }
}

/** Returns the phase that stores the values, and then the periods. */
async function runLoad(
  members: readonly Member[],
  values: Values,
  periods: number,
  security?: Security,
): Promise<readonly Phase[]> {
  const cpuSeconds = (): number => members.reduce((sum, member) => sum + member.cpuSeconds(), 0);
  const words = [`-periods=${periods}`, ...(security?.loadFlags ?? []), ...members.map(({ endpoint }) => endpoint)];
  const load = spawn(goProgram("ordinaryload"), words, { stdio: ["pipe", "pipe", "inherit"] });
  const closed = once(load, "close");
  await sendRecords(values === "pods" ? allRecords(pods, podCount, 2) : [], load.stdin);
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
