/** One run: a new cluster, its clients, and one fault. */

import { execFile } from "node:child_process";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { EtcdClient } from "@etcd-ts/client";
import type { Member } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";
import { Calls, MemberClient, type Observed } from "./clients.js";
import type { Fault } from "./faults.js";
import { Site, type SiteOptions, urlOfClients } from "./site.js";

export interface RunOptions extends Omit<SiteOptions, "delaysSyncs"> {
  readonly fault: Fault;
  /** The index of the faulty member; undefined if all are slow alike. */
  readonly faulty: number | undefined;
  readonly seconds: number;
  /** Whether only the third member has clients, so that the other follower has no calls to measure. */
  readonly hasOneClient: boolean;
  /** Whether doctor and an SDK client with all endpoints take part. */
  readonly checksTools: boolean;
  readonly keepsFiles: boolean;
}

/** The figures are the worst among the clients of the healthy members. */
export interface Result extends Observed {
  readonly lostLeases: number;
  readonly addedTerms: number;
  readonly leaderChanges: number;
  readonly failedSdkCalls?: number;
  readonly doctor?: "names it" | "misses it" | "no finding" | "fails";
}

/** Doctor starts so long before the end. The fault lasts until it has finished. */
const doctorLeadMs = 5000;
const doctorTimeoutMs = 30_000;

export async function runFault(options: RunOptions): Promise<Result> {
  const site = new Site({ ...options, delaysSyncs: options.fault.delaysSyncs === true });
  try {
    await site.start();
    return await observe(site, options);
  } finally {
    await site.close(options);
  }
}

async function observe(site: Site, options: RunOptions): Promise<Result> {
  const { fault, faulty, seconds, checksTools, hasOneClient } = options;
  const healthy = site.members.filter((_, index) => index !== faulty);
  const used = hasOneClient ? [site.member(2)] : site.members;
  const clients = used.map((member) => new MemberClient(site.connect("user", [member]), member.name));
  const sdk = site.connect("user", used);
  // This load is the same for all servers, although only ours promises something about it.
  const sdkCalls = new Calls(sdk, "sdk");
  const leaders = new Leaders(healthy.map((member) => site.connect("root", [member])));
  await Promise.all(clients.map((client) => client.start()));

  const faultyMember = site.member(faulty ?? 0);
  fault.begin(site, faultyMember, site.member(2));
  const fromMs = performance.now();
  console.error(`${new Date().toISOString()} ${fault.name}`);
  const examining = checksTools
    ? delay(Math.max(0, seconds * 1000 - doctorLeadMs)).then(() => askDoctor(site, faultyMember, options))
    : undefined;
  await delay(seconds * 1000);

  const period = { fromMs, toMs: performance.now() };
  const observed = clients
    .filter((_, index) => healthy.some((member) => member === used[index]))
    .map((client) => client.observed(period));
  const worst = (figure: (each: Observed) => number): number => Math.max(...observed.map(figure));
  const lostKeys = [...new Set(clients.flatMap(({ lostKeys }) => [...lostKeys]))];
  const result: Result = {
    pausesMs: {
      put: worst(({ pausesMs }) => pausesMs.put),
      get: worst(({ pausesMs }) => pausesMs.get),
      watch: worst(({ pausesMs }) => pausesMs.watch),
    },
    finalLatencyMs: worst(({ finalLatencyMs }) => finalLatencyMs),
    lastSlowPutMs: worst(({ lastSlowPutMs }) => lastSlowPutMs),
    hasExpired: observed.some(({ hasExpired }) => hasExpired),
    lostLeases: lostKeys.filter((key) => healthy.some(({ name }) => key.includes(name))).length,
    ...leaders.stop(),
  };
  const sdkEnded = sdkCalls.stop();
  const tools = examining && (await Promise.all([examining, sdkEnded]));
  for (const client of [...clients, sdk]) client.close();
  if (tools === undefined) return result;
  for (const failure of new Set(sdkCalls.failures)) console.error(`  SDK: ${failure}`);
  return { ...result, doctor: tools[0], failedSdkCalls: sdkCalls.failures.length };
}

/** Asks the members for their leader twice a second. A leader that lasts less long may be missed. */
class Leaders {
  readonly #clients: readonly EtcdClient[];
  readonly #byTerm = new Map<number, bigint>();
  readonly #timer = setInterval(() => this.#ask(), 500);

  constructor(clients: readonly EtcdClient[]) {
    this.#clients = clients;
  }

  stop(): Pick<Result, "addedTerms" | "leaderChanges"> {
    clearInterval(this.#timer);
    for (const client of this.#clients) client.close();
    const terms = [...this.#byTerm.keys()].sort((a, b) => a - b);
    const leaders = terms.map((term) => this.#byTerm.get(term)).filter((id) => id !== 0n);
    return {
      addedTerms: Math.max(...terms) - Math.min(...terms),
      leaderChanges: leaders.filter((id, index) => index > 0 && id !== leaders[index - 1]).length,
    };
  }

  #ask(): void {
    for (const client of this.#clients) {
      client.maintenance.status().then(
        // A member may report a new leader before its term, so the first leader of a term counts.
        ({ raftTerm, leader }) => this.#byTerm.set(raftTerm, this.#byTerm.get(raftTerm) || leader),
        // Another member or a later request tells the same.
        () => {},
      );
    }
  }
}

interface Diagnosis {
  readonly checks: readonly { readonly check: string; readonly severity: string; readonly message: string }[];
}

async function askDoctor(site: Site, faulty: Member, { security }: RunOptions): Promise<NonNullable<Result["doctor"]>> {
  const { caFile, certFile, keyFile } = security.tlsOf("root");
  const words = [
    ...[join(repository, "bin/etcdctl"), "doctor", "--write-out=json"],
    ...[`--endpoints=${site.members.map(urlOfClients).join()}`],
    ...[`--cacert=${caFile}`, `--cert=${certFile}`, `--key=${keyFile}`],
  ];
  const startedAtMs = performance.now();
  const output = await new Promise<string>((resolve) =>
    execFile(process.execPath, words, { timeout: doctorTimeoutMs }, (_, out, error) => resolve(out || error)),
  );
  console.error(`  doctor took ${((performance.now() - startedAtMs) / 1000).toFixed(1)} s`);
  if (!output.startsWith("{")) {
    console.error(`  doctor: ${output}`);
    return "fails";
  }
  const { checks } = JSON.parse(output) as Diagnosis;
  const findings = checks.filter(({ severity }) => severity === "warning" || severity === "critical");
  for (const { check, severity, message } of checks)
    if (severity !== "ok" && check !== "backup") console.error(`  doctor: [${severity}] ${check}: ${message}`);
  if (findings.length === 0) return "no finding";
  return findings.some(({ message }) => message.includes(faulty.name) || message.includes(faulty.endpoint))
    ? "names it"
    : "misses it";
}
