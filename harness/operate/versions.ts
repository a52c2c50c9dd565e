/** Members of several versions in one cluster: of Go etcd 3.6 and 3.7. upgrade.ts has our previous release. */

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { repository } from "../repository.js";
import { etcdctl } from "./listening.js";
import { ourTool } from "./our-tool.js";
import { type Kind, Program } from "./program.js";
import type { Row } from "./row.js";

async function clusterVersion(program: Program): Promise<string> {
  const response = await fetch(`${program.clientUrl}/version`);
  return ((await response.json()) as { etcdcluster: string }).etcdcluster;
}

async function untilVersion(program: Program, version: string): Promise<void> {
  for (let tried = 0; tried < 300 && (await clusterVersion(program)) !== version; tried++) {
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

/** The leader notices every few seconds that all members run the older version; before that the cluster would stay with it. */
async function untilDowngraded(program: Program): Promise<void> {
  for (let tried = 0; tried < 300; tried++) {
    const response = await fetch(`${program.clientUrl}/v3/maintenance/status`, { method: "POST", body: "{}" });
    const { downgradeInfo } = (await response.json()) as { downgradeInfo?: { enabled?: boolean } };
    if (downgradeInfo?.enabled !== true) return;
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

/** Replaces each member by one of another build, while a key is written before each. */
async function replaceAll(members: readonly Program[], cluster: Record<string, string>, as: Kind): Promise<string> {
  for (const [i, member] of members.entries()) {
    const other = members[(i + 1) % members.length] as Program;
    if ((await etcdctl(`--endpoints=${other.clientUrl}`, "put", `${as}${i}`, "x")) !== "OK") return "no quorum";
    await member.stop();
    if (as !== "ours" && member.runs === "ours") {
      execFileSync(join(repository, "bin/etcdutl"), ["convert", "--data-dir", member.dataDirectory]);
    }
    if (!(await member.start(cluster, { as }).ready())) return `member ${i}: ${member.reason}`;
  }
  return "replaced";
}

/** From 3.7 down to 3.6 and up again, member by member, as etcd's own documentation has it. */
async function downAndUp(kind: Kind): Promise<string> {
  execFileSync("sh", [join(repository, "tests/interop/build.sh"), "3.6"]);
  const members = await Promise.all(["m1", "m2", "m3"].map((name) => Program.place(kind, name)));
  const [first] = members as [Program];
  const cluster = { "initial-cluster": members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",") };
  for (const member of members) member.start(cluster);
  for (const member of members) await member.ready();
  await untilVersion(first, "3.7.0");
  const endpoint = `--endpoints=${first.clientUrl}`;
  await etcdctl(endpoint, "--command-timeout=20s", "downgrade", "enable", "3.6");
  await untilVersion(first, "3.6.0");
  const seen = [`cluster ${await clusterVersion(first)}`];
  seen.push(`3.6: ${await replaceAll(members, cluster, "go3.6")}`);
  await untilDowngraded(first);
  seen.push(`3.7: ${await replaceAll(members, cluster, kind)}`);
  await untilVersion(first, "3.7.0");
  seen.push(`cluster ${await clusterVersion(first)}`);
  const keys = (await etcdctl(endpoint, "get", "--prefix", "", "--keys-only")).split("\n").filter(Boolean);
  seen.push(`${keys.length} keys`);
  for (const member of members) await member.remove();
  return seen.join(", ");
}

/** What a later build would write into `CURRENT` once this one could not read its data. */
async function newerData(): Promise<string> {
  const program = await Program.place("ours");
  await program.start().ready();
  const endpoint = `--endpoints=${program.clientUrl}`;
  await ourTool("etcdctl", endpoint, "put", "a", "1");
  await program.stop();
  const current = join(program.dataDirectory, "member/CURRENT");
  const [name] = readFileSync(current, "utf8").trim().split(" ");
  writeFileSync(current, `${name} 3\n`);
  const end = await program.start().ended();
  const isReported = program.reason.includes("was written by a newer build of etcd-ts");
  writeFileSync(current, `${name}\n`);
  await program.start().ready();
  const got = await ourTool("etcdctl", endpoint, "get", "a", "--print-value-only");
  await program.remove();
  return `${end}, ${isReported ? "says so" : program.reason}; the data are ${got === "1" ? "as they were" : "harmed"}`;
}

export const versionRows: readonly Row[] = [
  {
    name: "data of a newer build",
    observe: newerData,
    expected: "exit 1, says so; the data are as they were",
    isOurs: true,
    isSample: true,
  },
  {
    name: "downgrade to Go etcd 3.6 and upgrade",
    observe: downAndUp,
    expected: "cluster 3.6.0, 3.6: replaced, 3.7: replaced, cluster 3.7.0, 6 keys",
  },
];
