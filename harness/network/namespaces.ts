/** Runs a soak again in namespaces of its own, so that nothing it does reaches the machine's network or outlives it. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readlinkSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** Names the network namespace of the machine. */
const outsideVariable = "ETCD_SOAK_OUTSIDE";

/** Whether `runInNamespaces` has started this process, which may then change the network's settings. */
export function isInNamespaces(): boolean {
  const outside = process.env[outsideVariable];
  if (outside !== undefined) assert.notEqual(readlinkSync("/proc/self/ns/net"), outside);
  return outside !== undefined;
}

/**
 * Runs this program with other arguments, and returns whether it succeeded. `etcFiles` take the place of the files of those
 * names in /etc. Needs Linux, `unshare` and `ip`.
 */
export function runInNamespaces(words: readonly string[], etcFiles: Readonly<Record<string, string>> = {}): boolean {
  const directory = mkdtempSync(join(tmpdir(), "etcd-namespaces-"));
  for (const [name, text] of Object.entries(etcFiles)) writeFileSync(join(directory, name), text);
  const mounts = Object.keys(etcFiles).map((name) => `mount --bind "$0/${name}" /etc/${name}`);
  const script = ["ip link set lo up", "mount -t tmpfs tmpfs /run", ...mounts, 'exec "$@"'].join(" && ");
  const namespaces = ["--map-root-user", "--mount", "--net", "--pid", "--mount-proc", "--kill-child"];
  const program = [...process.argv.slice(0, 2), ...words];
  const { status } = spawnSync("unshare", [...namespaces, "sh", "-c", script, directory, ...program], {
    stdio: "inherit",
    env: { ...process.env, [outsideVariable]: readlinkSync("/proc/self/ns/net") },
  });
  rmSync(directory, { recursive: true });
  return status === 0;
}
