/** Opens what a user names as a database: a snapshot, a Go member's file, where that would lie in a member of ours, or a copy of that. */

import { ImageFile, ImageFormatError } from "@etcd-ts/bbolt";
import type { FlagValues } from "@etcd-ts/cli";
import type { OfflineEnv } from "@etcd-ts/server/internal";
import { DataDirectory } from "./data-directory.js";
import { copiedFileAt, exportCopy } from "./database-copy.js";
import type { ToolEnv } from "./tool-env.js";

export function withImage<Result>(
  env: ToolEnv,
  path: string,
  flags: FlagValues,
  use: (image: ImageFile) => Promise<Result>,
): Promise<Result> {
  return withFile(env, path, flags, async (file) => {
    if (!(await env.disk.exists(file))) throw new Error(`stat ${file}: no such file or directory`);
    return useImage(env, file, use);
  });
}

/**
 * Hands on `path`, or for a pipe or a member of ours that of a copy of its database, as long as `use` takes. The copy lies in the
 * data directory if that is writable, or else in the first of `otherParents` that is, or in TMPDIR.
 */
export async function withFile<Result>(
  env: ToolEnv,
  path: string,
  flags: FlagValues,
  use: (file: string) => Promise<Result>,
  otherParents: readonly string[] = [],
): Promise<Result> {
  refuseLmdbFile(path);
  const dataDir = dataDirOf(path);
  const directory = dataDir === undefined ? undefined : new DataDirectory(env, dataDir, flags.durationMs("timeout"));
  if (directory !== undefined && (await directory.isOurs())) {
    return env.withScratch([`${dataDir}/member`, ...otherParents], async (scratch) => {
      await directory.exportImage(`${scratch}/db`);
      return use(`${scratch}/db`);
    });
  }
  const copied = await copiedFileAt(env, path);
  if (copied === undefined) return env.withSeekable(path, otherParents, use);
  return env.withScratch(otherParents, async (scratch) => {
    await exportCopy(env, copied, scratch, `${scratch}/db`);
    return use(`${scratch}/db`);
  });
}

/** The data directory in which `path` is the place of Go etcd's database. */
export function dataDirOf(path: string): string | undefined {
  const [match, dataDir = "."] = /^(?:(.*)\/)?member\/snap\/db$/.exec(path) ?? [];
  return match === undefined ? undefined : dataDir || "/";
}

/** Read as a snapshot, an intact database of a member would be reported as damaged. */
function refuseLmdbFile(path: string): void {
  if (!/(^|\/)lmdb-\d+(\.kept)?(\/|\/data\.mdb)?$/.test(path)) return;
  throw new Error(
    `${path} is a member's LMDB database, not a snapshot. To read the database of a stopped member, ` +
      'name DATA_DIR/member/snap/db, or run "etcdutl snapshot save FILE --data-dir DATA_DIR" first',
  );
}

export async function useImage<Result>(
  { disk }: OfflineEnv,
  path: string,
  use: (image: ImageFile) => Promise<Result>,
): Promise<Result> {
  const file = await disk.open(path, "read");
  try {
    return await use(new ImageFile(file, await file.size()));
  } catch (error) {
    if (!(error instanceof ImageFormatError)) throw error;
    throw new Error(`snapshot file integrity check failed. 1 errors found.\n${error.message}`);
  } finally {
    await file.close();
  }
}
