import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { usableCores } from "./cores.js";

const v2 = (pod, container) => ({
  "proc/self/cgroup": "0::/pod/etcd",
  "proc/self/mountinfo": "30 25 0:26 / /cg rw - cgroup2 cgroup2 rw",
  "cg/pod/cpu.max": `${pod} 100000`,
  "cg/pod/etcd/cpu.max": `${container} 100000`,
});
const v1 = (quota) => ({
  "proc/self/cgroup": "5:cpuset:/other\n4:cpu,cpuacct:/etcd",
  "proc/self/mountinfo": "40 36 0:36 / /cg/cpu rw - cgroup cgroup rw,cpu,cpuacct",
  "cg/cpu/etcd/cpu.cfs_quota_us": quota,
  "cg/cpu/etcd/cpu.cfs_period_us": 50000,
});

test.each([
  ["no control groups", {}, 8],
  ["v2 without a quota", v2("max", "max"), 8],
  ["v2 with a quota on the container", v2("max", 350000), 3],
  ["v2 with a lower quota on the pod", v2(200000, 400000), 2],
  ["v2 with a quota above the affinity", v2("max", 1600000), 8],
  ["v2 with half a core", v2("max", 50000), 1],
  ["v1 without a quota", v1(-1), 8],
  ["v1 with a quota", v1(200000), 4],
])("the cores of a process that may run on eight: %s", (_name, files, cores) => {
  const root = mkdtempSync(join(tmpdir(), "cores-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), `${text}\n`);
  }
  expect(usableCores(root, 8)).toBe(cores);
});
