/** A copy of the built packages with one bug in it, to run the simulator on. */

import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { applyBug, type Replacement } from "./bug.js";
import { compileModule } from "./compile.js";

/** `packages/` of this repository. */
export const packagesDirectory: string = fileURLToPath(new URL("../../..", import.meta.url));

const scope = "@etcd-ts/";
const packages = packagesOf("sim");

/** Our packages that the one named is made of, itself included. */
function packagesOf(name: string, found: Set<string> = new Set()): ReadonlySet<string> {
  if (found.has(name)) return found;
  found.add(name);
  const manifest = JSON.parse(readFileSync(join(packagesDirectory, name, "package.json"), "utf8"));
  for (const dependency of Object.keys(manifest.dependencies ?? {})) {
    if (dependency.startsWith(scope)) packagesOf(dependency.slice(scope.length), found);
  }
  return found;
}

export interface PatchedCopy {
  /** The simulator's program. */
  readonly main: string;
  remove(): void;
}

/** Copies what is built; the sources that change are compiled anew. Each replacement needs a file of its own. */
export function copyWithBug(...replacements: readonly Replacement[]): PatchedCopy {
  const programs = replacements.map((each) => ({
    path: builtPath(each.file),
    text: compileModule(sourceWith(each), { path: each.file }),
  }));
  const root = mkdtempSync(join(tmpdir(), "etcd-regression-"));
  for (const name of packages) {
    mkdirSync(join(root, "packages", name), { recursive: true });
    for (const part of ["package.json", "dist"]) {
      cpSync(join(packagesDirectory, name, part), join(root, "packages", name, part), { recursive: true });
    }
  }
  linkModules(root);
  for (const { path, text } of programs) writeFileSync(join(root, "packages", path), text);
  return {
    main: join(root, "packages", "sim", "dist", "main.js"),
    remove: () => rmSync(root, { recursive: true, force: true }),
  };
}

export function sourceWith(replacement: Replacement): string {
  return applyBug(readFileSync(join(packagesDirectory, replacement.file), "utf8"), replacement);
}

/** `raft/src/log.ts` is built as `raft/dist/log.js`. */
function builtPath(file: string): string {
  return file.replace("/src/", "/dist/").replace(/\.ts$/, ".js");
}

/** Foreign modules as they are, ours from the copy. */
function linkModules(root: string): void {
  const modules = join(packagesDirectory, "..", "node_modules");
  mkdirSync(join(root, "node_modules", "@etcd-ts"), { recursive: true });
  for (const name of readdirSync(modules)) {
    if (name !== "@etcd-ts" && !name.startsWith("."))
      symlinkSync(join(modules, name), join(root, "node_modules", name));
  }
  for (const name of packages) symlinkSync(join(root, "packages", name), join(root, "node_modules", "@etcd-ts", name));
}
