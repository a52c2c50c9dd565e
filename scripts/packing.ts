/**
 * Makes a package whole for `npm pack`, so that its tarball installs alone: puts the licence into it, and those of our packages
 * that it is made of. npm runs this in the package's directory before (`add`) and after (`remove`).
 *
 *   npm pack --workspace=@etcd-ts/client
 */

import { copyFileSync, cpSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { repository } from "../harness/repository.js";

interface Manifest {
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly bundleDependencies?: readonly string[];
}

const directory = process.cwd();
const parts = join(directory, "node_modules/@etcd-ts");
const license = join(directory, "LICENSE");

function manifestOf(path: string): Manifest {
  return JSON.parse(readFileSync(join(path, "package.json"), "utf8")) as Manifest;
}

/** The packages that one is made of, and those that these are made of. */
function partsOf(path: string): ReadonlySet<string> {
  const names = new Set<string>();
  const { dependencies = {}, bundleDependencies = [] } = manifestOf(path);
  const missing = Object.keys(dependencies).find(
    (name) => name.startsWith("@etcd-ts/") && !bundleDependencies.includes(name),
  );
  if (missing !== undefined) throw new Error(`${path} would not install alone: add ${missing} to bundleDependencies`);
  for (const name of bundleDependencies) {
    const part = join(repository, "packages", basename(name));
    for (const each of [part, ...partsOf(part)]) names.add(each);
  }
  return names;
}

/** As `files` in the packages' own manifests. */
function isShipped(path: string): boolean {
  return !/\.test\.ts$|\/(testing|testdata)(\/|$)/.test(path);
}

rmSync(parts, { recursive: true, force: true });
rmSync(license, { force: true });
if (process.argv[2] === "add") {
  copyFileSync(join(repository, "LICENSE"), license);
  for (const part of partsOf(directory)) {
    const target = join(parts, basename(part));
    mkdirSync(target, { recursive: true });
    copyFileSync(join(part, "package.json"), join(target, "package.json"));
    for (const name of ["dist", "src"])
      cpSync(join(part, name), join(target, name), { recursive: true, filter: isShipped });
  }
}
