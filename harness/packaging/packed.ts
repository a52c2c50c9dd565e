/** Our packages as their users get them: packed, and installed into projects of their own. */

import { strictEqual } from "node:assert";
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { repository } from "../repository.js";

/** Nobody answers there: our packages must find each other among the packed ones, not in a registry. */
const noRegistry = "@etcd-ts:registry=http://127.0.0.1:9/";

/** Runs in `directory`, throws with what it printed when it fails, be it by a signal. */
export function run(directory: string, program: string, ...args: string[]): string {
  return execFileSync(program, args, { cwd: directory, encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
}

/** Packs our packages of these names; returns the tarballs by name. */
export function pack(parent: string, names: readonly string[]): ReadonlyMap<string, string> {
  const packed = join(parent, "packed");
  mkdirSync(packed);
  const workspaces = names.map((name) => `--workspace=@etcd-ts/${name}`);
  run(repository, "npm", "pack", "--silent", `--pack-destination=${packed}`, ...workspaces);
  const files = readdirSync(packed);
  strictEqual(files.length, names.length);
  return new Map(files.map((file) => [/^etcd-ts-(\w+)-/.exec(file)?.[1] ?? "", join(packed, file)]));
}

/** A new project with these packages in it, tarballs or names in the registry. */
export function install(parent: string, name: string, ...packages: readonly string[]): string {
  const project = join(parent, name);
  mkdirSync(project);
  writeFileSync(join(project, "package.json"), JSON.stringify({ private: true, type: "module" }));
  writeFileSync(join(project, ".npmrc"), noRegistry);
  run(project, "npm", "install", "--prefer-online", "--no-audit", "--no-fund", ...packages);
  return project;
}
