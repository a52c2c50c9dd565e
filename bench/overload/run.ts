/** One surge on a new cluster of three secured members, through Go's gRPC (tests/interop/go/overloadload). */

import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { EtcdClient } from "@etcd-ts/client";
import type { Trio } from "../../harness/measurement/trio.js";
import type { Member, MemberOptions } from "../../harness/member.js";
import { limitCpu } from "../container.js";
import { GoLoad } from "../go-program.js";
import type { Security } from "../secured.js";
import { slowSyncs } from "../slow-syncs.js";
import type { Kind, Surge } from "./loads.js";

export interface SurgeOptions {
  readonly security: Security;
  readonly podsFile: string;
  readonly seconds: number;
  /** The CPU time of each member. It must be so little that the load generator can offer several times the capacity. */
  readonly cores: number;
}

/** See `surgeReport` in the load generator. */
export interface SurgeReport {
  readonly goodput: Readonly<Record<string, number>>;
  readonly timeline: readonly number[];
  readonly light: Readonly<Record<"calls" | "failedUpdates" | "failedGets" | "failedProbes", number>> & {
    readonly lostLease: boolean;
    readonly ms: Readonly<Record<string, readonly number[]>>;
  };
  readonly refused: number;
  readonly wasted: number;
  readonly recoverySeconds: number;
  readonly elections: number;
  readonly loadCores: number;
  readonly loadLateMs: number;
}

export interface SurgeResult extends SurgeReport {
  /** Calls a second that patient callers got before the surge, and after it. V8 optimises further meanwhile. */
  readonly capacity: Readonly<Record<string, number>>;
  readonly capacityAfter: Readonly<Record<string, number>>;
  /** The members' warnings about leadership. */
  readonly warnings: readonly string[];
}

const warmUpSeconds = 8;
const capacitySeconds = 3;

export async function runSurge(server: MemberOptions, surge: Surge, options: SurgeOptions): Promise<SurgeResult> {
  const { security, podsFile, seconds } = options;
  const flags = ["--quota-backend-bytes", String(8 * 2 ** 30)];
  const { slowDisk, deadlineMs = 2000 } = surge;
  const control = `${podsFile}-syncs`;
  const wrapper = slowDisk === undefined ? [] : [slowSyncs, control];
  const trio = await security.startTrio({ ...server, command: [...wrapper, ...server.command], flags }, "/registry/");
  const removals: (() => void)[] = [];
  let load: GoLoad | undefined;
  try {
    const members = surge.through === undefined ? trio.members : [await memberOf(trio, security, surge.through)];
    const words = [`-pods=${podsFile}`, `-deadline=${deadlineMs}ms`, ...security.loadFlags, ...members.map(urlOf)];
    const running = new GoLoad("overloadload", words);
    load = running;
    await load.next();
    await capacityOf(load, surge.kinds, warmUpSeconds / Math.sqrt(surge.kinds.length));
    if (slowDisk !== undefined) writeFileSync(control, `/ 0 ${slowDisk.syncMsMax}`);
    else for (const { pid } of trio.members) removals.push(limitCpu(pid as number, options.cores));
    const measure = async (): Promise<Record<string, number>> =>
      slowDisk === undefined
        ? capacityOf(running, surge.kinds, capacitySeconds)
        : Object.fromEntries(surge.kinds.map((kind) => [kind, slowDisk.perSecond]));
    const capacity = await measure();
    const rates = surge.kinds.map((kind) => [kind, ((capacity[kind] ?? 0) * surge.factor) / surge.kinds.length]);
    const { attempts } = surge;
    const command = { seconds, rates: Object.fromEntries(rates), attempts, closed: attempts === undefined };
    const report = await load.next<SurgeReport>(JSON.stringify(command));
    return { ...report, capacity, capacityAfter: await measure(), warnings: trio.members.flatMap(leadershipWarnings) };
  } finally {
    await load?.close();
    await trio.close();
    rmSync(control, { force: true });
    for (const remove of removals) remove();
  }
}

async function capacityOf(load: GoLoad, kinds: readonly Kind[], seconds: number): Promise<Record<string, number>> {
  const rates: Record<string, number> = {};
  for (const kind of kinds) rates[kind] = await load.next<number>(JSON.stringify({ capacity: kind, seconds }));
  return rates;
}

function urlOf({ host, port }: Member): string {
  return `https://${host}:${port}`;
}

async function memberOf(trio: Trio, security: Security, role: "follower" | "leader"): Promise<Member> {
  for (const member of trio.members) {
    const client = new EtcdClient({ endpoints: [urlOf(member)], tls: security.tlsOf("root") });
    const { header, leader } = await client.maintenance.status().finally(() => client.close());
    if ((header?.memberId === leader) === (role === "leader")) return member;
  }
  throw new Error(`no member is a ${role}`);
}

function leadershipWarnings({ logFile }: Member): readonly string[] {
  return readFileSync(logFile, "utf8")
    .split("\n")
    .filter((line) => /leadership|taking over|stalled/.test(line));
}
