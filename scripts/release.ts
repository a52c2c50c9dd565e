/** Prepares a release. It publishes and pushes nothing. docs/internals/releasing.md describes the steps. */

import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { manifestOf } from "../harness/packaging/manifests.js";
import { repository } from "../harness/repository.js";
import { writeArchive } from "./release/archive.js";
import { writeImage } from "./release/image.js";
import { licensesFile } from "./release/licenses.js";
import { condaNode, type NodeRuntime, officialNode } from "./release/node.js";
import { changelogForRelease, changesForVersion, isOlder, isVersion, versionOf } from "./release/version.js";

const usage = `Prepares a release. It publishes and pushes nothing. docs/internals/releasing.md describes the steps.

  npm run release -- --version X.Y.Z                  commit the release, and write its files to build/release
  npm run release                                     only write the files, for the checkout as it is
  npm run release -- --version X.Y.Z --version-only   only set the version

  --arch x64|arm64   the architecture of an archive and its image; may be repeated (default: this machine's)
  --node DIRECTORY   an unpacked archive from nodejs.org to embed (default: Node.js from conda-forge)`;

const output = join(repository, "build/release");

function run(program: string, ...words: string[]): void {
  const command = [program, ...words].join(" ");
  console.log(`> ${command}`);
  const { status } = spawnSync(program, words, { cwd: repository, stdio: "inherit" });
  if (status !== 0) throw new Error(`${command} failed`);
}

function setVersion(version: string): void {
  for (const [path, text] of changesForVersion(repository, version)) writeFileSync(join(repository, path), text);
}

function checkReleasable(version: string): void {
  if (existsSync(join(repository, "tests/e2e/kept-data", `${version}.json.br`))) {
    throw new Error(`${version} has been released; to write its files again, run this without --version`);
  }
  if (version.endsWith("-dev")) throw new Error(`${version} is not a release; to set it, add --version-only`);
  const current = versionOf(repository);
  if (isOlder(version, current)) throw new Error(`${version} is older than this checkout's version, ${current}`);
  const changed = execFileSync("git", ["status", "--porcelain"], { cwd: repository, encoding: "utf8" });
  if (changed !== "") throw new Error(`commit or remove these changes first:\n${changed.trimEnd()}`);
}

/** The files are made after this commit, so that the programs in them name it. */
function commitRelease(version: string): void {
  const path = join(repository, "CHANGELOG.md");
  const changelog = changelogForRelease(readFileSync(path, "utf8"), version, new Date());
  try {
    setVersion(version);
    writeFileSync(path, changelog);
    run("npm", "run", "build");
    run("node", "build/scripts/keep-data.js", version);
    run("git", "add", "--all");
    run("git", "commit", "--quiet", `--message=Release ${version}`);
  } catch (error) {
    console.error("Nothing was committed. To start again, run: git stash --include-untracked");
    throw error;
  }
  run("npm", "run", "build");
}

/** By the name of the system. */
function nodeRuntimes(
  architectures: readonly string[],
  directory: string | undefined,
): ReadonlyMap<string, NodeRuntime> {
  if (directory !== undefined && architectures.length > 1) throw new Error("--node serves only one --arch");
  return new Map(
    architectures.map((arch) => {
      if (arch !== "x64" && arch !== "arm64") throw new Error(`--arch is x64 or arm64, not ${arch}`);
      return [`linux-${arch}`, directory === undefined ? condaNode(arch) : officialNode(directory, arch)];
    }),
  );
}

function writePackages(): void {
  const pack = ["pack", "--silent", `--pack-destination=${output}`];
  const workspaces = readdirSync(join(repository, "packages"))
    .filter((name) => existsSync(join(repository, "packages", name, "package.json")) && !manifestOf(name).private)
    .map((name) => `--workspace=@etcd-ts/${name}`);
  run("node", "build/scripts/library.js");
  run("npm", ...pack, "--ignore-scripts");
  run("npm", ...pack, ...workspaces);
  run("node", "build/scripts/etcd3-package.js", output);
  copyFileSync(join(repository, licensesFile), join(output, licensesFile));
}

function checksumLine(file: string): string {
  return `${createHash("sha256")
    .update(readFileSync(join(output, file)))
    .digest("hex")}  ${file}\n`;
}

/** The image needs Debian's tools and servers. The other files of a release do not, and are made without it. */
function writeImages(archives: readonly string[]): { images: readonly string[]; failures: readonly string[] } {
  const images: string[] = [];
  const failures: string[] = [];
  for (const archive of archives) {
    try {
      images.push(writeImage(output, join(output, archive)));
    } catch (error) {
      failures.push(`No image was made of ${archive}: ${error instanceof Error ? error.message : error}`);
    }
  }
  return { images, failures };
}

function writeFiles(runtimes: ReadonlyMap<string, NodeRuntime>): void {
  rmSync(output, { recursive: true, force: true });
  mkdirSync(output, { recursive: true });
  writePackages();
  const archives = [...runtimes].map(([system, node]) => writeArchive(output, system, node));
  const { images, failures } = writeImages(archives);
  const checksums = readdirSync(output).sort().map(checksumLine).join("");
  writeFileSync(join(output, "SHA256SUMS"), checksums);
  for (const file of [...archives, ...images]) writeFileSync(join(output, `${file}.sha256`), checksumLine(file));
  console.log(`\n${output}:\n${checksums}`);
  for (const failure of failures) console.error(failure);
}

function main(): void {
  const { values } = parseArgs({
    options: {
      version: { type: "string" },
      "version-only": { type: "boolean" },
      arch: { type: "string", multiple: true, default: [process.arch] },
      node: { type: "string" },
      help: { type: "boolean" },
    },
  });
  if (values.help) return console.log(usage);
  const { version } = values;
  if (version !== undefined && !isVersion(version)) {
    throw new Error(`--version is a version such as 1.2.3 or 1.2.3-rc.1, not ${JSON.stringify(version)}`);
  }
  if (values["version-only"]) {
    if (version === undefined) throw new Error("--version-only needs --version");
    return setVersion(version);
  }
  if (version !== undefined) checkReleasable(version);
  // Fetched before anything is changed, because it may fail.
  const runtimes = nodeRuntimes(values.arch, values.node);
  if (version !== undefined) commitRelease(version);
  writeFiles(runtimes);
  if (version === undefined) return;
  console.log("Copy build/release to a safe place, since .ci/full writes it again. Then run on this commit:");
  console.log("  .ci/run\n  .ci/full\n  node build/tests/e2e/fresh-install.js --all");
  console.log(`If they pass: git tag v${version}`);
}

try {
  main();
} catch (error) {
  console.error(`release: ${error instanceof Error ? error.message : error}`);
  process.exitCode = 1;
}
