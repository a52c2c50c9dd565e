/** The subject of a contract test as a process, which can be frozen, killed and restored from a snapshot. */

import { execFile } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Member } from "../member.js";
import { foreignPrograms, repository } from "../repository.js";

/** The command line of one of the subject's programs. */
export function subjectCommand(program: "etcd" | "etcdutl" | "etcdctl"): readonly [string, ...string[]] {
  if (process.env["CONTRACT_SUBJECT"] === "go") return [join(foreignPrograms, program)];
  return [process.execPath, join(repository, "bin", program)];
}

async function run([program, ...first]: readonly [string, ...string[]], args: readonly string[]): Promise<void> {
  await promisify(execFile)(program, [...first, ...args]);
}

/** Saves a snapshot in the member's directory; returns its path. */
export async function saveSnapshot(member: Member): Promise<string> {
  const path = join(member.directory, "snapshot.db");
  await run(subjectCommand("etcdctl"), ["--endpoints", member.endpoint, "snapshot", "save", path]);
  return path;
}

/** Replaces a single member's data with a snapshot and starts it again. It keeps its cluster ID, and uses revisions again. */
export async function restore(member: Member, snapshot: string): Promise<void> {
  await member.stop({ force: true });
  rmSync(member.dataDirectory, { recursive: true });
  const peer = `http://${member.host}:${member.peerPort}`;
  await run(subjectCommand("etcdutl"), [
    ...["snapshot", "restore", snapshot, "--data-dir", member.dataDirectory, "--name", member.name],
    ...["--initial-cluster", `${member.name}=${peer}`, "--initial-advertise-peer-urls", peer, "--bump-revision=0"],
  ]);
  await member.boot();
}
