/**
 * Checks a release's image without a container runtime, for release.ts. Each program is PID 1 in the unpacked layer, which
 * is read-only except for the data directory, and has the image's variables.
 */

import assert from "node:assert/strict";
import { type ChildProcess, execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { connect } from "node:net";
import { basename, dirname, join } from "node:path";
import { pipeline } from "node:stream";
import { createServer } from "node:tls";
import { build } from "@etcd-ts/api/build";
import { MockS3, s3Environment } from "../../harness/backups/mock-s3.js";
import { Authority } from "../../harness/certificates/authority.js";
import type { Checks } from "../../harness/checks/checks.js";
import { until } from "../../harness/cluster/cluster.js";
import { imageNames } from "../../harness/packaging/image-names.js";
import { freePort } from "../../harness/ports.js";

const waitMsMax = 120_000;
const data = "/var/lib/etcd";

interface Container {
  readonly child: ChildProcess;
  readonly ended: Promise<{ readonly code: number | null; readonly output: string }>;
}

const shell = (cwd: string, script: string): string => execFileSync("sh", ["-ec", script], { cwd, encoding: "utf8" });

/** `directory` must not exist, and the caller removes it. */
export async function checkImage(checks: Checks, file: string, directory: string): Promise<void> {
  const root = join(directory, "root");
  mkdirSync(root, { recursive: true });
  execFileSync("tar", ["--extract", `--file=${file}`], { cwd: directory });
  shell(directory, "gunzip layer.tar.gz; tar --extract --file=layer.tar --directory=root");
  await checks.run("the image's checksums, names and modes", () => checkLayout(file, directory));
  await checks.run("the licences and sources of Debian's packages", () => checkLicenses(root));
  await checks.run("the image's authorities, read-only root and signals", () => checkPrograms(root));
}

function checkLayout(file: string, directory: string): void {
  const read = (name: string) => JSON.parse(readFileSync(join(directory, name), "utf8"));
  shell(dirname(file), `grep -F ${basename(file)} SHA256SUMS | sha256sum --check - ${basename(file)}.sha256`);
  assert.deepEqual(read("manifest.json")[0].RepoTags, Object.values(imageNames(build.version)));
  const digest = shell(directory, "sha256sum layer.tar").split(" ")[0];
  assert.deepEqual(read("config.json").rootfs.diff_ids, [`sha256:${digest}`]);
  const entries = shell(directory, "tar --list --verbose --numeric-owner --file=layer.tar").trim().split("\n");
  const unusual = entries.filter((entry) => !/^([-dh]rwxr-xr-x|[-h]rw-r--r--|lrwxrwxrwx) 0\/0 /.test(entry));
  assert.deepEqual(
    unusual.map((entry) => entry.replace(/ .* /, " ")),
    ["drwx------ ./root/", "drwxrwxrwt ./tmp/", "drwxrwxrwt ./var/tmp/"],
  );
}

function checkLicenses(root: string): void {
  const packages: readonly string[] =
    readFileSync(join(root, "var/lib/dpkg/status"), "utf8").match(/(?<=^Package: ).*/gm) ?? [];
  assert(packages.includes("libc6"));
  const sources = readFileSync(join(root, "usr/share/doc/SOURCES"), "utf8");
  for (const name of packages) {
    assert(existsSync(join(root, "usr/share/doc", name, "copyright")) && sources.includes(`\n${name} `), name);
  }
  assert(existsSync(join(root, "usr/share/common-licenses/GPL-3")));
}

/** The member and the mock of S3 have a certificate whose authority is known only to the image's list. */
async function checkPrograms(root: string): Promise<void> {
  const authority = new Authority(join(root, "etc"), "authority");
  const { certificate, key } = authority.sign("server", ["localhost"]);
  appendFileSync(join(root, "etc/ssl/certs/ca-certificates.crt"), readFileSync(authority.certificate));
  const s3 = await MockS3.start();
  const s3Port = Number(/\d+$/.exec(s3.url(""))?.[0]);
  const secureS3 = createServer({ cert: readFileSync(certificate), key: readFileSync(key) }, (socket) =>
    pipeline(socket, connect(s3Port, "127.0.0.1"), socket, () => {}),
  );
  const [port, url] = [await freePort(), `https://localhost:${await freePort()}`];
  await once(secureS3.listen(port, "127.0.0.1"), "listening");
  const member = start(root, [
    ...["etcd", `--listen-client-urls=${url}`, `--advertise-client-urls=${url}`, "--data-dir=own"],
    ...[`--cert-file=${certificate.slice(root.length)}`, `--key-file=${key.slice(root.length)}`],
    `--listen-peer-urls=http://127.0.0.1:${await freePort()}`,
    `--backup-url=${s3.url("image").replace(/http:.*/, `https://localhost:${port}`)}`,
  ]);
  try {
    const etcdctl = `etcdctl --endpoints=${url} --dial-timeout=1m --command-timeout=1m`;
    assert.deepEqual(await start(root, ["sh", "-c", `${etcdctl} put a 1`]).ended, { code: 0, output: "OK\n" });
    await until("backup", waitMsMax / 2, async () => s3.objects.size > 0 || undefined);
    assert.equal(await stop(start(root, `${etcdctl} watch a`.split(" "))), 143);
    // It waits for the member's lock.
    assert.equal(await stop(start(root, ["etcdutl", "defrag", "--data-dir=own", "--timeout=0"])), 143);
    assert.equal(await stop(member), 0);
  } finally {
    member.child.kill("SIGKILL");
    await member.ended;
    secureS3.close();
    s3.close();
  }
}

function start(root: string, command: readonly string[]): Container {
  const { Env, WorkingDir } = JSON.parse(readFileSync(join(root, "../config.json"), "utf8")).config;
  const script = `
    mount --bind "$0" "$0"
    mount --bind "$0${data}" "$0${data}"
    mount --rbind /dev "$0/dev"
    mount --types proc none "$0/proc"
    mount --options remount,bind,ro "$0"
    exec unshare --root="$0" --wd=${WorkingDir} env "$@"`;
  const words = ["--map-root-user", "--mount", "--pid", "--kill-child", "sh", "-ec", script, root, ...Env, ...command];
  const child = execFile("unshare", words, { env: s3Environment, timeout: waitMsMax, killSignal: "SIGKILL" });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream?.on("data", (text: string) => (output += text));
  return { child, ended: once(child, "close").then(([code]) => ({ code, output })) };
}

/** Returns the exit code. PID 1 loses a signal that comes before it listens, so the signal is repeated. */
async function stop({ child, ended }: Container): Promise<number | null> {
  const script = `kill $(cat /proc/${child.pid}/task/${child.pid}/children)`;
  const timer = setInterval(() => execFile("sh", ["-c", script]), 500);
  const { code } = await ended.finally(() => clearInterval(timer));
  return code;
}
