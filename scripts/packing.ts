/**
 * Makes a package whole for `npm pack`, so that its tarball installs alone: puts the licence into it, and those of our packages
 * that it is made of, and marks the exports of its deprecated entry points.
 * npm runs this in the package's directory before (`add`) and after (`remove`).
 *
 *   npm pack --workspace=@etcd-ts/client
 */

import { copyFileSync, cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { repository } from "../harness/repository.js";
import { withDeprecations, withoutDeprecations } from "./api/deprecation.js";
import { supportedEntryPoints, unpromisedSubpath } from "./api/surface.js";
import { bundledLicenses, licensesFile } from "./release/licenses.js";

interface Manifest {
  readonly files?: readonly string[];
  readonly exports?: Readonly<Record<string, { readonly types?: string }>>;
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

function editDeprecatedEntryPoints(path: string, edit: (declarations: string) => string): void {
  for (const [subpath, { types }] of Object.entries(manifestOf(path).exports ?? {})) {
    const isSupported = supportedEntryPoints.includes(basename(path) + subpath.slice(1));
    if (types === undefined || isSupported || unpromisedSubpath.test(subpath)) continue;
    writeFileSync(join(path, types), edit(readFileSync(join(path, types), "utf8")));
  }
}

const isAdding = process.argv[2] === "add";
editDeprecatedEntryPoints(directory, isAdding ? withDeprecations : withoutDeprecations);
rmSync(join(directory, licensesFile), { force: true });
rmSync(parts, { recursive: true, force: true });
rmSync(license, { force: true });
if (isAdding) {
  if (manifestOf(directory).files?.includes(licensesFile)) {
    writeFileSync(join(directory, licensesFile), bundledLicenses().join("\n\n"));
  }
  copyFileSync(join(repository, "LICENSE"), license);
  for (const part of partsOf(directory)) {
    const target = join(parts, basename(part));
    mkdirSync(target, { recursive: true });
    copyFileSync(join(part, "package.json"), join(target, "package.json"));
    for (const name of ["dist", "src"])
      cpSync(join(part, name), join(target, name), { recursive: true, filter: isShipped });
    // The client re-exports some of their names, which must not inherit a mark that an interrupted run has left.
    editDeprecatedEntryPoints(target, withoutDeprecations);
  }
}
