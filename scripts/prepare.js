/**
 * npm's `prepare` step: builds a checkout, so that it can be run, packed or installed from git. It is plain JavaScript
 * because it runs before the compiler does.
 *
 * For an install from git, npm clones into a temporary directory, runs a nested `npm install` there (which runs this),
 * runs this once more and packs the result.
 */

import { execFileSync } from "node:child_process";
import { existsSync, lstatSync, mkdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { join, sep } from "node:path";

const checkout = process.cwd();
const manifest = JSON.parse(readFileSync("package.json", "utf8"));
const cache = process.env.npm_config_cache;
/** npm clones a git dependency into its cache. */
const isGitInstall =
  cache !== undefined && existsSync(cache) && realpathSync(checkout).startsWith(realpathSync(cache) + sep);
const builtMarker = "build/built-for-install";

function node(...args) {
  // Standard output is npm's: `npm pack` prints the name of the tarball there.
  execFileSync(process.execPath, args, { stdio: ["ignore", 2, 2] });
}

function npm(directory, ...args) {
  const local = ["--global=false", "--location=project", `--prefix=${directory}`];
  node(process.env.npm_execpath, ...args, ...local, "--ignore-scripts", "--no-audit", "--no-fund");
}

/**
 * The nested install inherits `--global`. So it installs nothing into the clone, and replaces the directory that the
 * outer install is filling with a link to the clone, which is deleted afterwards. Returns that path, if it is such a link.
 */
function linkToClone() {
  const prefix = process.env.npm_config_global_prefix;
  if (!isGitInstall || prefix === undefined) return undefined;
  const path = join(prefix, process.platform === "win32" ? "" : "lib", "node_modules", manifest.name);
  const isLink = lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() && existsSync(path);
  return isLink && realpathSync(path) === realpathSync(checkout) ? path : undefined;
}

/** Puts back the dependencies that the outer install had unpacked there. It unpacks the package itself later. */
function installDependencies(directory) {
  rmSync(join(directory, "node_modules"), { recursive: true, force: true });
  writeFileSync(join(directory, "package.json"), JSON.stringify({ dependencies: manifest.dependencies }));
  npm(directory, "install", "--package-lock=false");
  rmSync(join(directory, "package.json"));
}

if (!existsSync(builtMarker)) {
  const destination = linkToClone();
  if (destination !== undefined) {
    rmSync(destination);
    mkdirSync(destination);
  }
  if (!existsSync("node_modules/typescript")) npm(checkout, "ci", "--include=dev");
  node("node_modules/typescript/bin/tsc", "-b");
  node("build/scripts/bundle.js", ...(isGitInstall ? ["--no-code-cache"] : []));
  node("build/scripts/library.js");
  if (destination !== undefined) installDependencies(destination);
  if (isGitInstall) writeFileSync(builtMarker, "");
}
