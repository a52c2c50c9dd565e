/** The Node.js that an archive embeds: an unpacked archive of nodejs.org, or conda-forge's build. */

import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import { repository } from "../../harness/repository.js";
import { standardTexts } from "./licenses.js";

export interface NodeRuntime {
  /** The program and the shared libraries that go beside it. */
  readonly files: readonly string[];
  readonly licenses: readonly string[];
}

/** A file in `conda-meta/`. */
interface CondaPackage {
  readonly name: string;
  readonly version: string;
  readonly license: string;
  readonly files: readonly string[];
  readonly extracted_package_dir: string;
}

const condaPlatforms = { x64: "linux-64", arm64: "linux-aarch64" } as const;

/** The field `e_machine` of an ELF header. */
const elfMachines = { x64: 62, arm64: 183 } as const;
const elfMachineOffset = 18;
const versionHeader = "include/node/node_version.h";

/** The program may be for another architecture, so it is read and not run. */
export function officialNode(directory: string, architecture: keyof typeof elfMachines): NodeRuntime {
  const missing = ["bin/node", "LICENSE", versionHeader].find((file) => !existsSync(join(directory, file)));
  if (missing !== undefined)
    throw new Error(`${directory} is not an unpacked archive of Node.js: it has no ${missing}`);
  const major = /^#define NODE_MAJOR_VERSION (\d+)/m.exec(readFileSync(join(directory, versionHeader), "utf8"))?.[1];
  if (major !== "26") throw new Error(`${directory} has Node.js ${major ?? "of an unknown version"}, not 26`);
  const program = readFileSync(join(directory, "bin/node"));
  if (program.toString("latin1", 0, 4) !== "\x7fELF" || program[elfMachineOffset] !== elfMachines[architecture])
    throw new Error(`${join(directory, "bin/node")} is not a program for Linux on ${architecture}`);
  return {
    files: [join(directory, "bin/node")],
    licenses: [`== Node.js\n\n${readFileSync(join(directory, "LICENSE"), "utf8")}`],
  };
}

/** It looks for its libraries in `../lib`, so it finds them when all of them lie in the archive's `lib`. */
export function condaNode(architecture: keyof typeof condaPlatforms): NodeRuntime {
  const prefix = install(condaPlatforms[architecture]);
  const paths = new Set(["bin/node"]);
  for (const path of paths) {
    const dynamicSection = execFileSync("readelf", ["--dynamic", join(prefix, path)], { encoding: "utf8" });
    for (const [, name] of dynamicSection.matchAll(/\(NEEDED\).*\[(.+)\]/g)) {
      if (existsSync(join(prefix, `lib/${name}`))) paths.add(`lib/${name}`);
    }
  }
  const packages = readdirSync(join(prefix, "conda-meta"))
    .filter((file) => file.endsWith(".json"))
    .map((file) => JSON.parse(readFileSync(join(prefix, "conda-meta", file), "utf8")) as CondaPackage)
    .filter(({ files }) => files.some((file) => paths.has(file)));
  return { files: [...paths].map((path) => join(prefix, path)), licenses: packages.map(licensesOf) };
}

function install(platform: string): string {
  const prefix = join(repository, "build/downloads", `node-26-${platform}`);
  if (existsSync(prefix)) return prefix;
  const unfinished = `${prefix}.new`;
  rmSync(unfinished, { recursive: true, force: true });
  const source = ["--override-channels", "--channel=conda-forge", `--platform=${platform}`, "nodejs=26"];
  // The binaries name their installation directory, which must not be that of the machine that builds.
  const place = [`--prefix=${unfinished}`, "--relocate-prefix=/opt/etcd-ts"];
  try {
    execFileSync("micromamba", ["create", "--quiet", "--yes", ...place, ...source], { stdio: ["ignore", 2, 2] });
  } catch (cause) {
    const advice = "unpack a Node.js 26 archive from nodejs.org and name its directory with --node";
    throw new Error(`micromamba is missing or could not fetch Node.js 26 for ${platform}: ${advice}`, { cause });
  }
  renameSync(unfinished, prefix);
  return prefix;
}

/** GCC's libraries install only the text of their exception to the GPL, so they get the standard text as well. */
function licensesOf({ name, version, license, files, extracted_package_dir: root }: CondaPackage): string {
  const directory = join(root, "info/licenses");
  const read = (path: string): string => readFileSync(path, "utf8").trim();
  const own = (existsSync(directory) ? readdirSync(directory, { recursive: true, encoding: "utf8" }) : [])
    .map((file) => join(directory, file))
    .filter((path) => statSync(path).isFile())
    .map(read);
  const installed = files.filter((file) => file.startsWith("share/licenses/")).map((file) => read(join(root, file)));
  const origin = `The recipe in conda-forge's package ${basename(root)} names its source code and holds the patches.`;
  const texts = own.length === 0 ? [license, origin, ...installed, ...standardTexts(license)] : own;
  return `== ${name} ${version} (conda-forge)\n\n${texts.join("\n\n")}\n`;
}
