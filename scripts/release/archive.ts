/** The archive that an operator unpacks: the bundled programs, the native parts that they load, Node 26 and every licence. */

import { execFileSync } from "node:child_process";
import { chmodSync, cpSync, mkdirSync, readdirSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { repository } from "../../harness/repository.js";
import { packageDirectory } from "./binaries.js";
import { bundleDirectories, bundledLicenses, licensesFile, licensesOf } from "./licenses.js";
import type { NodeRuntime } from "./node.js";
import { versionOf } from "./version.js";

const programs = ["etcd", "etcdctl", "etcdutl"];

/** Packages that the bundles load at run time (see native-parts.ts), and what of them is taken. 147 is Node 26's ABI. */
const nativePackages = (system: string): Readonly<Record<string, RegExp>> => ({
  bcryptjs: /\/umd\/(index\.js|package\.json)$/,
  [`@lmdb/lmdb-${system}`]: /node\.(abi147|napi)\.glibc\.node$/,
  "fs-native-extensions": new RegExp(`/prebuilds/${system}/.*\\.node$`),
  "lz4-napi": /\/index\.js$/,
  [`@antoniomuso/lz4-napi-${system}-gnu`]: /\.node$/,
  "@node-rs/crc32": /\/index\.js$/,
  [`@node-rs/crc32-${system}-gnu`]: /\.node$/,
  "@node-rs/bcrypt": /\.c?js$/,
  [`@node-rs/bcrypt-${system}-gnu`]: /\.node$/,
  "node-unix-socket": /\/js\/\w+\.js$/,
  [`node-unix-socket-${system}-gnu`]: /\.node$/,
});

/** A member has portable code in place of these. */
const dispensable = /^(@node-rs\/bcrypt|node-unix-socket)-linux-/;

/** Writes the archive for a system such as `linux-x64` into `output`, and returns its file name. */
export function writeArchive(output: string, system: string, node: NodeRuntime): string {
  const name = `etcd-ts-${versionOf(repository)}-${system}`;
  fill(join(output, name), system, node);
  // When root unpacks it, the files belong to root.
  execFileSync("tar", ["--create", "--gzip", "--owner=0", "--group=0", `--file=${name}.tar.gz`, name], { cwd: output });
  rmSync(join(output, name), { recursive: true });
  return `${name}.tar.gz`;
}

function isAvailable(name: string): boolean {
  try {
    packageDirectory(name);
    return true;
  } catch (error) {
    if (!dispensable.test(name)) throw error;
    console.log(`without ${name}: ${error instanceof Error ? error.message : error}`);
    return false;
  }
}

/** Finds its own place through links, so that one in /usr/local/bin will do. */
const launcher = (program: string): string => `#!/bin/sh
file=$0
[ ! -L "$file" ] || file=$(readlink -f "$file")
library=\${file%/*}/../lib
# Where /proc is not mounted, the dynamic loader needs this to find the libraries beside Node.
export LD_ORIGIN_PATH="$library"
exec "$library/node" "$library/bin/${program}" "$@"
`;

/** Without source maps, which name files that are not there, and code caches, which are for the Node that built. */
function copy(path: string, target: string): void {
  cpSync(join(repository, path), target, { recursive: true, filter: (source) => !/\.(map|cache)$/.test(source) });
}

function fill(directory: string, system: string, node: NodeRuntime): void {
  const library = join(directory, "lib");
  mkdirSync(join(directory, "bin"), { recursive: true });
  for (const program of programs) writeFileSync(join(directory, "bin", program), launcher(program), { mode: 0o755 });
  copy("bin", join(library, "bin"));
  for (const bundle of bundleDirectories) copy(bundle, join(library, bundle));
  const available = Object.entries(nativePackages(system)).filter(([name]) => isAvailable(name));
  for (const [name, taken] of available) {
    const source = packageDirectory(name);
    for (const file of readdirSync(source, { recursive: true, encoding: "utf8" })) {
      if (file !== "package.json" && !taken.test(`/${file}`)) continue;
      const target = join(library, "node_modules", name, file);
      mkdirSync(dirname(target), { recursive: true });
      cpSync(join(source, file), target);
    }
  }
  // With `dereference`, Node 24 takes a link to a file for a directory.
  for (const file of node.files) cpSync(realpathSync(file), join(library, basename(file)));
  chmodSync(join(library, "node"), 0o755);
  copy("deploy", join(directory, "deploy"));
  for (const file of ["LICENSE", "CHANGELOG.md", "SECURITY.md", "THREAT_MODEL.md", "docs"])
    copy(file, join(directory, file));
  const licenses = new Set([...bundledLicenses(), ...available.map(([name]) => licensesOf(packageDirectory(name)))]);
  writeFileSync(join(directory, licensesFile), [...[...licenses].sort(), ...node.licenses].join("\n\n"));
}
