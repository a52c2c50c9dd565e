/**
 * Packs `@etcd-ts/etcd3`, which takes the place of the npm package `etcd3` through `overrides`. Like that package it is
 * CommonJS, so that every dependant can load it. It is one bundle with its declarations, and has no dependencies.
 *
 *   node build/scripts/etcd3-package.js [DIRECTORY]      writes DIRECTORY/etcd-ts-etcd3-VERSION.tgz; default: build
 */

import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { build } from "rolldown";
import { repository } from "../harness/repository.js";
import { copyDeclarations } from "./packing/imports.js";

const packages = join(repository, "packages");
const entry = join(packages, "client/dist/compat/etcd3/index.js");
const destination = resolve(process.argv[2] ?? join(repository, "build"));
const directory = mkdtempSync(join(tmpdir(), "etcd-ts-etcd3-"));
try {
  const output = { format: "cjs", exports: "named", strict: true, file: join(directory, "index.js") } as const;
  await build({ input: entry, platform: "node", logLevel: "warn", output });
  copyDeclarations([entry], join(directory, "types"));
  copyFileSync(join(repository, "LICENSE"), join(directory, "LICENSE"));
  const { version, license, engines } = JSON.parse(readFileSync(join(packages, "client/package.json"), "utf8"));
  const manifest = {
    name: "@etcd-ts/etcd3",
    version,
    description: "The API of the npm package etcd3, on the etcd-ts client",
    license,
    engines,
    type: "commonjs",
    main: "index.js",
    types: "types/client/dist/compat/etcd3/index.d.ts",
  };
  writeFileSync(join(directory, "package.json"), `${JSON.stringify(manifest, undefined, 2)}\n`);
  mkdirSync(destination, { recursive: true });
  const options = { cwd: directory, encoding: "utf8" } as const;
  const name = execFileSync("npm", ["pack", "--silent", `--pack-destination=${destination}`], options).trim();
  console.log(join(destination, name));
} finally {
  rmSync(directory, { recursive: true });
}
