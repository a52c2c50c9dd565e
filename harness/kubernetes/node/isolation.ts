/**
 * Keeps a Kubernetes node away from the machine that it runs on. The node has its own network, mounts, process ids and
 * host name, and cgroups that are children of the caller's. It sees the root file system, /sys and the machine's kernel
 * settings read-only.
 */

import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { accessSync, constants, mkdirSync, mkdtempSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { repository } from "../../repository.js";

/** A cgroup v1 hierarchy. */
export interface Hierarchy {
  /** As `mount` takes them, such as `cpu,cpuacct` or `none,name=systemd`. */
  readonly options: string;
  readonly mountPoint: string;
  /** The directory of this process's cgroup. */
  readonly own: string;
}

const namespaces = ["--net", "--mount", "--pid", "--uts", "--ipc", "--cgroup", "--fork", "--mount-proc"];
/** Names the mount namespace of the machine. */
const outsideVariable = "ETCD_TS_NODE_OUTSIDE";
/** The kubelet and containerd have fixed paths in these, so the node gets empty ones. */
const hiddenDirectories = ["/run", "/var/lib", "/var/log"];
const controllers = ["cpu", "cpuacct", "cpuset", "memory", "devices", "freezer", "pids"];

/** The kubelet insists on these values, which hold for the whole machine. It reads them from plain files instead. */
const kubeletSettings = {
  "vm/overcommit_memory": 1,
  "vm/panic_on_oom": 0,
  "kernel/panic": 10,
  "kernel/panic_on_oops": 1,
  "kernel/keys/root_maxkeys": 1_000_000,
  "kernel/keys/root_maxbytes": 25_000_000,
};

/**
 * Takes the directory and the cgroups. It acts when its input ends, which the kernel sees to even if this process is
 * killed. Killing the first process of a PID namespace kills all the others, and the mounts and the network end with them.
 */
const cleanUpScript = `
cat >/dev/null
directory=$1
shift
for group; do
  attempt=0
  while [ -d "$group" ] && ! find "$group" -depth -type d -exec rmdir {} + 2>/dev/null; do
    kill -KILL $(cat "$group/cgroup.procs") 2>/dev/null
    attempt=$((attempt + 1))
    [ $attempt -lt 600 ] || { echo "cannot remove $group" >&2; exit 1; }
    sleep 0.2
  done
done
rm -rf --one-file-system "$directory"`;

/** Why no node can run on this machine, if that is so. */
export function obstacle(): string | undefined {
  if (process.platform !== "linux" || process.getuid?.() !== 0) return "a kubelet needs root on Linux";
  const found = hierarchies();
  const missing = controllers.find((name) => !found.some(({ options }) => options.split(",").includes(name)));
  if (missing !== undefined) return `the node needs cgroup v1, and this machine has no hierarchy for ${missing}`;
  const readOnly = found.find(({ own }) => !isWritable(own));
  if (readOnly !== undefined) return `no cgroup can be created in ${readOnly.own}`;
  for (const path of [repository, process.execPath, tmpdir()]) {
    const hidden = hiddenDirectories.find((directory) => `${path}/`.startsWith(`${directory}/`));
    if (hidden !== undefined) return `${path} lies in ${hidden}, which the node does not see`;
  }
  const { status, stderr, error } = spawnSync("unshare", [...namespaces, "ip", "link", "add", "type", "bridge"]);
  if (status !== 0) return `namespaces with a network bridge cannot be created: ${error?.message ?? stderr}`.trim();
  return undefined;
}

/**
 * Runs a program in new namespaces and cgroups, with an empty directory as its working directory, and returns whether it
 * succeeded. The program must call `confine` first. Its processes, cgroups and directory are removed however it or the
 * caller ends. A signal ends the caller only after that. `onStart` gets the directory, and the words that make a further
 * command run in the same namespaces.
 */
export async function runIsolated(
  command: readonly string[],
  logDirectory: string,
  onStart?: (directory: string, enter: readonly string[]) => void,
): Promise<boolean> {
  const directory = mkdtempSync(join(tmpdir(), "etcd-node-"));
  const groups = hierarchies().map(({ own }) => join(own, basename(directory)));
  // In a session of its own, it survives a signal to the caller's process group.
  const cleaner = spawn("sh", ["-c", cleanUpScript, "sh", directory, ...groups], {
    stdio: ["pipe", "ignore", "inherit"],
    detached: true,
  });
  const cleaned = once(cleaner, "exit");
  let interruption: NodeJS.Signals | undefined;
  const interrupt = (signal: NodeJS.Signals): void => {
    interruption = signal;
    cleaner.stdin.end();
  };
  const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
  // Other modules of the harness exit at once on a signal.
  for (const signal of signals) process.removeAllListeners(signal).on(signal, interrupt);
  try {
    for (const group of groups) createGroup(group);
    const enter = `${groups.map((_, i) => `echo $$ >"\${${i + 1}}/cgroup.procs"`).join(" && ")} && shift ${groups.length} && exec "$@"`;
    // This shell stays as the first process, which has to reap the containers' orphans.
    const init = ["sh", "-c", '"$@"; exit', "sh"];
    const variables = { PATH: process.env["PATH"], [outsideVariable]: readlinkSync("/proc/self/ns/mnt") };
    const child = spawn("sh", ["-c", enter, "sh", ...groups, "unshare", ...namespaces, ...init, ...command], {
      cwd: directory,
      stdio: ["ignore", "inherit", "inherit"],
      env: variables,
    });
    onStart?.(directory, [
      ...["nsenter", `--target=${child.pid}`, "--all", `--pid=/proc/${child.pid}/ns/pid_for_children`],
      ...["env", "-i", `--chdir=${directory}`, ...Object.entries(variables).map((pair) => pair.join("="))],
    ]);
    const [code] = await once(child, "exit");
    spawnSync("cp", ["--recursive", "--no-target-directory", join(directory, "logs"), logDirectory]);
    return code === 0;
  } finally {
    cleaner.stdin.end();
    const [code] = await cleaned;
    for (const signal of signals) process.off(signal, interrupt);
    if (interruption !== undefined) process.kill(process.pid, interruption);
    assert.equal(code, 0, "the node was not removed completely");
  }
}

/** Whether `runIsolated` has started this process. */
export function isIsolated(): boolean {
  const outside = process.env[outsideVariable];
  if (outside !== undefined) assert.notEqual(readlinkSync("/proc/self/ns/mnt"), outside);
  return outside !== undefined;
}

/** Makes all but the working directory, the node's own cgroups and its network settings read-only. Returns that directory. */
export function confine(): string {
  assert(isIsolated());
  const directory = process.cwd();
  const mount = (...words: string[]): void => void execFileSync("mount", ["--no-mtab", ...words]);
  const found = hierarchies();
  mount("--bind", directory, directory);
  process.chdir(directory);
  for (const hidden of hiddenDirectories) mount("--types=tmpfs", "none", hidden);
  mount("--types=sysfs", "--options=ro", "none", "/sys");
  mount("--types=tmpfs", "none", "/sys/fs/cgroup");
  for (const { options, mountPoint } of found) {
    mkdirSync(mountPoint);
    mount("--types=cgroup", `--options=${options}`, "none", mountPoint);
  }
  mount("--bind", "/proc/sys", "/proc/sys");
  mount("--bind", "/proc/sys/net", "/proc/sys/net");
  for (const [name, value] of Object.entries(kubeletSettings)) {
    const file = join("/run", basename(name));
    writeFileSync(file, `${value}\n`);
    mount("--bind", file, `/proc/sys/${name}`);
  }
  for (const path of ["/proc/sys", "/"]) mount("--options=remount,bind,ro", path);
  // The kubelet needs shared mounts. `unshare` has made them private, so they share nothing with the machine's.
  mount("--make-rshared", "/");
  return directory;
}

export function hierarchies(): readonly Hierarchy[] {
  return [...readFileSync("/proc/self/cgroup", "utf8").matchAll(/^\d+:([^:]+):(.*)$/gm)].map(([, names = "", path]) => {
    const mountPoint = `/sys/fs/cgroup/${names.replace("name=", "")}`;
    return { options: names.startsWith("name=") ? `none,${names}` : names, mountPoint, own: mountPoint + path };
  });
}

export function createGroup(group: string): void {
  mkdirSync(group);
  if (!group.startsWith("/sys/fs/cgroup/cpuset/")) return;
  // A new cpuset has no processors and no memory, and takes no process until it has both.
  for (const file of ["cpuset.cpus", "cpuset.mems"])
    writeFileSync(join(group, file), readFileSync(join(group, "..", file)));
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}
