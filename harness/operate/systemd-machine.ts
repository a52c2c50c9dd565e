/**
 * Runs a shell script as root of a small machine whose first process is the system's own systemd. The machine has its
 * own users, mounts, processes, network and control group; it sees the host's `/usr` read-only and none of its units.
 * Needs root, to map a range of user ids, and a checkout that every user may read.
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";

export interface MachineOptions {
  /** Host paths, by the path at which the machine sees them, read-only. */
  readonly mounts: Readonly<Record<string, string>>;
  readonly script: string;
}

/** The machine's root is this user on the host, who may change nothing there. */
const firstId = 1_000_000;
const timeoutMs = 600_000;

const journalUnits = "systemd-journald.service systemd-journald.socket systemd-journald-dev-log.socket";

const scriptUnit = `[Unit]
Wants=systemd-journald.service
After=systemd-journald.service
SuccessAction=exit-force
FailureAction=exit-force
[Service]
Type=oneshot
TimeoutStartSec=240
WorkingDirectory=/root
Environment=PATH=/opt/etcd-ts/bin:/usr/local/bin:/usr/bin:/usr/sbin
ExecStart=/bin/bash -euo pipefail -x /exchange/script
ExecStart=/bin/touch /exchange/succeeded
ExecStopPost=/bin/sh -c 'journalctl --unit=etcd --lines=8 --output=cat >/exchange/journal'
StandardOutput=append:/exchange/log
`;

function bootScript(directory: string, mounts: MachineOptions["mounts"]): string {
  const binds = Object.entries({ ...mounts, "/usr/local/bin/node": process.execPath });
  return `set -eu
cd '${directory}'
mount -t tmpfs -o mode=755 root root
cd root
mkdir -p usr proc sys dev run tmp root exchange var/lib var/log var/tmp etc/systemd/system units old
chmod 1777 tmp var/tmp
for name in bin sbin lib lib64; do ln -s usr/$name $name; done
attach() {
  if [ -d "$1" ]; then mkdir -p ".$2"; else mkdir -p "$(dirname ".$2")"; touch ".$2"; fi
  mount --rbind -o ro "$1" ".$2"
}
attach /usr /usr
mount -t tmpfs -o mode=755 local usr/local
${binds.map(([inside, outside]) => `attach '${outside}' '${inside}'`).join("\n")}
mount --bind ../exchange exchange
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup sys/fs/cgroup
mount -t tmpfs -o mode=755 dev dev
for name in null zero random urandom; do touch dev/$name; mount --bind /dev/$name dev/$name; done
echo root:x:0:0::/root:/bin/sh >etc/passwd
echo root:x:0: >etc/group
printf 'passwd: files systemd\\ngroup: files systemd\\nhosts: files\\n' >etc/nsswitch.conf
echo 127.0.0.1 localhost >etc/hosts
echo 0123456789abcdef0123456789abcdef >etc/machine-id
ln -s ../usr/lib/os-release etc/os-release
mkdir etc/ssl && cp /etc/ssl/openssl.cnf etc/ssl/
for name in ${journalUnits}; do cp /usr/lib/systemd/system/$name units/; done
for name in sysinit basic multi-user network-online shutdown; do echo '[Unit]' >units/$name.target; done
cp exchange/script.service units/
pivot_root . old
umount --lazy /old
exec env -i container=test SYSTEMD_UNIT_PATH=/etc/systemd/system:/run/systemd/transient:/units \\
  /usr/lib/systemd/systemd --unit=script.service
`;
}

/** A new control group below this process's own. */
function makeControlGroup(name: string): string {
  const hierarchy = /^\S+ (\S+) cgroup2 /m.exec(readFileSync("/proc/self/mounts", "utf8"))?.[1];
  const own = /^0::(.*)$/m.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
  if (hierarchy === undefined || own === undefined) throw new Error("control groups of version 2 are needed");
  const group = join(hierarchy, own, name);
  mkdirSync(group);
  for (const file of ["", "cgroup.procs", "cgroup.subtree_control"]) chownSync(join(group, file), firstId, firstId);
  return group;
}

/** After a timeout, the machine's processes outlive the one that was killed for a moment. */
async function emptyControlGroup(group: string): Promise<void> {
  for (let tries = 0; tries < 300; tries++) {
    if (readFileSync(join(group, "cgroup.events"), "utf8").includes("populated 0")) return;
    await setTimeout(100);
  }
}

function removeControlGroup(group: string): void {
  for (const entry of readdirSync(group, { withFileTypes: true })) {
    if (entry.isDirectory()) removeControlGroup(join(group, entry.name));
  }
  rmdirSync(group);
}

/** Undefined if every command succeeds; otherwise the end of the script's output and of the journal. */
export async function runUnderSystemd({ mounts, script }: MachineOptions): Promise<string | undefined> {
  if (process.getuid?.() !== 0) throw new Error("a machine with systemd needs root");
  const directory = mkdtempSync(join(tmpdir(), "etcd-systemd-"));
  const exchange = join(directory, "exchange");
  for (const path of [directory, exchange, join(directory, "root")]) {
    mkdirSync(path, { recursive: true });
    chownSync(path, firstId, firstId);
  }
  writeFileSync(join(directory, "boot"), bootScript(directory, mounts));
  writeFileSync(join(exchange, "script"), script);
  writeFileSync(join(exchange, "script.service"), scriptUnit);
  const group = makeControlGroup(`etcd-systemd-${process.pid}`);
  try {
    const namespaces = "unshare --mount --pid --net --uts --ipc --cgroup --fork --kill-child";
    const waiting = `echo ready; read -r go && exec ${namespaces} sh '${directory}/boot'`;
    const options = { uid: firstId, gid: firstId, cwd: "/", timeout: timeoutMs, killSignal: "SIGKILL" } as const;
    const child = spawn("unshare", ["--user", "sh", "-c", waiting], options);
    let errors = "";
    child.stderr.on("data", (piece) => (errors += piece));
    const closed = once(child, "close");
    await Promise.race([once(child.stdout, "data"), closed]);
    if (child.exitCode !== null) throw new Error(`no user namespace: ${errors}`);
    for (const map of ["uid_map", "gid_map"]) writeFileSync(`/proc/${child.pid}/${map}`, `0 ${firstId} 65536`);
    writeFileSync(join(group, "cgroup.procs"), String(child.pid));
    child.stdin.end("go\n");
    await closed;
    if (existsSync(join(exchange, "succeeded"))) return undefined;
    const tail = (name: string): string =>
      existsSync(join(exchange, name)) ? readFileSync(join(exchange, name), "utf8").slice(-2000) : "";
    return [errors, tail("log"), tail("journal")].join("\n");
  } finally {
    await emptyControlGroup(group);
    removeControlGroup(group);
    rmSync(directory, { recursive: true, force: true });
  }
}
