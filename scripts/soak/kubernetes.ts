/**
 * `npm run soak -- kubernetes [--jobs N] [--archive FILE] [PROCEDURE...]`: follows docs/operations/kubernetes.md on a real
 * Kubernetes of one node, while clients write. docs/internals/chart.md lists the procedures.
 *
 * It needs root, cgroup v1, Go, apt-get, micromamba and OpenSSL 3, and exits with status 77 and the reason where no node can run.
 * `--jobs` procedures run at a time. `--archive` takes a release's archive and the image beside it, in place of those of
 * this checkout. The logs of the last run are in build/kubernetes/logs.
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { MockS3 } from "../../harness/backups/mock-s3.js";
import { Checks } from "../../harness/checks/checks.js";
import { confine, isIsolated, obstacle, runIsolated } from "../../harness/kubernetes/node/isolation.js";
import { KubernetesNode, nodeAddress, prepareNode } from "../../harness/kubernetes/node/node.js";
import { type Archive, imageRepository, Operator } from "../../harness/kubernetes/node/operator.js";
import { procedures, proceduresWithEarlier } from "../../harness/kubernetes/node/procedures.js";
import { buildPreviousRelease, previousRelease } from "../../harness/operate/earlier-build.js";
import { imageNames } from "../../harness/packaging/image-names.js";
import { foreignPrograms, repository } from "../../harness/repository.js";
import { writeArchive } from "../release/archive.js";
import { imageFileOf, writeImage } from "../release/image.js";
import { condaNode } from "../release/node.js";
import type { SoakResult } from "../soak.js";

const output = join(repository, "build/kubernetes");
const architecture = process.arch as "x64" | "arm64";
const system = `linux-${architecture}`;
/** `.ci/steps.sh` reports a step that ends with this status as skipped. */
const skippedStatus = 77;

export async function run(args: string[]): Promise<SoakResult> {
  const options = { jobs: { type: "string", default: "2" }, archive: { type: "string" } } as const;
  const { values, positionals } = parseArgs({ args, options, allowPositionals: true });
  const names = Object.keys(procedures);
  const chosen = positionals.length > 0 ? [...new Set(positionals)] : names;
  if (!chosen.every((name) => names.includes(name))) throw new Error(`the procedures are ${names.join(", ")}`);
  if (!/^[1-4]$/.test(values.jobs)) throw new Error("--jobs is a number from 1 to 4");
  if (isIsolated()) return runOnNode(chosen, Number(values.jobs), values.archive ?? "");

  const reason = obstacle();
  if (reason !== undefined) {
    console.log(reason);
    process.exit(skippedStatus);
  }
  await prepareNode();
  mkdirSync(output, { recursive: true });
  if (needsEarlier(chosen)) await writeEarlierImage();
  const archive = resolve(values.archive ?? join(output, writeArchive(output, system, condaNode(architecture))));
  if (values.archive === undefined) writeImage(output, archive);
  if (!existsSync(imageFileOf(archive))) throw new Error(`the archive's image is missing: ${imageFileOf(archive)}`);
  const logs = join(output, "logs");
  rmSync(logs, { recursive: true, force: true });
  const self = [...process.argv.slice(0, 2), "kubernetes", `--jobs=${values.jobs}`, `--archive=${archive}`, ...chosen];
  const hasPassed = await runIsolated(self, logs);
  if (!hasPassed) console.log(`The logs are in ${logs}`);
  return { passed: hasPassed ? chosen.length : 0, failed: hasPassed ? 0 : 1 };
}

function needsEarlier(chosen: readonly string[]): boolean {
  return chosen.some((name) => proceduresWithEarlier.includes(name));
}

function earlierArchive(): string {
  const { version } = JSON.parse(readFileSync(join(previousRelease, "package.json"), "utf8")) as { version: string };
  return join(output, `etcd-ts-${version}-${system}.tar.gz`);
}

/** The previous release's own scripts write its archive and its image. */
async function writeEarlierImage(): Promise<void> {
  buildPreviousRelease();
  if (existsSync(imageFileOf(earlierArchive()))) return;
  const script = (name: string): string => pathToFileURL(join(previousRelease, "build/scripts/release", name)).href;
  const archives = (await import(script("archive.js"))) as { writeArchive: typeof writeArchive };
  const images = (await import(script("image.js"))) as { writeImage: typeof writeImage };
  archives.writeArchive(output, system, condaNode(architecture));
  images.writeImage(output, earlierArchive());
}

async function runOnNode(chosen: readonly string[], jobs: number, archive: string): Promise<SoakResult> {
  const node = new KubernetesNode(confine());
  const current = unpack(archive, join(node.directory, "current"));
  await node.start(join(current.directory, "bin/etcd"));
  await importImage(node, archive, current);
  const earlier = needsEarlier(chosen) ? unpack(earlierArchive(), join(node.directory, "earlier")) : undefined;
  if (earlier !== undefined) await importImage(node, earlierArchive(), earlier);
  const archives = {
    current,
    get earlier(): Archive {
      return earlier ?? assert.fail("this procedure is missing from proceduresWithEarlier");
    },
  };
  await node.addImage(`${imageRepository}:broken`, "FROM base", node.directory);
  await node.addImage(`${imageRepository}:go`, "FROM base\nCOPY server /usr/local/bin/etcd", foreignPrograms);
  const s3 = await MockS3.start(nodeAddress);
  console.log("The node is ready.");

  const checks = new Checks();
  const waiting = [...chosen];
  const work = async (): Promise<void> => {
    for (let name = waiting.shift(); name !== undefined; name = waiting.shift()) {
      const operator = new Operator(node, name, s3.url(name));
      await checks.run(name, async () => {
        await operator.run(`kubectl create namespace ${operator.namespace}`);
        await procedures[operator.namespace]?.(operator, archives);
      });
      await operator.uninstall();
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
  return checks;
}

async function importImage(node: KubernetesNode, file: string, { version }: Archive): Promise<void> {
  // The second name stands for the registry to which the manual pushes the image.
  await node.run(`
    ctr --namespace=k8s.io images import "${imageFileOf(file)}"
    ctr --namespace=k8s.io images tag ${imageNames(version).chart} ${imageRepository}:${version}`);
}

function unpack(file: string, parent: string): Archive {
  mkdirSync(parent);
  execFileSync("tar", ["--extract", "--gzip", `--file=${file}`, `--directory=${parent}`]);
  const [name = ""] = readdirSync(parent);
  return { directory: join(parent, name), version: name.slice("etcd-ts-".length, -`-${system}`.length) };
}
