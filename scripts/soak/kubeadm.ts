/**
 * `npm run soak -- kubeadm [--image FILE] [--keep | --attach] [PROCEDURE...]`: follows docs/operations/kubeadm.md with the real
 * kubeadm, kubelet and containerd, while clients write. docs/internals/kubeadm.md describes the procedures and the options.
 *
 * It needs root, cgroup v1, Go, apt-get and micromamba, and exits with status 77 and the reason where no kubelet can run.
 */

import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { Checks, report } from "../../harness/checks/checks.js";
import { boot, networkScript } from "../../harness/kubernetes/kubeadm/boot.js";
import { Cluster } from "../../harness/kubernetes/kubeadm/cluster.js";
import { prepareImages } from "../../harness/kubernetes/kubeadm/images.js";
import { startLoadBalancer } from "../../harness/kubernetes/kubeadm/load-balancer.js";
import { procedures } from "../../harness/kubernetes/kubeadm/procedures.js";
import { confine, isIsolated, obstacle, runIsolated } from "../../harness/kubernetes/node/isolation.js";
import { imageNames } from "../../harness/packaging/image-names.js";
import { repository } from "../../harness/repository.js";
import { writeArchive } from "../release/archive.js";
import { writeImage } from "../release/image.js";
import { condaNode } from "../release/node.js";
import { versionOf } from "../release/version.js";
import type { SoakResult } from "../soak.js";

const output = join(repository, "build/kubeadm");
/** A link to the directory of the machines, while they run. */
const running = join(output, "running");
/** `.ci/steps.sh` reports a step that ends with this status as skipped. */
const skippedStatus = 77;

export async function run(args: string[]): Promise<SoakResult> {
  const options = { image: { type: "string" }, keep: { type: "boolean" }, attach: { type: "boolean" } } as const;
  const { values, positionals } = parseArgs({ args, options, allowPositionals: true });
  const { keep = false, attach = false } = values;
  const names = Object.keys(procedures);
  const chosen = positionals.length > 0 || keep ? positionals : names;
  if (!chosen.every((name) => names.includes(name))) throw new Error(`the procedures are ${names.join(", ")}`);
  if (keep && attach) throw new Error("--keep and --attach exclude each other");
  if (isIsolated()) return runOnMachines(chosen, values.image ?? "", { keep, attach });

  const reason = obstacle();
  if (reason !== undefined) {
    console.log(reason);
    process.exit(skippedStatus);
  }
  if (attach && !existsSync(running)) throw new Error("no machines are running; start them with --keep");
  if (!attach && existsSync(running)) throw new Error(`another run is using ${running}; stop it, or use --attach`);
  await prepareImages();
  mkdirSync(output, { recursive: true });
  const image = resolve(values.image ?? writeOwnImage());
  if (!existsSync(image)) throw new Error(`${image} does not exist`);
  const self = [...process.argv.slice(0, 2), "kubeadm", ...args, `--image=${image}`];
  const hasPassed = attach
    ? spawnSync(join(running, "enter"), self, { stdio: "inherit" }).status === 0
    : await isolate(self);
  return { passed: hasPassed ? chosen.length : 0, failed: hasPassed ? 0 : 1 };
}

function writeOwnImage(): string {
  const architecture = process.arch as "x64" | "arm64";
  const archive = join(output, writeArchive(output, `linux-${architecture}`, condaNode(architecture)));
  return join(output, writeImage(output, archive));
}

async function isolate(command: readonly string[]): Promise<boolean> {
  const logs = join(output, "logs");
  for (const path of [logs, running]) rmSync(path, { recursive: true, force: true });
  const hasPassed = await runIsolated(command, logs, (directory, enter) => {
    symlinkSync(directory, running);
    writeLauncher(join(directory, "enter"), enter);
  });
  if (!hasPassed) console.log(`The logs are in ${logs}`);
  return hasPassed;
}

async function runOnMachines(
  chosen: readonly string[],
  file: string,
  { keep, attach }: { readonly keep: boolean; readonly attach: boolean },
): Promise<SoakResult> {
  const directory = attach ? process.cwd() : confine();
  const cluster = new Cluster(directory, { file, name: imageNames(versionOf(repository)).kubeadm });
  if (!attach) {
    execFileSync("sh", ["-ec", networkScript]);
    await Promise.all(cluster.machines.map(boot));
    startLoadBalancer(cluster.machines.map(({ address }) => address));
    for (const { name, enter } of cluster.machines) writeLauncher(`on-${name}`, [join(directory, "enter"), ...enter]);
  }
  const checks = new Checks();
  for (const name of chosen) {
    const { failed } = checks;
    await checks.run(name, () => procedures[name]?.(cluster));
    if (checks.failed === failed) continue;
    if (keep || attach) break;
    await cluster.destroy();
  }
  await cluster.writer.stop();
  if (!keep) return checks;
  if (chosen.length > 0) report(checks);
  console.log(`The machines run until a signal ends this command. For a shell, run ${running}/on-cp1 bash`);
  return new Promise(() => {});
}

/** Writes a script that runs `words` followed by its own arguments. */
function writeLauncher(file: string, words: readonly string[]): void {
  const quoted = words.map((word) => `'${word.replaceAll("'", "'\\''")}'`);
  writeFileSync(file, `#!/bin/sh\nexec ${quoted.join(" ")} "$@"\n`, { mode: 0o755 });
}
