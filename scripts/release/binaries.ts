/** The native modules of an archive, for any architecture. Downloads are verified against the lock file. */

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { repository } from "../../harness/repository.js";

interface Locked {
  readonly version: string;
  readonly integrity?: string;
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
