/**
 * Makes a package whole for `npm pack`, so that its tarball installs alone with any package manager. The packages that it is made
 * of go into `dist/parts`, and are imported by relative paths.
 * npm packs the package's own directory, so `add` replaces its `dist` and its manifest, and `remove` puts them back.
 *
 *   npm pack --workspace=@etcd-ts/client
 */

import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { basename, join, relative } from "node:path";
import { manifestOf, partsOf } from "../harness/packaging/manifests.js";
import { repository } from "../harness/repository.js";
import { addCommonJs, addRequiredServer } from "./packing/commonjs.js";
import { withRelativeImports } from "./packing/imports.js";
import { packedManifest } from "./packing/manifest.js";
import { bundledLicenses, licensesFile } from "./release/licenses.js";

const directory = process.cwd();
const name = basename(directory);
const staged = join(repository, "build/packing", name, "staged");
const originals = join(repository, "build/packing", name, "originals");
const replaced = ["dist", "package.json"];

/** As `files` in the packages' own manifests. */
function isShipped(path: string): boolean {
  return !/\.test\.ts$|\/(testing|testdata)(\/|$)/.test(relative(repository, path));
}

function edit(file: string, change: (text: string) => string): void {
  writeFileSync(file, change(readFileSync(file, "utf8")));
}

/** Writes the files that replace the package's own. */
async function stage(): Promise<void> {
  const dist = join(staged, "dist");
  const distOf = (part: string): string => (part === name ? dist : join(dist, "parts", part, "dist"));
  rmSync(staged, { recursive: true, force: true });
  cpSync(join(directory, "dist"), dist, { recursive: true });
  for (const part of partsOf(name)) {
    for (const each of ["dist", "src"]) {
      const options = { recursive: true, filter: isShipped };
      cpSync(join(repository, "packages", part, each), join(dist, "parts", part, each), options);
    }
  }
  for (const file of readdirSync(dist, { recursive: true, encoding: "utf8" }).map((each) => join(dist, each))) {
    if (/\.(js|d\.ts)$/.test(file)) edit(file, (text) => withRelativeImports(text, file, distOf));
  }
  if (name === "client") await addCommonJs(dist);
  if (name === "server") addRequiredServer(dist);
  writeFileSync(join(staged, "package.json"), `${JSON.stringify(packedManifest(name), undefined, 2)}\n`);
}

async function add(): Promise<void> {
  if (existsSync(originals)) {
    remove();
    // A build since then has written to the wrong `dist`.
    rmSync(join(directory, "tsconfig.tsbuildinfo"), { force: true });
    throw new Error(`an interrupted pack of ${name} has been undone; run npm run build, and pack again`);
  }
  await stage();
  if (manifestOf(name).files?.includes(licensesFile)) {
    writeFileSync(join(directory, licensesFile), bundledLicenses().join("\n\n"));
  }
  copyFileSync(join(repository, "LICENSE"), join(directory, "LICENSE"));
  mkdirSync(originals);
  for (const file of replaced) {
    renameSync(join(directory, file), join(originals, file));
    renameSync(join(staged, file), join(directory, file));
  }
}

function remove(): void {
  for (const file of replaced.filter((each) => existsSync(join(originals, each)))) {
    rmSync(join(directory, file), { recursive: true, force: true });
    renameSync(join(originals, file), join(directory, file));
  }
  rmSync(join(repository, "build/packing", name), { recursive: true, force: true });
  for (const file of [licensesFile, "LICENSE"]) rmSync(join(directory, file), { force: true });
}

if (process.argv[2] === "add") await add();
else remove();
