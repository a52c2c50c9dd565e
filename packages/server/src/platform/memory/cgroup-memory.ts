/**
 * The memory limit that Linux enforces on this process: the lowest hard limit of its control group and of the groups
 * above it. `process.constrainedMemory()` reads only the process's own group, and so misses the limit of a pod or a
 * systemd slice. It also takes a soft limit (`memory.high`, `memory.soft_limit_in_bytes`) for a hard one.
 *
 * Source: Linux Documentation/admin-guide/cgroup-v2.rst, cgroup-v1/memory.rst; proc_pid_mountinfo(5); cgroups(7).
 */

import { readFileSync } from "node:fs";

/** In bytes; Infinity when there is none, or it cannot be read. `root` is put before every path. */
export function cgroupMemoryLimit(root = ""): number {
  const groups = linesOf(`${root}/proc/self/cgroup`).map((line) => /^\d+:([^:]*):(.*)$/.exec(line) ?? []);
  const pathV1 = groups.find(([, controllers]) => controllers?.split(",").includes("memory"))?.[2];
  const pathV2 = groups.find(([, controllers]) => controllers === "")?.[2];
  const limits: number[] = [];
  for (const line of linesOf(`${root}/proc/self/mountinfo`)) {
    const [, top = "", point = "", type, options = ""] =
      /^\S+ \S+ \S+ (\S+) (\S+) .* - (\S+) \S* (\S+)$/.exec(line) ?? [];
    const isV1 = type === "cgroup" && options.split(",").includes("memory");
    const path = isV1 ? pathV1 : type === "cgroup2" ? pathV2 : undefined;
    if (path === undefined) continue;
    for (const directory of visibleGroups(root + unescaped(point), unescaped(top), path)) {
      limits.push(...(isV1 ? limitsV1(directory) : [bytesOf(linesOf(`${directory}/memory.max`)[0])]));
    }
  }
  return Math.min(...limits);
}

/** The directories of the group `path` and of its ancestors, in a mount at `point` that shows the group `top`. */
function visibleGroups(point: string, top: string, path: string): readonly string[] {
  const namesOf = (text: string): string[] => text.split("/").filter((name) => name !== "");
  const above = namesOf(top);
  const names = namesOf(path);
  // The mount shows another part of the hierarchy, whose limits are not this process's.
  if (above.some((name, i) => name !== names[i]) || names.includes("..", above.length)) return [];
  const below = names.slice(above.length);
  return [point, ...below.map((_, i) => [point, ...below.slice(0, i + 1)].join("/"))];
}

/** The kernel's own minimum also covers the ancestors that a container cannot see. */
function limitsV1(directory: string): readonly number[] {
  const inherited = linesOf(`${directory}/memory.stat`).find((line) => line.startsWith("hierarchical_memory_limit "));
  return [bytesOf(linesOf(`${directory}/memory.limit_in_bytes`)[0]), bytesOf(inherited?.split(" ")[1])];
}

/** No limit is `max` in version 2, and a number near 2^63 in version 1. */
function bytesOf(text: string | undefined): number {
  const bytes = Number(text);
  return Number.isSafeInteger(bytes) && bytes > 0 ? bytes : Number.POSITIVE_INFINITY;
}

/** mountinfo writes blanks and backslashes in octal. */
function unescaped(path: string): string {
  return path.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}

/** None when the file is missing or unreadable, as on other systems and at the top of a hierarchy. */
function linesOf(path: string): readonly string[] {
  try {
    return readFileSync(path, "utf8").split("\n");
  } catch {
    return [];
  }
}
