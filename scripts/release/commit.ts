/** Finds the commit that is being built, and writes it into the compiled `packages/api/src/build.ts`. */

import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** As `Build.commit`. npm installs from a forge's source tarball when it can, and that has no `.git`. */
export function commitOf(checkout: string): string {
  const git = (...words: string[]): string => spawnSync("git", words, { cwd: checkout, encoding: "utf8" }).stdout ?? "";
  // Without this test, git would report the commit of a project that the sources were copied into.
  const isClone = existsSync(join(checkout, ".git"));
  const hash = isClone
    ? git("rev-parse", "HEAD")
    : readFileSync(join(checkout, "scripts/release/archived-commit.txt"), "utf8");
  if (!/^[0-9a-f]{40}/.test(hash)) return "unknown";
  // npm may rewrite the lock file before it builds a git dependency.
  const isDirty = isClone && git("status", "--porcelain", "--untracked-files=no", "--", ":!package-lock.json") !== "";
  return hash.slice(0, 12) + (isDirty ? "-dirty" : "");
}

/** Bundles, the library and tarballs are all made from the compiled file. */
export function stampCommit(checkout: string): void {
  const path = join(checkout, "packages/api/dist/build.js");
  const text = readFileSync(path, "utf8");
  const field = /\bcommit: "[^"]*"/;
  if (!field.test(text)) throw new Error(`${path} has no commit to set`);
  writeFileSync(path, text.replace(field, `commit: "${commitOf(checkout)}"`));
}
