/** Reads a whole database in a child process, which a file that crashes LMDB ends in the place of this one. */

import { once } from "node:events";
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { storedTableNames } from "../storage/backend/database.js";
import { DatabaseFileError } from "../storage/backend/database-file-error.js";
import { bundledFile } from "./bundled-file.js";
import { dataFile } from "./lmdb-files.js";

/** SIGKILL is not among them: it says that memory ran out, or that somebody lost patience. */
const crashSignals: ReadonlySet<string | null> = new Set(["SIGSEGV", "SIGBUS", "SIGABRT", "SIGILL", "SIGFPE"]);
/** A probe that takes longer proves nothing. */
const timeoutMs = 30 * 60_000;

const program = `
  const [lmdb, directory, ...names] = process.argv.slice(1);
  const binary = { keyEncoding: "binary", encoding: "binary" };
  const root = require(lmdb).open(directory, { ...binary, noSubdir: false, readOnly: true, maxDbs: 64 });
  for (const name of names) for (const row of root.openDB(name, binary)?.getRange() ?? []);
`;

/** Rejects with `DatabaseFileError` when the child crashes. Any other failure is left to the checks of an ordinary start. */
export async function probeLmdb(directory: string): Promise<void> {
  const path = join(directory, dataFile);
  if (!existsSync(path)) return;
  const lmdb = bundledFile("lmdb.cjs") ?? createRequire(import.meta.url).resolve("lmdb");
  const args = ["--input-type=commonjs", "--eval", program, "--", lmdb, directory, ...storedTableNames];
  const { spawn } = await import("node:child_process");
  const child = spawn(process.execPath, args, { stdio: "ignore", timeout: timeoutMs });
  const [, signal] = (await once(child, "exit").catch(() => [null, null])) as [number | null, string | null];
  if (crashSignals.has(signal))
    throw new DatabaseFileError(path, `is damaged: reading it ends a process with ${signal}`);
}
