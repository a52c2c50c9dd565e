/** The binaries of an archive, for any architecture: Node and the native parts of libraries. Downloads are verified. */

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { repository } from "../../harness/repository.js";

export type Architecture = "x64" | "arm64";

interface Locked {
  readonly version: string;
  readonly integrity?: string;
}

const nodeVersion = "24.23.0";

/** Of the npm packages `node-linux-ARCH`, which repackage the builds of nodejs.org. */
const nodeIntegrity: Readonly<Record<Architecture, string>> = {
  x64: "sha512-BNunewhA+DHFQc/rmP+ZPwut5kK7Pqq+z7j/TOA9jaWQSC6IKsI0UTlHQ7IQd6pPPaV0yM7GktjlU+SQ2R3dLg==",
  arm64: "sha512-euCt+PpVaiZapyRTTZ7ehk/ZXW87OXFwa+Of9vUYGZd2gln5Pk2mm71ZSAi3kSEvXcHS2LA7GlwVhe4Z8k4VPA==",
};

/** A directory laid out as the archives of nodejs.org are: `bin/node`, `LICENSE`. */
export function nodeDistribution(architecture: Architecture): string {
  return download(`node-linux-${architecture}`, { version: nodeVersion, integrity: nodeIntegrity[architecture] });
}

/** The directory of a package in the version of the lock file. Throws if it is neither installed nor to be had. */
export function packageDirectory(name: string): string {
  const installed = join(repository, "node_modules", name);
  if (existsSync(installed)) return installed;
  const { packages } = JSON.parse(readFileSync(join(repository, "package-lock.json"), "utf8")) as {
    readonly packages: Readonly<Record<string, Locked>>;
  };
  const locked = packages[`node_modules/${name}`];
  if (locked === undefined) throw new Error(`${name} is not in package-lock.json`);
  return download(name, locked);
}

function download(name: string, { version, integrity }: Locked): string {
  const directory = join(repository, "build/downloads", `${name.replace("/", "-")}-${version}`);
  if (existsSync(directory)) return directory;
  if (integrity === undefined) throw new Error(`package-lock.json has no checksum of ${name}`);
  const cwd = `${directory}.new`;
  rmSync(cwd, { recursive: true, force: true });
  mkdirSync(cwd, { recursive: true });
  const words = ["pack", "--silent", "--ignore-scripts", `${name}@${version}`];
  const tarball = join(cwd, execFileSync("npm", words, { cwd, encoding: "utf8" }).trim());
  const found = `sha512-${createHash("sha512").update(readFileSync(tarball)).digest("base64")}`;
  if (found !== integrity) throw new Error(`${name}@${version} has the checksum ${found}, not ${integrity}`);
  execFileSync("tar", ["--extract", "--gzip", "--no-same-owner", "--strip-components=1", `--file=${tarball}`], { cwd });
  rmSync(tarball);
  renameSync(cwd, directory);
  return directory;
}
