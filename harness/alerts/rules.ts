/** etcd's own alert rules and dashboard, and Prometheus' tool that tries them; see tests/interop/build.sh prometheus. */

import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { foreignPrograms, repository } from "../repository.js";
import type { Series } from "./recording.js";

const directory = join(foreignPrograms, "prometheus");
const rulesFile = join(directory, "rules.json");
/** Set PROMTOOL to the path of another version to test with that. */
const promtool = process.env["PROMTOOL"] ?? join(directory, "promtool");

export interface Rule {
  readonly alert: string;
  readonly expr: string;
}

/** Builds what is missing. */
export function prepare(): void {
  if (existsSync(join(directory, "dashboards.json"))) return;
  execFileSync("sh", [join(repository, "tests/interop/build.sh"), "prometheus"], { stdio: "inherit" });
}

export function alertNames(): readonly string[] {
  const { groups } = JSON.parse(readFileSync(rulesFile, "utf8")) as { groups: { rules: Rule[] }[] };
  return [...new Set(groups.flatMap(({ rules }) => rules.map(({ alert }) => alert)))].sort();
}

/** All metrics that the rules and the dashboard ask for. */
export function metricNames(): ReadonlySet<string> {
  const text = readFileSync(rulesFile, "utf8") + readFileSync(join(directory, "dashboards.json"), "utf8");
  return new Set(text.match(/\b(etcd|grpc_server|process)_[a-z_]+(?=[{[ ]|\\n|")/g));
}

/** The files that the manual and the chart use. */
export const shippedFiles: string = join(repository, "deploy/helm/files");

/** Our own rules, as YAML. */
export function ownRules(): string {
  return readFileSync(join(shippedFiles, "alerts.yaml"), "utf8");
}

/** The alerts that fire at some time. `rules` is the text of a rule file, and etcd's by default. */
export function firing(series: Series, rules: string = readFileSync(rulesFile, "utf8")): readonly string[] {
  const scrapes = Math.max(...[...series.values()].map((values) => values.length));
  const work = mkdtempSync(join(tmpdir(), "etcd-alerts-"));
  const firingEver = 'count by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1d]))';
  const test = {
    rule_files: [join(work, "rules.yaml")],
    evaluation_interval: "30s",
    tests: [
      {
        interval: "30s",
        input_series: [...series].map(([name, values]) => ({ series: name, values: values.join(" ") })),
        // It is never right, so that the tool prints what it found.
        promql_expr_test: [
          { expr: firingEver, eval_time: `${scrapes / 2}m`, exp_samples: [{ labels: "none", value: 1 }] },
        ],
      },
    ],
  };
  try {
    const file = join(work, "test.json");
    writeFileSync(join(work, "rules.yaml"), rules);
    writeFileSync(file, JSON.stringify(test));
    const { stdout, stderr, signal, status } = spawnSync(promtool, ["test", "rules", file], {
      encoding: "utf8",
      maxBuffer: 2 ** 28,
    });
    const output = stdout + stderr;
    if (!output.includes("got:")) {
      throw new Error(`promtool did not try the rules (${signal ?? status}): ${output.slice(0, 2000)}`);
    }
    const found = output.slice(output.indexOf("got:")).matchAll(/alertname="(\w+)"/g);
    return [...new Set([...found].map(([, name = ""]) => name))].sort();
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}
