/**
 * Makes the archive that an operator unpacks: the programs as bundled, the native parts they load, Node 24 and every
 * licence. Nothing has to be installed before it. Writes build/release/etcd-ts-VERSION-linux-ARCH.tar.gz and its SHA-256.
 *
 *   npm run release [-- --arch x64|arm64] [-- --node UNPACKED_ARCHIVE_OF_NODEJS_ORG]
 */

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { chmodSync, cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { repository } from "../harness/repository.js";
import { packageDirectory } from "./release/binaries.js";
import { condaNode, officialNode } from "./release/node.js";

const { values } = parseArgs({
  options: { arch: { type: "string", default: process.arch }, node: { type: "string" } },
});
const { arch } = values;
if (arch !== "x64" && arch !== "arm64") throw new Error(`--arch is x64 or arm64, not ${arch}`);
const system = `linux-${arch}`;
const node = values.node === undefined ? condaNode(arch) : officialNode(values.node);
const programs = ["etcd", "etcdctl", "etcdutl"];
const bundles = ["packages/server/bundle", "packages/ctl/bundle"];

/** Packages that the bundles load at run time (see native-parts.ts), and what of them is taken. 137 is Node 24's ABI. */
const nativePackages: Readonly<Record<string, RegExp>> = {
  bcryptjs: /\/umd\/(index\.js|package\.json)$/,
  [`@lmdb/lmdb-${system}`]: /node\.(abi137|napi)\.glibc\.node$/,
  "fs-native-extensions": new RegExp(`/prebuilds/${system}/.*\\.node$`),
  "lz4-napi": /\/index\.js$/,
  [`@antoniomuso/lz4-napi-${system}-gnu`]: /\.node$/,
  "@node-rs/crc32": /\/index\.js$/,
  [`@node-rs/crc32-${system}-gnu`]: /\.node$/,
  "@node-rs/bcrypt": /\.c?js$/,
  [`@node-rs/bcrypt-${system}-gnu`]: /\.node$/,
  "node-unix-socket": /\/js\/\w+\.js$/,
  [`node-unix-socket-${system}-gnu`]: /\.node$/,
};

/** A member has portable code in place of these. */
const dispensable = [`@node-rs/bcrypt-${system}-gnu`, `node-unix-socket-${system}-gnu`];

function isAvailable(name: string): boolean {
  try {
    packageDirectory(name);
    return true;
  } catch (error) {
    if (!dispensable.includes(name)) throw error;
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

const licenseName = /^(licen[cs]e|copying|notice)/i;

/** The licences of a package in the words of its authors; of one that ships none, what its manifest says. */
function licensesOf(name: string): string {
  const directory = packageDirectory(name);
  const manifest = JSON.parse(readFileSync(join(directory, "package.json"), "utf8")) as Record<string, unknown>;
  const texts = readdirSync(directory)
    .filter((file) => licenseName.test(file))
    .map((file) => readFileSync(join(directory, file), "utf8").trim());
  const { license, author } = manifest;
  const said = `${license}, ${typeof author === "string" ? author : JSON.stringify(author ?? "its authors")}`;
  return `== ${name} ${manifest["version"]}\n\n${texts.length === 0 ? said : texts.join("\n\n")}\n`;
}

/** Packages whose code is in the bundles. */
function bundledPackages(): ReadonlySet<string> {
  const maps = bundles.flatMap((directory) =>
    readdirSync(join(repository, directory))
      .filter((file) => file.endsWith(".map"))
      .map((file) => join(repository, directory, file)),
  );
  const names = new Set<string>();
  for (const path of maps) {
    const { sources } = JSON.parse(readFileSync(path, "utf8")) as { readonly sources: readonly string[] };
    for (const source of sources) {
      const name = /node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(source)?.[1];
      if (name !== undefined) names.add(name);
    }
  }
  return names;
}

/** Without source maps, which name files that are not there, and code caches, which are for the Node that built. */
function copy(path: string, target: string): void {
  cpSync(join(repository, path), target, { recursive: true, filter: (source) => !/\.(map|cache)$/.test(source) });
}

function fill(directory: string): void {
  const library = join(directory, "lib");
  mkdirSync(join(directory, "bin"), { recursive: true });
  for (const program of programs) writeFileSync(join(directory, "bin", program), launcher(program), { mode: 0o755 });
  copy("bin", join(library, "bin"));
  for (const bundle of bundles) copy(bundle, join(library, bundle));
  const available = Object.entries(nativePackages).filter(([name]) => isAvailable(name));
  for (const [name, taken] of available) {
    const source = packageDirectory(name);
    for (const file of readdirSync(source, { recursive: true, encoding: "utf8" })) {
      if (file !== "package.json" && !taken.test(`/${file}`)) continue;
      const target = join(library, "node_modules", name, file);
      mkdirSync(dirname(target), { recursive: true });
      cpSync(join(source, file), target);
    }
  }
  for (const file of node.files) cpSync(file, join(library, basename(file)), { dereference: true });
  chmodSync(join(library, "node"), 0o755);
  copy("deploy", join(directory, "deploy"));
  copy("LICENSE", join(directory, "LICENSE"));
  const packages = [...new Set([...bundledPackages(), ...available.map(([name]) => name)])].sort();
  writeFileSync(join(directory, "THIRD-PARTY-LICENSES"), [...packages.map(licensesOf), ...node.licenses].join("\n\n"));
}

const { version } = JSON.parse(readFileSync(join(repository, "package.json"), "utf8")) as { readonly version: string };
const name = `etcd-ts-${version}-${system}`;
const output = join(repository, "build/release");
rmSync(output, { recursive: true, force: true });
fill(join(output, name));
const archive = join(output, `${name}.tar.gz`);
// Who unpacks it as root gets files of root.
execFileSync("tar", [
  "--create",
  "--gzip",
  "--owner=0",
  "--group=0",
  `--file=${archive}`,
  `--directory=${output}`,
  name,
]);
rmSync(join(output, name), { recursive: true });
const bytes = readFileSync(archive);
const digest = createHash("sha256").update(bytes).digest("hex");
writeFileSync(`${archive}.sha256`, `${digest}  ${basename(archive)}\n`);
console.log(`${archive}: ${(bytes.length / 1e6).toFixed(1)} MB`);
