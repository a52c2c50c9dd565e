/**
 * Installs the package `etcd-ts` in each way that the README names, outside the checkout: from a git URL into a project,
 * globally and by `npx`, and from its tarball. Each runs a member, a put and a get.
 */

import { match, ok, strictEqual } from "node:assert";
import { execFile } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import type { Checks } from "../../harness/checks/checks.js";
import { Member } from "../../harness/member.js";
import { install, run } from "../../harness/packaging/packed.js";
import { repository } from "../../harness/repository.js";
import { versionOf } from "../../scripts/release/version.js";
import { checkIncludedLibraries } from "./install-libraries.js";

/** It takes 69. The rest is for newer releases of the dependencies, since the install has no lockfile. */
const installedMegabytesMax = 72;
const installTimeoutMs = 900_000;

async function runLong(directory: string, program: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd: directory, timeout: installTimeoutMs })).stdout;
}

/** A repository with the files of the checkout as they are now, committed or not. */
function gitUrl(parent: string): string {
  const copy = join(parent, "repository");
  const files = run(repository, "git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0");
  for (const file of files.filter((each) => each !== "" && existsSync(join(repository, each)))) {
    cpSync(join(repository, file), join(copy, file));
  }
  run(copy, "git", "init", "--quiet");
  run(copy, "git", "add", "--all");
  run(copy, "git", "-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "--quiet", "--message=test");
  return `git+${pathToFileURL(copy).href}`;
}

function emptyProject(parent: string, name: string): string {
  const project = join(parent, name);
  mkdirSync(project);
  writeFileSync(join(project, "package.json"), JSON.stringify({ private: true }));
  return project;
}

/** `bin` holds the links that npm made. */
async function checkPrograms(bin: string, directory: string): Promise<void> {
  const member = await Member.start({ name: "installed", command: [join(bin, "etcd")], directory });
  try {
    const endpoints = `--endpoints=${member.endpoint}`;
    strictEqual(run(directory, join(bin, "etcdctl"), endpoints, "put", "color", "green"), "OK\n");
    strictEqual(run(directory, join(bin, "etcd-ts"), "ctl", endpoints, "get", "color"), "color\ngreen\n");
    match(run(directory, join(bin, "etcdctl"), endpoints, "user", "add", "someone:secret"), /created/);
    match(run(directory, join(bin, "etcdutl"), "version"), /^etcdutl version: /);
    strictEqual((await member.get("/console/"))?.status, 200);
  } finally {
    await member.close();
  }
}

/** Runs the README's first program as it stands, and has the compiler check it. */
function checkLibrary(project: string): void {
  const program = /^```js\n(.*?)^```$/ms.exec(readFileSync(join(repository, "README.md"), "utf8"))?.[1] ?? "";
  writeFileSync(join(project, "readme.mjs"), program);
  strictEqual(run(project, process.execPath, "readme.mjs"), "blue\n");
  const required = `require("etcd-ts/client").connect.name + require("etcd-ts/client/compat/etcd3").Etcd3.name`;
  strictEqual(run(project, process.execPath, "--print", required), "connectEtcd3\n");
  writeFileSync(join(project, "readme.mts"), `${program}\n// @ts-expect-error\nconnect(1);\n`);
  const compiler = join(repository, "node_modules/typescript/bin/tsc");
  const types = ["--types", "node", "--typeRoots", join(repository, "node_modules/@types")];
  const options = ["--strict", "--noEmit", "--module", "nodenext", "--target", "es2023", ...types];
  run(project, process.execPath, compiler, ...options, "readme.mts");
  checkRequiredServer(project, "etcd-ts/server");
}

/** A CommonJS program in TypeScript compiles with the server's types, and runs. */
export function checkRequiredServer(project: string, specifier: string): void {
  const program = `
    import { type EmbeddedEtcd, startEtcd } from "${specifier}";
    // @ts-expect-error
    const mistyped = () => startEtcd({ memory: 1 });
    startEtcd({ memory: true }).then((etcd: EmbeddedEtcd) => etcd.close().then(() => console.log("closed")));
  `;
  writeFileSync(join(project, "required.cts"), program);
  const compiler = join(repository, "node_modules/typescript/bin/tsc");
  const types = ["--types", "node", "--typeRoots", join(repository, "node_modules/@types")];
  run(
    project,
    process.execPath,
    compiler,
    "--strict",
    "--module",
    "node16",
    "--target",
    "es2023",
    ...types,
    "required.cts",
  );
  strictEqual(run(project, process.execPath, "required.cjs"), "closed\n");
}

/** The programs name the commit that npm has built them from. */
function checkBuild(bin: string, parent: string): void {
  const commit = run(join(parent, "repository"), "git", "rev-parse", "HEAD").slice(0, 12);
  const line = run(parent, join(bin, "etcdctl"), "version").split("\n")[2];
  strictEqual(line, `etcd-ts version: ${versionOf(repository)} (${commit})`);
}

async function intoProject(parent: string, url: string): Promise<void> {
  const project = emptyProject(parent, "from-git");
  await runLong(project, "npm", "install", url);
  await checkPrograms(join(project, "node_modules/.bin"), project);
  checkBuild(join(project, "node_modules/.bin"), parent);
  checkLibrary(project);
  await checkIncludedLibraries(project);
  const megabytes = Number.parseInt(run(project, "du", "-sm", "node_modules"), 10);
  console.log(`the install from git takes ${megabytes} MB`);
  ok(megabytes <= installedMegabytesMax, `${megabytes} MB are more than ${installedMegabytesMax}`);
}

async function globally(parent: string, url: string): Promise<void> {
  const prefix = join(parent, "global");
  await runLong(parent, "npm", "install", "--global", `--prefix=${prefix}`, url);
  await checkPrograms(join(prefix, "bin"), parent);
  checkBuild(join(prefix, "bin"), parent);
}

async function byNpx(parent: string, url: string): Promise<void> {
  // npx keeps what it installs in its cache: this one is thrown away, and shares the downloads.
  const cache = join(parent, "cache");
  mkdirSync(cache);
  symlinkSync(join(run(parent, "npm", "config", "get", "cache").trim(), "_cacache"), join(cache, "_cacache"));
  match(await runLong(parent, "npx", "--yes", `--cache=${cache}`, url, "ctl", "version"), /^etcdctl version: /);
  const [installed = ""] = run(parent, "ls", join(cache, "_npx")).split("\n");
  await checkPrograms(join(cache, "_npx", installed, "node_modules/.bin"), parent);
}

const gitInstalls = { "into a project": intoProject, globally, "by npx": byNpx };

/** Each way builds the project again, which takes about a minute. Without `isAll`, only the first is checked. */
export async function checkGitInstalls(
  checks: Checks,
  parent: string,
  { isAll }: { readonly isAll: boolean },
): Promise<void> {
  const url = gitUrl(parent);
  const ways = Object.entries(gitInstalls).slice(0, isAll ? undefined : 1);
  await Promise.all(ways.map(([name, way]) => checks.run(`from git, ${name}`, () => way(parent, url))));
}

/** Packs what is built, and returns the tarball. */
export async function checkTarball(parent: string): Promise<string> {
  run(repository, process.execPath, "build/scripts/library.js");
  const name = run(repository, "npm", "pack", "--silent", "--ignore-scripts", `--pack-destination=${parent}`).trim();
  const project = install(parent, "from-tarball", join(parent, name));
  await checkPrograms(join(project, "node_modules/.bin"), project);
  checkLibrary(project);
  return join(parent, name);
}

/** `publint` for every tarball; `attw` for those that users import from. All but the client are ES modules only. */
export async function lintTarballs(parent: string, all: readonly string[], imported: readonly string[]): Promise<void> {
  const tools = install(parent, "linters", "publint@0.3.25", "@arethetypeswrong/cli@0.18.5");
  const tool = (name: string, ...args: string[]): Promise<string> =>
    runLong(tools, join(tools, "node_modules/.bin", name), ...args);
  for (const tarball of all) await tool("publint", "run", "--strict", tarball);
  await Promise.all(imported.map((tarball) => tool("attw", "--profile=esm-only", tarball)));
}
