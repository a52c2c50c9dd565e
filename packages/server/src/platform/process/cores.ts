/**
 * The cores that this process may use. `availableParallelism` follows the affinity mask, but on Node 20 it ignores CPU
 * quotas.
 *
 * Source: Linux Documentation/admin-guide/cgroup-v2.rst, scheduler/sched-bwc.rst.
 */

import { availableParallelism } from "node:os";
import { cgroupsOf, linesOf } from "../cgroups.js";

/** Whole cores, and at least one. `root` is put before every path. */
export function usableCores(root = "", affinityCores: number = availableParallelism()): number {
  const quotas = cgroupsOf("cpu", root).map(({ directory, isV1 }) => {
    const files = isV1 ? ["cpu.cfs_quota_us", "cpu.cfs_period_us"] : ["cpu.max"];
    const [quotaUs, periodUs] = files.flatMap((file) => linesOf(`${directory}/${file}`)[0]?.split(" "));
    const cores = Number(quotaUs) / Number(periodUs);
    // No quota is `max` in version 2, and -1 in version 1.
    return cores > 0 ? cores : Number.POSITIVE_INFINITY;
  });
  return Math.max(1, Math.floor(Math.min(affinityCores, ...quotas)));
}
