/** Runs a program in control groups with a container's limits. It needs Linux, and the right to create groups. */

import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";

export interface ContainerLimits {
  /** Default: all. */
  readonly cores?: number;
  readonly memoryBytes: number;
}

export interface Container {
  /** The command that runs `command` within the limits, in the same process. */
  wrap(command: readonly string[]): readonly string[];
  /** To be called when its processes have ended. */
  remove(): void;
}

const root = "/sys/fs/cgroup";
/** The period of Docker and Kubernetes. */
const periodUs = 100_000;

export function createContainer({ cores = availableParallelism(), memoryBytes }: ContainerLimits): Container {
  const name = `etcd-bench-${process.pid}`;
  const quotaUs = Math.round(cores * periodUs);
  // In version 2 a group with processes cannot have limited children, so the new group is not below this process's.
  const groups: Readonly<Record<string, Readonly<Record<string, string>>>> = existsSync(`${root}/cgroup.controllers`)
    ? { [join(root, name)]: { "cpu.max": `${quotaUs} ${periodUs}`, "memory.max": `${memoryBytes}` } }
    : {
        [join(ownGroup("cpu"), name)]: { "cpu.cfs_period_us": `${periodUs}`, "cpu.cfs_quota_us": `${quotaUs}` },
        [join(ownGroup("memory"), name)]: { "memory.limit_in_bytes": `${memoryBytes}` },
      };
  for (const [directory, files] of Object.entries(groups)) {
    mkdirSync(directory);
    for (const [file, text] of Object.entries(files)) writeFileSync(join(directory, file), text);
  }
  const directories = Object.keys(groups);
  const enter = ["sh", "-c", 'echo $$ > "$0/cgroup.procs" && exec "$@"'];
  return {
    wrap: (command) => [...directories.flatMap((directory) => [...enter, directory]), ...command],
    remove() {
      for (const directory of directories) rmdirSync(directory);
    },
  };
}

/** Limits a running process to a part of a core. Returns a function to call when it has ended. */
export function limitCpu(pid: number, cores: number): () => void {
  const name = `etcd-bench-cpu-${pid}`;
  const quotaUs = Math.round(cores * periodUs);
  const isVersion2 = existsSync(`${root}/cgroup.controllers`);
  const directory = join(isVersion2 ? root : ownGroup("cpu"), name);
  mkdirSync(directory);
  if (isVersion2) writeFileSync(join(directory, "cpu.max"), `${quotaUs} ${periodUs}`);
  else writeFileSync(join(directory, "cpu.cfs_quota_us"), `${quotaUs}`);
  writeFileSync(join(directory, "cgroup.procs"), `${pid}`);
  return () => rmdirSync(directory);
}

/** The directory of this process's group in a hierarchy of version 1. */
function ownGroup(controller: string): string {
  const lines = readFileSync("/proc/self/cgroup", "utf8").split("\n");
  const own = lines.map((line) => line.split(":")).find(([, names]) => names?.split(",").includes(controller));
  return join(root, controller, own?.[2] ?? "");
}
