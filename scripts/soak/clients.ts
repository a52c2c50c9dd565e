/**
 * Other people's clients on our member and on Go's, with TLS and authentication on. Needs Go, curl, Python with pip, a JDK
 * with Maven, and micromamba; the sample needs the first two. docs/reference/works-with.md lists what is exercised.
 *
 *   node build/scripts/soak.js clients [--sample] [--replica] [go|websocket|etcd3gw|jetcd|kube-apiserver|patroni ...]
 *
 * With --replica, the clients use a replica of ours, and each of the two servers is its leader in turn.
 * Patroni follows its guide instead, with three members of ours.
 */

import { join } from "node:path";
import { parseArgs } from "node:util";
import { kubeApiserver } from "../../harness/clients/kubernetes.js";
import { etcd3gw, goRecipes, jetcd, linesOf, webSocket } from "../../harness/clients/libraries.js";
import { followPatroniGuide } from "../../harness/clients/patroni.js";
import { installPatroni } from "../../harness/clients/patroni-node.js";
import { type ClientProgram, useSecured } from "../../harness/clients/secured.js";
import { foreignPrograms, repository } from "../../harness/repository.js";
import type { SoakResult } from "../soak.js";

const servers = {
  ours: [process.execPath, join(repository, "bin/etcd")],
  "Go etcd": [join(foreignPrograms, "etcd")],
};

interface Client {
  readonly name: string;
  prepare(): Promise<void>;
  /** By the name of the server. Each resolves to the names of the checks that held. */
  runs(isReplica: boolean): readonly (readonly [string, () => Promise<readonly string[]>])[];
}

const onBothServers = (program: ClientProgram): Client => ({
  ...program,
  runs: (isReplica) =>
    Object.entries(servers).map(([name, command]) => [
      isReplica ? `a replica of ${name}` : name,
      () => useSecured(command, program, { isReplica }),
    ]),
});

const sample = [goRecipes, webSocket].map(onBothServers);
const patroni: Client = { name: "patroni", prepare: installPatroni, runs: () => [["ours", followPatroniGuide]] };
const programs = [...sample, ...[etcd3gw, jetcd, kubeApiserver].map(onBothServers), patroni];

export async function run(args: string[]): Promise<SoakResult> {
  const options = { sample: { type: "boolean" }, replica: { type: "boolean", default: false } } as const;
  const { values, positionals } = parseArgs({ args, options, allowPositionals: true });
  const named = positionals.map((name) => {
    const program = programs.find((each) => each.name === name);
    if (program === undefined) throw new Error(`no client ${name}; there are ${programs.map((each) => each.name)}`);
    return program;
  });
  await linesOf(["sh", join(repository, "tests/interop/build.sh")]);
  const totals = { passed: 0, failed: 0 };
  for (const program of named.length > 0 ? named : values.sample ? sample : programs) {
    const prepared = program.prepare();
    for (const [server, use] of program.runs(values.replica)) {
      try {
        await prepared;
        const checks = await use();
        console.log(`${program.name} on ${server}: ${checks.join(", ")}`);
        totals.passed++;
      } catch (error) {
        console.log(`${program.name} on ${server} FAILED: ${String(error).slice(-3000)}`);
        totals.failed++;
      }
    }
  }
  return totals;
}
