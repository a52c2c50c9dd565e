/**
 * Unpacks the archive of `npm run release` into a directory that holds nothing but a C library and a shell, makes that the
 * root, and runs there what the manifests in `deploy/` describe: the members of a composition and of a stateful set, with
 * their own commands and variables. Each member has an address of its own in place of a container's. Then checks the image.
 *
 *   npm run release && node build/tests/e2e/release.js
 */

import { match, ok, strictEqual } from "node:assert";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { build, formatBuild } from "@etcd-ts/api/build";
import { parse } from "yaml";
import { Checks, report } from "../../harness/checks/checks.js";
import { until } from "../../harness/cluster/cluster.js";
import { environmentOf, filesOf, objectsIn, secret, statefulSetIn } from "../../harness/kubernetes/objects.js";
import { repository } from "../../harness/repository.js";
import { checkImage } from "./release-image.js";

interface Composition {
  readonly services: Readonly<Record<string, { readonly environment: Readonly<Record<string, string>> }>>;
}

/** Host name to the variables of its container. */
type Containers = ReadonlyMap<string, Readonly<Record<string, string>>>;

const readyTimeoutMs = 60_000;
const root = mkdtempSync(join(tmpdir(), "etcd-release-"));
/** Loopback addresses that nobody else uses: a container listens at fixed ports. */
const network = `127.${1 + (process.pid % 250)}.${1 + (Math.floor(process.pid / 250) % 250)}`;

function manifest(name: string): string {
  return readFileSync(join(repository, "deploy", name), "utf8");
}

function composition(): Containers {
  const { services } = parse(manifest("compose.yaml"), { merge: true }) as Composition;
  return new Map(Object.entries(services).map(([name, { environment }]) => [name, environment]));
}

/** Also writes the files that the pods mount. */
function statefulSet(): Containers {
  const objects = [...objectsIn(manifest("kubernetes.yaml")), secret("etcd-join", { token: "0123456789abcdef" })];
  const { metadata, spec } = statefulSetIn(objects);
  for (const [path, content] of filesOf(spec.template.spec, objects)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), content);
  }
  const containers = new Map<string, Record<string, string>>();
  for (let i = 0; i < spec.replicas; i++) {
    const pod = { name: `${metadata.name}-${i}`, namespace: "default" };
    containers.set(`${pod.name}.${spec.serviceName}`, environmentOf(spec.template.spec.containers[0], pod, objects));
  }
  return containers;
}

/** The archive, installed as docs/operations says, and of the system what Node and the launchers ask for. */
function fillRoot(): void {
  for (const name of ["usr/local/bin", "bin", "etc", "tmp", "var/lib"]) {
    mkdirSync(join(root, name), { recursive: true });
  }
  const page = readFileSync(join(repository, "docs/operations/archive.md"), "utf8");
  const commands = /^```sh\n(.*?)^```$/ms.exec(page)?.[1] ?? "exit 1";
  const script = commands.replace(/\/(opt|usr)\//g, `${root}/$1/`).replaceAll("linux-x64", `linux-${process.arch}`);
  execFileSync("sh", ["-euc", script], { cwd: join(repository, "build/release") });
  const tools = ["sh", "readlink"].map((name) => execFileSync("which", [name], { encoding: "utf8" }).trim());
  for (const tool of tools) copyFileSync(tool, join(root, "bin", tool.replace(/^.*\//, "")));
  const needed = execFileSync("ldd", [join(root, "opt/etcd-ts/lib/node"), ...tools], { encoding: "utf8" });
  for (const [path] of needed.matchAll(/\/\S+\.so\S*/g)) {
    if (path.startsWith(root)) continue;
    mkdirSync(dirname(join(root, path)), { recursive: true });
    copyFileSync(path, join(root, path));
  }
}

function inRoot(program: string, ...args: string[]): [string, string[]] {
  return ["unshare", ["--user", "--map-root-user", `--root=${root}`, `/usr/local/bin/${program}`, ...args]];
}

function call(program: string, ...args: string[]): string {
  const [command, words] = inRoot(program, ...args);
  return execFileSync(command, words, { encoding: "utf8", env: {} });
}

async function runCluster(containers: Containers): Promise<void> {
  const hosts = [...containers.keys()].map((name, i) => ({ name, address: `${network}.${i + 1}` }));
  writeFileSync(
    join(root, "etc/hosts"),
    hosts.map(({ name, address }) => `${address} ${name} ${name}.default.svc\n`).join(""),
  );
  const members: ChildProcess[] = [];
  try {
    for (const { name, address } of hosts) {
      const environment = Object.entries(containers.get(name) ?? {}).map(([variable, value]) =>
        variable === "ETCD_DATA_DIR" ? [variable, `/var/lib/${name}`] : [variable, value.replace("0.0.0.0", address)],
      );
      const [command, words] = inRoot("etcd");
      members.push(
        spawn(command, words, {
          env: { ...Object.fromEntries(environment), ETCD_LOG_LEVEL: "error" },
          stdio: ["ignore", "ignore", "inherit"],
        }),
      );
    }
    const [first = "", second = ""] = hosts.map(({ name }) => `--endpoints=${name}:2379`);
    // The first call waits until there is a majority.
    strictEqual(call("etcdctl", first, `--command-timeout=${readyTimeoutMs}ms`, "put", "color", "green"), "OK\n");
    // With `--join`, the members that did not found the cluster may still be on their way in.
    const voters = (): number => call("etcdctl", first, "member", "list").match(/, started, .*, false$/gm)?.length ?? 0;
    await until("complete cluster", readyTimeoutMs, async () => voters() === hosts.length || undefined);
    strictEqual(call("etcdctl", second, "get", "color"), "color\ngreen\n");
    const states = call("etcdctl", first, "endpoint", "health", "--cluster").trim().split("\n");
    strictEqual(states.length, hosts.length);
    call("etcdctl", first, "snapshot", "save", "/tmp/saved.db");
  } finally {
    const ends = members.map((member) => (member.exitCode === null ? once(member, "exit") : []));
    for (const member of members) member.kill();
    await Promise.all(ends);
  }
  // As Go's: what it was asked to end by, once all is written.
  for (const { signalCode } of members) strictEqual(signalCode, "SIGTERM");
}

function checkVersions(): void {
  match(call("etcd", "--version"), /^etcd Version: 3\.7\.5\n/);
  for (const tool of ["etcdctl", "etcdutl"])
    strictEqual(
      call(tool, "version"),
      `${tool} version: 3.7.5\nAPI version: 3.7\netcd-ts version: ${formatBuild(build)}\n`,
    );
}

function checkLicenses(): void {
  const licenses = readFileSync(join(root, "opt/etcd-ts/THIRD-PARTY-LICENSES"), "utf8");
  for (const text of ["The OpenLDAP Public License", "Yann Collet", "Node.js is licensed"])
    ok(licenses.includes(text), text);
  if (!existsSync(join(root, "opt/etcd-ts/lib/libgcc_s.so.1"))) return;
  for (const text of ["GCC RUNTIME LIBRARY EXCEPTION", "GNU GENERAL PUBLIC LICENSE"]) ok(licenses.includes(text), text);
}

try {
  fillRoot();
  const checks = new Checks();
  await checks.run("versions", checkVersions);
  await checks.run("the licences of the native code", checkLicenses);
  await checks.run("the compose file's cluster", () => runCluster(composition()));
  await checks.run("the StatefulSet's cluster", () => runCluster(statefulSet()));
  await checks.run("restoring a snapshot", () => {
    match(call("etcdutl", "snapshot", "status", "/tmp/saved.db", "-w", "json"), /"totalKey":1,/);
    call("etcdutl", "snapshot", "restore", "/tmp/saved.db", "--data-dir=/var/lib/restored");
  });
  const image = join(repository, `build/release/etcd-ts-${build.version}-linux-${process.arch}.image.tar`);
  if (existsSync(image)) await checkImage(checks, image, join(root, "image"));
  else console.log("The image is not checked, because the release has none.");
  process.exitCode = report({ ...checks, skipped: existsSync(image) ? 0 : 1 });
} finally {
  rmSync(root, { recursive: true, force: true });
}
