/**
 * Installs our packages as a user does: packed, each alone in an empty project, without our lockfile, so that every dependency
 * comes in its newest release that our ranges allow. Then each does its work from there: a member runs as a program and
 * embedded, etcdctl and the SDK talk to it. A release of somebody else that breaks new installs is found here and not by their
 * owners.
 *
 * Without `--all` it installs the packages that users import or run, and from git into a project only. With `--sample`
 * it makes the last install alone.
 *
 *   npm run build && node build/tests/e2e/fresh-install.js [--all | --sample]
 */

import { match, strictEqual } from "node:assert";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Checks, report } from "../../harness/checks/checks.js";
import { Member } from "../../harness/member.js";
import { install, pack, run } from "../../harness/packaging/packed.js";
import { repository } from "../../harness/repository.js";
import { checkManagers } from "./install-managers.js";
import { checkGitInstalls, checkRequiredServer, checkTarball, lintTarballs } from "./install-package.js";

interface Lockfile {
  readonly packages: Readonly<Record<string, { readonly version: string }>>;
}

const published = ["api", "backup", "bbolt", "cli", "client", "ctl", "grpc", "raft", "server", "store"];

const embedding = `
  import { startEtcd } from "@etcd-ts/server";

  const etcd = await startEtcd({ dataDir: "embedded" });
  const colors = etcd.client.keyspace("colors/");
  await colors.put("grass", "green");
  console.log((await colors.get("grass")).value);
  await etcd.close();
`;

const calling = `
  import { createRequire } from "node:module";
  import { connect, json } from "@etcd-ts/client";
  import { Etcd3 } from "@etcd-ts/client/compat/etcd3";

  const etcd = connect(process.argv[2]);
  const colors = etcd.keyspace("colors/", json());
  await colors.put("grass", "green");
  const required = createRequire(import.meta.url)("@etcd-ts/client").connect(process.argv[2]);
  console.log((await required.keyspace("colors/").get("grass")).value);
  const client = new Etcd3({ hosts: process.argv[2] });
  console.log(await client.get("colors/grass").json());
  client.close();
`;

/** Compiled by TypeScript as its users set it up. */
const typed = `
  import { connect, json } from "@etcd-ts/client";
  import { Etcd3 } from "@etcd-ts/client/compat/etcd3";
  export const text: string | null = await new Etcd3().get("text");
  const count = await connect().keyspace("counts/", json<number>()).get("visits");
  export const next: number = (count?.value ?? 0) + 1;
`;

function installLibrary(parent: string, name: string, tarball: string): string {
  const project = install(parent, name, tarball);
  run(project, process.execPath, "--input-type=module", "--eval", `await import("@etcd-ts/${name}")`);
  return project;
}

/** Of every package that was installed, for whoever looks for the one that broke. */
function releases(project: string): readonly string[] {
  const { packages } = JSON.parse(readFileSync(join(project, "package-lock.json"), "utf8")) as Lockfile;
  return Object.entries(packages)
    .filter(([path]) => existsSync(join(project, path, "package.json")) && path !== "")
    .map(([path, { version }]) => `${path.replace("node_modules/", "")} ${version}`);
}

/** Runs a program that is written into the project. */
function runScript(project: string, script: string, ...args: string[]): string {
  writeFileSync(join(project, "script.js"), script);
  return run(project, process.execPath, "script.js", ...args);
}

async function checkPrograms(projects: ReadonlyMap<string, string>): Promise<void> {
  const program = (name: string): string =>
    join(projects.get(name) ?? "", "node_modules/@etcd-ts", name, "dist/main.js");
  const directory = projects.get("server") ?? "";
  const member = await Member.start({ name: "fresh", command: [process.execPath, program("server")], directory });
  try {
    const ctl = (...args: string[]): string =>
      run(directory, process.execPath, program("ctl"), `--endpoints=${member.endpoint}`, ...args);
    strictEqual(ctl("put", "color", "green"), "OK\n");
    strictEqual(ctl("get", "color"), "color\ngreen\n");
    strictEqual(runScript(projects.get("client") ?? "", calling, member.endpoint), '"green"\ngreen\n');
  } finally {
    await member.close();
  }
}

/** With the types of Node, which every program for Node that is written in TypeScript has. */
function checkTypes(project: string): void {
  writeFileSync(join(project, "typed.ts"), typed);
  const compiler = join(repository, "node_modules/typescript/bin/tsc");
  const types = ["--types", "node", "--typeRoots", join(repository, "node_modules/@types")];
  const options = ["--strict", "--noEmit", "--module", "nodenext", "--target", "es2023", ...types];
  run(project, process.execPath, compiler, ...options, "typed.ts");
}

async function checkPackages(checks: Checks, parent: string, { isAll }: { readonly isAll: boolean }): Promise<void> {
  const tarballs = pack(parent, published);
  const projects = new Map<string, string>();
  for (const [name, file] of tarballs) {
    if (!isAll && !["server", "client", "ctl"].includes(name)) continue;
    await checks.run(`@etcd-ts/${name} alone`, () => projects.set(name, installLibrary(parent, name, file)));
  }
  const server = projects.get("server") ?? "";
  console.log(`with ${releases(server).join(", ")}`);
  await checks.run("an embedded member", () => strictEqual(runScript(server, embedding), "green\n"));
  await checks.run("the server's types in CommonJS", () => checkRequiredServer(server, "@etcd-ts/server"));
  await checks.run("the programs", () => checkPrograms(projects));
  await checks.run("the SDK's check for other systems", () => {
    const script = readFileSync(join(repository, "tests/e2e/packed-sdk.mjs"), "utf8");
    match(runScript(projects.get("client") ?? "", script, join(repository, "bin/etcd")), /^the SDK works/);
  });
  await checks.run("the client's types", () => checkTypes(projects.get("client") ?? ""));
  let tarball = "";
  await checks.run("the tarball of etcd-ts, publint and attw", async () => {
    tarball = await checkTarball(parent);
    const imported = isAll ? [tarball, tarballs.get("client") ?? "", tarballs.get("server") ?? ""] : [tarball];
    await lintTarballs(parent, [tarball, ...tarballs.values()], imported);
  });
  await checkManagers(checks, parent, { "@etcd-ts/client": tarballs.get("client") ?? "", "etcd-ts": tarball });
}

const { values } = parseArgs({ options: { all: { type: "boolean" }, sample: { type: "boolean" } } });
const isAll = values.all === true;
const parent = mkdtempSync(join(tmpdir(), "etcd-fresh-install-"));
try {
  const checks = new Checks();
  if (values.sample !== true) await checkPackages(checks, parent, { isAll });
  await checkGitInstalls(checks, parent, { isAll });
  process.exitCode = report(checks);
} finally {
  rmSync(parent, { recursive: true, force: true });
}
