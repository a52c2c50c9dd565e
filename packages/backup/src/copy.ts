/**
 * Hands backups to a command of the operator's, which keeps them elsewhere. Files go oldest first, and the first failure
 * ends the run, so the copy is at all times a directory that can be restored. The names that a command has had are kept
 * in a hidden file of the directory, one for each command: a command that is new or changed gets all files.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { open } from "node:fs/promises";
import { getPriority, setPriority } from "node:os";
import { join } from "node:path";
import type { CancelSignal } from "@etcd-ts/client";
import { type BackupFile, nameOf } from "./backup-file.js";
import { filesOf, type History } from "./catalogue.js";
import { openChecked } from "./checksum.js";
import { unlessMissing } from "./directory.js";
import { BackupError, isUnreadable, type UnreadableFileError } from "./error.js";
import { appendFile, readFile, writeFile } from "./files.js";
import { successionNameOf } from "./repository.js";
import { withTimeLimit } from "./time-limit.js";

export interface CopyOptions {
  readonly command: string;
  /** Limits the copy of each file. The default is `timeoutMs` plus an allowance for the file's size. */
  readonly copyTimeoutMs: number | undefined;
  readonly timeoutMs: number;
  readonly signal: CancelSignal | undefined;
}

/** Characters of the command's standard error that are reported. */
const errorOutputMax = 500;
const copiedBytesPerMsMin = 1024;
/** How long the last output of a command that has failed is waited for; its children may keep the pipe open. */
const outputWaitMs = 1000;

export async function copyNewFiles(
  directory: string,
  histories: readonly History[],
  options: CopyOptions,
): Promise<void> {
  const listPath = join(
    directory,
    `.copied-${createHash("sha256").update(options.command).digest("hex").slice(0, 16)}`,
  );
  const copied = new Set((await unlessMissing(readFile(listPath, "utf8")))?.split("\n"));
  const chains = histories.flatMap(({ chains }) => chains);
  // The list does not grow beyond the directory. If it is lost, files are copied again.
  const successions = histories.flatMap(({ id, predecessor, hasSucceeded }) =>
    predecessor === undefined || hasSucceeded !== true ? [] : [successionNameOf(id, predecessor)],
  );
  const stillThere = [...successions, ...chains.flatMap(filesOf).map(nameOf)].filter((name) => copied.has(name));
  const list = stillThere.map((name) => `${name}\n`).join("");
  if (stillThere.length !== copied.size - 1) await writeFile(listPath, list, { mode: 0o600 });
  const copy = async (name: string, sizeBytes: number): Promise<void> => {
    await copyFile(directory, name, sizeBytes, options);
    await appendFile(listPath, `${name}\n`, { mode: 0o600 });
  };
  // They come first: without them, a restore from the copy would not know which history is the current one.
  for (const name of successions) if (!copied.has(name)) await copy(name, 0);
  for (const chain of chains) {
    for (const file of filesOf(chain).filter((each) => !copied.has(nameOf(each)))) {
      const damage = await damageOf(file, options.signal);
      if (damage !== undefined && chain === chains.at(-1)) throw damage;
      // A damaged file must not replace a good copy. A later full backup has taken the place of its chain.
      if (damage !== undefined && file === chain.state) continue;
      if (damage !== undefined) break;
      await copy(nameOf(file), file.sizeBytes);
    }
  }
}

async function damageOf(file: BackupFile, signal?: CancelSignal): Promise<UnreadableFileError | undefined> {
  try {
    await (await openChecked(file, signal)).close();
    return undefined;
  } catch (error) {
    if (isUnreadable(error)) return error;
    throw error;
  }
}

async function copyFile(
  directory: string,
  name: string,
  sizeBytes: number,
  { command, timeoutMs, copyTimeoutMs, signal }: CopyOptions,
): Promise<void> {
  const limitMs = copyTimeoutMs ?? timeoutMs + Math.ceil(sizeBytes / copiedBytesPerMsMin);
  const message = `the copy command did not finish ${name} within ${(limitMs / 1000).toFixed(1)} s and was killed`;
  const path = join(directory, name);
  // A POSIX shell opens the file itself, so a directory that hangs holds no thread of this process.
  const input = process.platform === "win32" ? await open(path, "r") : undefined;
  try {
    await withTimeLimit({ limitMs, message, signal }, (limited) =>
      runCommand(command, input?.fd ?? path, name, limited),
    );
  } finally {
    await input?.close();
  }
}

/** Rejects unless the command exits with 0. `input` is a descriptor or a path. */
function runCommand(command: string, input: number | string, name: string, signal: AbortSignal): Promise<void> {
  const env = { ...process.env, ETCD_BACKUP_NAME: name };
  const child =
    typeof input === "number"
      ? spawn(command, { shell: true, env, stdio: [input, "ignore", "pipe"] })
      : spawn("/bin/sh", ["-c", 'exec /bin/sh -c "$1" < "$2"', "sh", command, input], {
          // It gets a process group of its own, so that all of a pipeline can be killed.
          detached: true,
          env,
          stdio: ["ignore", "ignore", "pipe"],
        });
  lowerPriority(child);
  let errorOutput = "";
  child.stderr?.setEncoding("utf8").on("data", (text: string) => {
    errorOutput = (errorOutput + text).slice(-errorOutputMax);
  });
  return new Promise<void>((resolve, reject) => {
    signal.addEventListener("abort", () => {
      killGroup(child);
      child.unref();
      reject(signal.reason);
    });
    child.once("error", reject);
    child.once("exit", (code) => {
      if (code === 0) resolve();
      else setTimeout(() => child.stderr?.destroy(), outputWaitMs).unref();
    });
    child.once("close", (code, killer) => {
      reject(
        new BackupError(
          `the copy command failed with ${killer ?? `exit code ${code}`}: ${errorOutput.trim() || "it printed no error"}`,
        ),
      );
    });
  }).finally(() => child.stderr?.destroy());
}

/** A copy is in no hurry, whatever priority the member has. */
function lowerPriority({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined && getPriority() < 0) setPriority(pid, 0);
  } catch {
    // The command has ended already.
  }
}

function killGroup(child: ChildProcess): void {
  try {
    if (child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
  } catch {
    // It has ended already, or the system has no process groups.
    child.kill("SIGKILL");
  }
}
