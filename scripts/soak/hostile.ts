/**
 * What hostile and merely heavy clients do to our member and to Go etcd, one after the other: whether honest clients are
 * served meanwhile, how long they wait, and what it costs the member.
 *
 *   node build/scripts/soak.js hostile [--seconds 5] [--only settings,hash] [--ours-only]
 *
 * An attack counts as held when the member lives and no honest call failed or took longer than 5 s, unless Go's took half as
 * long or longer. A machine that is busy with other things makes both slower; CPU time tells more then.
 */

import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { loadavg } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Worker } from "node:worker_threads";
import { EtcdClient, type EtcdClientOptions } from "@etcd-ts/client";
import { Authority } from "../../harness/certificates/authority.js";
import { commands, type Kind } from "../../harness/cluster/cluster.js";
import { type Attack, sleep } from "../../harness/hostile/attack.js";
import type { AttackOrder } from "../../harness/hostile/attack.worker.js";
import { attacks } from "../../harness/hostile/attacks.js";
import { HonestClients, type ResponseCounts } from "../../harness/hostile/honest-clients.js";
import { Side } from "../../harness/measurement/side.js";
import { Member } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";

const heldMsMax = 5000;
/** Honest clients go on for so long behind the attack, whose traces may outlive it. */
const afterMs = 1000;
const sampleMs = 100;
/** Honest clients are alone for so long before. */
const calmMs = 1500;
const password = "secret";

interface Outcome extends ResponseCounts {
  /** What ended the member, or kept it from starting again. */
  readonly end: string | undefined;
  readonly cpuSeconds: number;
  readonly rssMb: number;
  /** Answers a second during the attack, and before it. */
  readonly perSecond: { readonly under: number; readonly before: number };
}

export async function run(args: string[]): Promise<{ passed: number; failed: number }> {
  const { values } = parseArgs({
    args,
    options: {
      seconds: { type: "string", default: "5" },
      only: { type: "string", default: Object.keys(attacks).join() },
      "ours-only": { type: "boolean", default: false },
    },
  });
  const seconds = Number(values.seconds);
  const directory = join(repository, "build", "soak-data");
  mkdirSync(directory, { recursive: true });
  const totals = { passed: 0, failed: 0 };
  console.log(`${seconds} s each, load average of the machine ${loadavg()[0]?.toFixed(0)}`);
  for (const name of values.only.split(",")) {
    const attack = attacks[name];
    if (attack === undefined) throw new Error(`no attack is named ${name}`);
    const ours = await suffer("ours", name, { seconds, directory });
    const go = values["ours-only"] ? undefined : await suffer("go", name, { seconds, directory });
    const isHeld = holds(ours, go);
    totals[isHeld ? "passed" : "failed"]++;
    console.log(`${isHeld ? "✓" : "✗"} ${name}: ${attack.what}\n    ours ${textOf(ours)}`);
    if (go !== undefined) console.log(`    Go   ${textOf(go)}`);
  }
  return totals;
}

function holds({ end, failures, slowestMs }: Outcome, go: Outcome | undefined): boolean {
  const isNoSlower = go !== undefined && (go.failures.length > 0 || slowestMs <= 2 * go.slowestMs);
  return end === undefined && failures.length === 0 && (slowestMs <= heldMsMax || isNoSlower);
}

function textOf({ end, perSecond, slowestMs, silentMs, cpuSeconds, rssMb, failures }: Outcome): string {
  const responses = `${perSecond.under.toFixed(0)} responses/s (${perSecond.before.toFixed(0)} before)`;
  const waits = `slowest ${slowestMs.toFixed(0)} ms, silent for ${silentMs.toFixed(0)} ms`;
  const figures = `${responses}, ${waits}, CPU ${cpuSeconds.toFixed(1)} s, ${rssMb.toFixed(0)} MB`;
  const faults = [...failures.map((text) => `failed: ${text}`), ...(end === undefined ? [] : [`ENDED: ${end}`])];
  return [figures, ...faults].join("; ");
}

async function suffer(
  kind: Kind,
  name: string,
  { seconds, directory }: { readonly seconds: number; readonly directory: string },
): Promise<Outcome> {
  const attack = attacks[name] as Attack;
  const files = mkdtempSync(join(directory, "hostile-"));
  const tls = attack.overTls && new Authority(files, "authority").sign("member");
  const member = await Member.start({
    name: kind,
    command: commands[kind],
    directory: files,
    flags: ["--quota-backend-bytes", String(8 * 2 ** 30)],
    ...(tls && { tls }),
  });
  try {
    const options: EtcdClientOptions = {
      endpoints: [`${attack.overTls ? "https" : "http"}://${member.endpoint}`],
      ...(attack.overTls && { tls: { insecureSkipVerify: true } }),
      ...(attack.withUsers && { credentials: { username: "root", password } }),
    };
    if (attack.keys !== undefined) await new Side(member).fill(attack.keys);
    if (attack.withUsers) await enableUsers(member);
    return await measure(member, options, { name, seconds, victim: member }, attack);
  } finally {
    await member.stop({ force: true });
    rmSync(files, { recursive: true, force: true });
  }
}

async function measure(
  member: Member,
  options: EtcdClientOptions,
  order: AttackOrder,
  { restarts }: Attack,
): Promise<Outcome> {
  const alone = new HonestClients(options);
  await sleep(calmMs);
  const before = (await alone.stop()).count / (calmMs / 1000);
  const startedMs = performance.now();
  const honest = new HonestClients(options);
  const startedSeconds = member.cpuSeconds();
  const seen = { cpuSeconds: 0, rssMb: 0 };
  const sampling = setInterval(() => {
    if (!member.isRunning) return;
    seen.cpuSeconds = member.cpuSeconds() - startedSeconds;
    seen.rssMb = Math.max(seen.rssMb, member.rssBytes() / 2 ** 20);
  }, sampleMs);
  await carryOut(order);
  await sleep(afterMs);
  const responses = await honest.stop();
  clearInterval(sampling);
  const perSecond = { under: responses.count / ((performance.now() - startedMs) / 1000), before };
  let end = member.isRunning ? undefined : lastLine(member);
  if (restarts) {
    await member.stop({ force: true });
    end ??= await member.boot().then(
      () => undefined,
      () => `does not start again: ${lastLine(member)}`,
    );
  }
  return { ...responses, ...seen, perSecond, end };
}

function carryOut({ name, seconds, victim: { host, port, peerPort } }: AttackOrder): Promise<void> {
  const workerData: AttackOrder = { name, seconds, victim: { host, port, peerPort } };
  const worker = new Worker(new URL("../../harness/hostile/attack.worker.js", import.meta.url), { workerData });
  return new Promise((resolve, reject) => {
    worker.on("error", reject);
    worker.on("exit", () => resolve());
  });
}

function lastLine(member: Member): string {
  return member.logTail().trimEnd().split("\n").at(-1)?.slice(0, 300) ?? "";
}

async function enableUsers({ endpoint }: Member): Promise<void> {
  const client = new EtcdClient({ endpoints: [endpoint] });
  await client.auth.userAdd("root", password);
  await client.auth.userGrantRole("root", "root");
  await client.auth.enable();
  client.close();
}
