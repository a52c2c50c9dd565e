/**
 * The memory limit that Linux enforces on this process: the lowest hard limit of its control group and of the groups
 * above it. `process.constrainedMemory()` reads only the process's own group, and so misses the limit of a pod or a
 * systemd slice. It also takes a soft limit (`memory.high`, `memory.soft_limit_in_bytes`) for a hard one.
 *
 * Source: Linux Documentation/admin-guide/cgroup-v2.rst, cgroup-v1/memory.rst.
 */

import { cgroupsOf, linesOf } from "../cgroups.js";

/** In bytes; Infinity when there is none, or it cannot be read. `root` is put before every path. */
export function cgroupMemoryLimit(root = ""): number {
  const limits = cgroupsOf("memory", root).flatMap(({ directory, isV1 }) =>
    isV1 ? limitsV1(directory) : [bytesOf(linesOf(`${directory}/memory.max`)[0])],
  );
  return Math.min(...limits);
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
