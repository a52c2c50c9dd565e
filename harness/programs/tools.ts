/** Runs the offline tools on data directories, and starts members on what they restore. */

import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Cluster } from "../cluster/cluster.js";
import { databaseFile } from "../data-files/damage.js";
import { freePort } from "../ports.js";

export interface ToolResult {
  readonly status: number | null;
  /** Both streams. */
  readonly output: string;
}

export function ourTool(name: "etcdutl" | "etcdctl"): readonly string[] {
  return [process.execPath, join(import.meta.dirname, "../../bin", name)];
}

export function runTool([program = "", ...args]: readonly string[]): ToolResult {
  const { status, stdout, stderr } = spawnSync(program, args, { encoding: "utf8", maxBuffer: 1 << 28 });
  return { status, output: stdout + stderr };
}

export function etcdutl(...args: readonly string[]): ToolResult {
  return runTool([...ourTool("etcdutl"), ...args]);
}

/** Restores `file` into a new directory beside it, and starts a cluster of one on that. */
export async function startFromSnapshot(file: string): Promise<Cluster> {
  const peerPort = await freePort();
  const [name, dataDirectory, url] = ["restored", `${file}.restored`, `http://127.0.0.1:${peerPort}`];
  const flags = ["--name", name, "--data-dir", dataDirectory, "--initial-cluster", `${name}=${url}`];
  const { status, output } = runTool([
    ...ourTool("etcdutl"),
    "snapshot",
    "restore",
    file,
    ...flags,
    "--initial-advertise-peer-urls",
    url,
  ]);
  if (status !== 0) throw new Error(output);
  return Cluster.startRestored({ name, kind: "ours", dataDirectory, peerPort });
}

/** Flips the bits of `mask` at `offset` from each place where the database file has `text`, which is latin1. */
export function flipBitsAt(dataDirectory: string, text: string, offset: number, mask: number): void {
  const path = databaseFile(dataDirectory);
  const parts = readFileSync(path, "latin1").split(text);
  if (parts.length === 1) throw new Error(`${path} does not hold the text`);
  const changed = Buffer.from(text, "latin1");
  changed[offset] = (changed[offset] ?? 0) ^ mask;
  writeFileSync(path, parts.join(changed.toString("latin1")), "latin1");
}

/** The name, time and content of everything in a directory. */
export function fingerprint(directory: string): readonly string[] {
  return readdirSync(directory, { recursive: true, encoding: "utf8" }).map((name) => {
    const stats = statSync(join(directory, name));
    const content = stats.isFile() ? readFileSync(join(directory, name)) : "";
    return `${name} ${stats.mtimeMs} ${createHash("sha1").update(content).digest("hex")}`;
  });
}
