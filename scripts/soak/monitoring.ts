/**
 * `npm run soak -- monitoring`: a real Prometheus scrapes a secured cluster, loads the shipped alert rules, and runs each
 * query of the dashboard. Then members are killed, and the alerts must notice. Set PROMETHEUS if it is not on the path.
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { shippedFiles } from "../../harness/alerts/rules.js";
import { freePort } from "../../harness/ports.js";
import { SecuredCluster } from "../../harness/secured-cluster.js";
import type { SoakResult } from "../soak.js";

interface Panel {
  readonly title: string;
  readonly targets?: readonly { readonly expr: string }[];
}

interface Rule {
  readonly name: string;
  readonly query: string;
  readonly health: string;
  readonly state: string;
}

type Get = <Data>(path: string) => Promise<Data>;
type Check = (name: string, isGood: () => Promise<boolean>) => Promise<void>;

/** A healthy cluster without replicas or quota rules has no such series, so only the syntax of these is checked. */
const mayBeEmpty =
  /etcd_ts_replica_lag_seconds|etcd_ts_quota_violations_total|etcd_ts_client_limits_reached_total|^etcd_debugging_server_alarms/;

export async function run(): Promise<SoakResult> {
  const cluster = new SecuredCluster();
  const totals = { passed: 0, failed: 0 };
  const check: Check = async (name, isGood) => {
    const endMs = performance.now() + 60_000;
    let hasPassed = false;
    while (!hasPassed && performance.now() < endMs)
      hasPassed = (await isGood().catch(() => false)) || (await delay(500, false));
    console.log(`${hasPassed ? "ok" : "FAILED"} ${name}`);
    totals[hasPassed ? "passed" : "failed"]++;
  };
  try {
    await cluster.start(["ours", "ours", "ours"], { flags: { "backup-url": join(cluster.directory, "backups") } });
    const address = `127.0.0.1:${await freePort()}`;
    const flags = [`--config.file=${writeConfig(cluster)}`, `--web.listen-address=${address}`];
    const prometheus = spawn(
      process.env["PROMETHEUS"] ?? "prometheus",
      [...flags, `--storage.tsdb.path=${cluster.directory}/series`],
      { stdio: "ignore" },
    );
    await once(prometheus, "spawn");
    const exited = once(prometheus, "exit");
    const get: Get = async (path) =>
      ((await (await fetch(`http://${address}/api/v1/${path}`)).json()) as { data: never }).data;
    try {
      await checkAll(cluster, get, check);
    } finally {
      prometheus.kill();
      await exited;
    }
  } finally {
    await cluster.close();
  }
  return totals;
}

function writeConfig({ directory, members }: SecuredCluster): string {
  const user = join(directory, "certs/users/root");
  const job = {
    job_name: "payments",
    scheme: "https",
    tls_config: { ca_file: `${user}/ca.crt`, cert_file: `${user}/client.crt`, key_file: `${user}/client.key` },
    static_configs: [{ targets: members.map(({ port }, index) => `127.0.77.${index + 1}:${port}`) }],
  };
  const config = {
    global: { scrape_interval: "2s", evaluation_interval: "2s" },
    rule_files: [join(shippedFiles, "alerts*.yaml")],
    scrape_configs: [job],
  };
  const path = join(directory, "prometheus.json");
  writeFileSync(path, JSON.stringify(config));
  return path;
}

async function checkAll(cluster: SecuredCluster, get: Get, check: Check): Promise<void> {
  const count = async (query: string): Promise<number> =>
    (await get<{ result: unknown[] }>(`query?query=${encodeURIComponent(query)}`)).result.length;
  const hasData = async (query: string): Promise<boolean> => (await count(query)) > 0 || mayBeEmpty.test(query);
  const rules = async (): Promise<readonly Rule[]> =>
    (await get<{ groups: { rules: Rule[] }[] }>("rules")).groups.flatMap((group) => group.rules);
  const active = async (): Promise<readonly string[]> =>
    (await rules()).flatMap(({ name, state }) => (state === "inactive" ? [] : name));
  await check("all members are scraped", async () => (await count("up == 1")) === 3);
  await cluster.output("for n in 1 2 3; do etcdctl put a $n; etcdctl get a --rev=99; done; true");
  const { panels } = JSON.parse(readFileSync(join(shippedFiles, "dashboard.json"), "utf8")) as { panels: Panel[] };
  for (const { title, targets = [] } of panels) {
    for (const { expr } of targets) {
      const query = expr
        .replaceAll("$job", "payments")
        .replaceAll("$namespace", ".*")
        .replaceAll("$__rate_interval", "5m");
      await check(`panel ${title}`, () => hasData(query));
    }
  }
  for (const { name, query } of await rules()) {
    const selectors = query.match(/\betcd_\w+\{[^}]*\}/g) ?? [];
    await check(`rule ${name}`, async () => (await Promise.all(selectors.map(hasData))).every(Boolean));
  }
  await check("all rules are evaluated", async () => (await rules()).every(({ health }) => health === "ok"));
  // The disk of a busy machine may really be slow.
  await check("no alert in a healthy cluster", async () => (await active()).every((name) => name === "etcdSlowDisk"));
  await cluster.members[0]?.stop("SIGKILL");
  await check(
    "one member is down",
    async () => (await active()).filter((name) => name !== "etcdSlowDisk").join() === "etcdMembersMissing",
  );
  for (const member of cluster.members) await member.stop("SIGKILL");
  await check(
    "all members are down",
    async () => (await count('ALERTS{alertname="etcdNoQuorum",job="payments"}')) === 1,
  );
}
