/**
 * Other people's clients on our member and on Go's, with TLS and authentication on. Needs Go, curl, Python with pip, a JDK
 * with Maven, and micromamba; the sample needs the first two. docs/reference/works-with.md lists what is exercised.
 *
 *   node build/scripts/soak.js clients [--sample] [--replica] [go|websocket|etcd3gw|jetcd|kube-apiserver ...]
 *
 * With --replica, the clients use a replica of ours, and each of the two servers is its leader in turn.
 */

import { join } from "node:path";
import { parseArgs } from "node:util";
import { kubeApiserver } from "../../harness/clients/kubernetes.js";
import { etcd3gw, goRecipes, jetcd, linesOf, webSocket } from "../../harness/clients/libraries.js";
import { useSecured } from "../../harness/clients/secured.js";
import { foreignPrograms, repository } from "../../harness/repository.js";
import type { SoakResult } from "../soak.js";

const sample = [goRecipes, webSocket];
const programs = [...sample, etcd3gw, jetcd, kubeApiserver];
const servers = {
  ours: [process.execPath, join(repository, "bin/etcd")],
  "Go etcd": [join(foreignPrograms, "etcd")],
};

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
    for (const [name, command] of Object.entries(servers)) {
      const server = values.replica ? `a replica of ${name}` : name;
      try {
        await prepared;
        const checks = await useSecured(command, program, { isReplica: values.replica });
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
