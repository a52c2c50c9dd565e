import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { cgroupMemoryLimit } from "./cgroup-memory.js";

const none = Number.POSITIVE_INFINITY;
const unlimitedV1 = "9223372036854771712";
const v2 = (top = "/", point = "/cg") =>
  `30 25 0:26 ${top} ${point} rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate`;
const v1 = (top = "/", controllers = "memory") =>
  `40 36 0:36 ${top} /cg/${controllers} rw,relatime - cgroup cgroup rw,${controllers}`;

test.each([
  {
    name: "v2: the limit is on the pod, and the container has a higher one",
    groups: ["0::/kubepods/pod/etcd"],
    mounts: [v2()],
    files: { "kubepods/memory.max": "max", "kubepods/pod/memory.max": 300, "kubepods/pod/etcd/memory.max": 900 },
    limit: 300,
  },
  {
    name: "v2: the own limit is the lowest, and a sibling's does not count",
    groups: ["0::/slice/etcd"],
    mounts: [v2()],
    files: { "slice/memory.max": 900, "slice/etcd/memory.max": 300, "slice/other/memory.max": 100 },
    limit: 300,
  },
  {
    name: "v2: soft limits and reservations are no limit",
    groups: ["0::/etcd"],
    mounts: [v2()],
    files: { "etcd/memory.max": "max", "etcd/memory.high": 300, "etcd/memory.low": 200, "etcd/memory.min": 100 },
    limit: none,
  },
  { name: "v2: in a namespace", groups: ["0::/"], mounts: [v2()], files: { "memory.max": 300 }, limit: 300 },
  {
    name: "v2: names with colons, blanks and backslashes",
    groups: ["0::/a\\x2db.slice/c:d"],
    mounts: [v2("/a\\134x2db.slice", "/cg/my\\040groups")],
    files: { "my groups/c:d/memory.max": 300 },
    limit: 300,
  },
  {
    name: "v2: a mount of another group",
    groups: ["0::/etcd-2"],
    mounts: [v2("/etcd")],
    files: { "memory.max": 300 },
    limit: none,
  },
  {
    name: "v2: a process outside its namespace",
    groups: ["0::/../other"],
    mounts: [v2()],
    files: { "memory.max": 300 },
    limit: none,
  },
  {
    name: "v1: the limit is on the parent, beside a soft limit and an empty v2 hierarchy",
    groups: ["5:cpu:/", "4:memory:/pod/etcd", "0::/"],
    mounts: [v1("/", "cpu"), v1(), v2("/", "/cg/unified")],
    files: {
      "memory/memory.limit_in_bytes": unlimitedV1,
      "memory/pod/memory.limit_in_bytes": 300,
      "memory/pod/etcd/memory.limit_in_bytes": unlimitedV1,
      "memory/pod/etcd/memory.soft_limit_in_bytes": 100,
    },
    limit: 300,
  },
  {
    name: "v1: the container sees only its own group, and the limit is above it",
    groups: ["4:cpu,memory:/pod/etcd"],
    mounts: [v1("/pod/etcd", "cpu,memory")],
    files: {
      "cpu,memory/memory.limit_in_bytes": unlimitedV1,
      "cpu,memory/memory.stat": "cache 1\nhierarchical_memory_limit 300\nhierarchical_memsw_limit 600",
    },
    limit: 300,
  },
  {
    name: "v1: only a soft limit",
    groups: ["4:memory:/"],
    mounts: [v1()],
    files: { "memory/memory.limit_in_bytes": unlimitedV1, "memory/memory.soft_limit_in_bytes": 100 },
    limit: none,
  },
  { name: "no control groups", groups: [], mounts: [], files: {}, limit: none },
])("$name", ({ groups, mounts, files, limit }) => {
  const root = mkdtempSync(join(tmpdir(), "etcd-ts-cgroup-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const write = (path, text) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), `${text}\n`);
  };
  write("proc/self/cgroup", groups.join("\n"));
  write("proc/self/mountinfo", ["22 1 8:1 / / rw - ext4 /dev/sda1 rw", ...mounts].join("\n"));
  for (const [path, text] of Object.entries(files)) write(`cg/${path}`, text);
  expect(cgroupMemoryLimit(root)).toBe(limit);
});
