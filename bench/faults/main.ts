/**
 * What clients see while one of three members half works, or while all are slow alike: `npm run bench:faults`.
 * docs/internals/takeover.md describes the method. Needs Linux, `unshare`, `ip`, `tc`, `ss`, `nft`, gcc and OpenSSL.
 *
 *   --only IDS       these faults of faults.ts, separated by commas (all)
 *   --slow-alike     the conditions that slow all members, instead of the faults of one
 *   --servers LIST   the clusters, separated by commas (ours,peer; with --slow-alike ours,previous). Each is `ours`, `peer` or
 *                    `previous`, or three of those with + between them, the leader first: peer+ours+ours
 *   --role ROLE      of the faulty member: `leader`, or `follower` for the second one. A cut link leads to the third
 *   --clients WHO    `all` members have a client, or only `one` follower, the third member
 *   --seconds N      how long a fault lasts (20)
 *   --ours CMD, --peer CMD, --previous CMD, --directory DIR   as for ../main.ts
 *   --keep           keeps the members' logs and data
 *   --check          exits with 1 if a promise is missed
 */

import { mkdirSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { splitCommand } from "../../harness/member.js";
import { isInNamespaces, runInNamespaces } from "../../harness/network/namespaces.js";
import { repository } from "../../harness/repository.js";
import { Security } from "../secured.js";
import { faults, slowAlike } from "./faults.js";
import { missedPromises, type Row, renderRow, renderTable } from "./report.js";
import { runFault } from "./run.js";
import { prepareHosts } from "./site.js";

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    "slow-alike": { type: "boolean", default: false },
    servers: { type: "string" },
    role: { type: "string", default: "leader" },
    clients: { type: "string", default: "all" },
    seconds: { type: "string", default: "20" },
    ours: { type: "string", default: `${process.execPath} ${join(repository, "bin/etcd")}` },
    peer: { type: "string", default: join(repository, "tests/interop/bin/etcd") },
    previous: { type: "string" },
    directory: { type: "string", default: join(repository, "build", "bench-data") },
    keep: { type: "boolean", default: false },
    check: { type: "boolean", default: false },
  },
});

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

function commandsOf(cluster: string): readonly (readonly string[])[] {
  const names = cluster.includes("+") ? cluster.split("+") : [cluster, cluster, cluster];
  if (names.length !== 3) refuse(`a mixed cluster has three servers, unlike ${cluster}`);
  return names.map((name) => {
    if (name !== "ours" && name !== "peer" && name !== "previous") refuse(`unknown server ${name}`);
    return splitCommand(values[name] ?? refuse(`the server ${name} needs --${name}`));
  });
}

const isAlike = values["slow-alike"];
const known = isAlike ? slowAlike : faults;
const knownIds = known.map(({ id }) => id);
const chosen = (values.only?.split(",") ?? knownIds).map(
  (id) => known[knownIds.indexOf(id)] ?? refuse(`unknown fault ${id}; choose from ${knownIds.join(", ")}`),
);
const clusters = (values.servers ?? (isAlike ? "ours,previous" : "ours,peer"))
  .split(",")
  .map((servers) => ({ servers, commands: commandsOf(servers) }));
const roleIndex = ["leader", "follower"].indexOf(values.role);
if (roleIndex < 0) refuse(`--role is leader or follower, not ${values.role}`);
if (!["all", "one"].includes(values.clients)) refuse(`--clients is all or one, not ${values.clients}`);
const seconds = Number(values.seconds);
if (!(seconds > 0)) refuse(`--seconds is a positive number, not ${values.seconds}`);

if (!isInNamespaces()) process.exit(runInNamespaces(process.argv.slice(2)) ? 0 : 1);

mkdirSync(values.directory, { recursive: true });
const directory = realpathSync(values.directory);
const hosts = prepareHosts();
const rows: Row[] = [];

async function measure(security: Security): Promise<void> {
  const shared = {
    hosts,
    security,
    directory,
    seconds,
    hasOneClient: values.clients === "one",
    keepsFiles: values.keep,
  };
  for (const fault of chosen) {
    for (const { servers, commands } of clusters) {
      const checksTools = !isAlike && servers === "ours";
      const faulty = isAlike ? undefined : roleIndex;
      const row = { fault, servers, faulty, ...(await runFault({ ...shared, fault, faulty, commands, checksTools })) };
      // The table comes at the end, and a long run may not reach it.
      console.error(renderRow(row));
      rows.push(row);
    }
  }
}

await Security.use(
  directory,
  measure,
  hosts.map(({ address }) => address),
);
const missed = missedPromises(rows, seconds);
console.log(`${renderTable(rows)}\n`);
console.log(missed.length === 0 ? "No promise was missed." : missed.map((text) => `- Missed: ${text}`).join("\n"));
process.exit(values.check && missed.length > 0 ? 1 : 0);
