/**
 * etcd's own alert rules and dashboard, as they are, on our metrics: every metric they ask for is there, a cluster that
 * is well raises no alert that Go's does not raise under the same load, and each alert fires when its fault is made. The manual's
 * further rules are tried on a quiet cluster of both kinds.
 *
 *   node build/scripts/soak.js alerts [--only TEXT]
 *
 * Needs gcc, and the first time Go's module cache and Debian's packages.
 */

import { Recording } from "../../harness/alerts/recording.js";
import { alertNames, firing, metricNames, ownRules, prepare } from "../../harness/alerts/rules.js";
import { readOptions } from "../../harness/checks/options.js";
import { Cluster, type Kind } from "../../harness/cluster/cluster.js";
import type { SoakResult } from "../soak.js";

/** Scrapes, each of which stands for half a minute. */
const scrapesDefault = 44;
const valueBytes = 2 ** 20;

interface Scenario {
  readonly name: string;
  /** Alerts that must fire. */
  readonly alerts: readonly string[];
  readonly flags?: readonly string[];
  readonly scrapes?: number;
  readonly faultyDisks?: true;
  /** Called before each scrape; what it starts may go on or fail. */
  fault(cluster: Cluster, scrape: number): Promise<unknown> | undefined;
}

async function put(cluster: Cluster, count: number, value: string | Uint8Array = "x"): Promise<void> {
  const [member] = cluster.members;
  const puts = Array.from({ length: count }, (_, n) => member?.client.kv.put(`key-${n}`, value));
  await Promise.allSettled(puts);
}

const scenarios: readonly Scenario[] = [
  {
    name: "two of three members are gone",
    alerts: ["etcdHighNumberOfFailedProposals", "etcdInsufficientMembers", "etcdMembersDown", "etcdNoLeader"],
    // The failures are looked at for half an hour, and begin when the first puts have waited in vain.
    scrapes: 100,
    fault: async (cluster, scrape) => {
      if (scrape === 4) for (const { process } of cluster.members.slice(1)) void process.stop({ force: true });
      await put(cluster, 300);
    },
  },
  {
    name: "the leader changes all the time",
    alerts: ["etcdHighNumberOfLeaderChanges"],
    fault: async (cluster, scrape) => {
      const next = cluster.members[(scrape / 4) % cluster.members.length];
      if (next !== undefined) await cluster.moveLeader(next);
    },
  },
  {
    name: "calls fail",
    alerts: ["etcdHighNumberOfFailedGRPCRequests"],
    // Without the user root.
    fault: async (cluster) => cluster.members[0]?.client.auth.enable(),
  },
  {
    name: "the network between members is slow",
    alerts: ["etcdGRPCRequestsSlow", "etcdMemberCommunicationSlow"],
    fault: async (cluster) => {
      void put(cluster, 5);
      for (const { link } of cluster.members) link?.hold({ direction: "in" }, { direction: "out" });
      await new Promise((resolve) => setTimeout(resolve, 420));
      for (const { link } of cluster.members) link?.hold();
    },
  },
  {
    name: "disks are slow",
    alerts: ["etcdHighCommitDurations", "etcdHighFsyncDurations"],
    faultyDisks: true,
    flags: ["--heartbeat-interval=500", "--election-timeout=10000"],
    fault: async (cluster, scrape) => {
      for (const { disk } of cluster.members) if (disk !== undefined && scrape === 0) disk.fault = "slow 1200";
      await put(cluster, 1);
    },
  },
  {
    name: "the database reaches its quota",
    alerts: ["etcdDatabaseQuotaLowSpace", "etcdExcessiveDatabaseGrowth"],
    flags: [`--quota-backend-bytes=${32 * valueBytes}`],
    scrapes: 60,
    fault: async (cluster) => put(cluster, 3, new Uint8Array(valueBytes)),
  },
  {
    name: "most of the database is free pages",
    alerts: ["etcdDatabaseHighFragmentationRatio"],
    scrapes: 140,
    fault: async (cluster, scrape) => {
      const [member] = cluster.members;
      if (scrape > 0 || member === undefined) return undefined;
      for (let round = 0; round < 30; round++) await put(cluster, 10, new Uint8Array(valueBytes));
      const { header } = await member.client.kv.get("key-0", { countOnly: true });
      // What is in use must be a hundred megabytes still.
      return member.client.kv.compact(header.revision - 115, { physical: true });
    },
  },
];

async function record(kind: Kind, scenario: Omit<Scenario, "alerts" | "name">): Promise<Recording> {
  const { flags = [], scrapes = scrapesDefault, faultyDisks = false, fault } = scenario;
  const cluster = await Cluster.start({
    kinds: [kind, kind, kind],
    proxied: true,
    faultyDisks,
    flags: ["--metrics=extensive", ...flags],
  });
  try {
    const recording = new Recording(metricNames());
    await recording.run(cluster.members, scrapes, (scrape) => {
      // What a fault does to the calls that make it is part of the fault.
      fault(cluster, scrape)?.catch(() => undefined);
    });
    return recording;
  } finally {
    await cluster.close();
  }
}

/** Both kinds under the same load: what the rules and the dashboard ask for, and what fires. */
async function compareCalm(): Promise<boolean> {
  // At the same time, so that the machine is as busy for the one as for the other.
  const [go, ours] = await Promise.all([watchCalm("go"), watchCalm("ours")]);
  // Go has some series only once there is a failure to be counted.
  const isComplete = ours.missing.every((name) => go.missing.includes(name));
  return isComplete && ours.fired.every((alert) => go.fired.includes(alert));
}

async function watchCalm(
  kind: Kind,
): Promise<{ readonly missing: readonly string[]; readonly fired: readonly string[] }> {
  // Go tells of round trips every half a minute.
  const { series } = await record(kind, { scrapes: 80, fault: (cluster) => put(cluster, 50) });
  const found = new Set([...series.keys()].map((name) => name.replace(/\{.*/, "")));
  const missing = [...metricNames()].filter((name) => !found.has(name));
  const fired = firing(series);
  console.log(`${kind}, well: ${found.size} metrics, missing [${missing}], firing [${fired}]`);
  return { missing, fired };
}

/** Sign-ins and health checks are log entries that change nothing in a Go member's database. */
export async function tryOwnRules(): Promise<boolean> {
  const cluster = await Cluster.start({
    kinds: ["ours", "go", "ours"],
    flags: [`--quota-backend-bytes=${128 * valueBytes}`],
  });
  try {
    const rules = ownRules();
    const recording = new Recording(new Set(rules.match(/\betcd_[a-z_]+/g)));
    const checkHealth = (): void => void fetch(`http://${cluster.endpoints[1]}/health`).catch(() => undefined);
    await recording.run(cluster.members, 24, checkHealth);
    const quiet = firing(recording.series, rules);
    // One at a time, because a burst would raise the alarm.
    for (let n = 0; n < 104; n++) await cluster.members[0]?.client.kv.put(`key-${n}`, new Uint8Array(valueBytes));
    await recording.run(cluster.members, 24, checkHealth);
    const full = firing(recording.series, rules);
    console.log(`the manual's rules: firing [${quiet}] when quiet, and [${full}] near the quota`);
    return quiet.length === 0 && full.join() === "etcdNearQuota";
  } finally {
    await cluster.close();
  }
}

export async function run(args: string[]): Promise<SoakResult> {
  const { only } = readOptions(args, { only: "" });
  prepare();
  const isChosen = (name: string): boolean => name.includes(only);
  const result = { passed: 0, failed: 0 };
  const count = (isGood: boolean): void => void (isGood ? result.passed++ : result.failed++);
  if (isChosen("both are well")) count(await compareCalm());
  if (isChosen("the manual's rules")) count(await tryOwnRules());
  const tried = new Set<string>();
  for (const scenario of scenarios.filter(({ name }) => isChosen(name))) {
    const { series } = await record("ours", scenario);
    const fired = firing(series);
    const silent = scenario.alerts.filter((alert) => !fired.includes(alert));
    console.log(`${scenario.name}: firing [${fired}]${silent.length === 0 ? "" : `, SILENT [${silent}]`}`);
    count(silent.length === 0);
    for (const alert of scenario.alerts) tried.add(alert);
  }
  const untried = alertNames().filter((alert) => !tried.has(alert));
  if (only === "") {
    console.log(`alerts without a fault: [${untried}]`);
    count(untried.length === 0);
  }
  return result;
}
