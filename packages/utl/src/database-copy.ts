/**
 * Reads what a backup job for Go etcd has made of `member/snap/db`: a directory with a copy of a member's LMDB file. The member
 * may have written to the file while it was copied, so every row is checked first.
 */

import { encodeUtf8 } from "@etcd-ts/api";
import { saveImage, withStoppedMember } from "@etcd-ts/server/internal";
import { directoriesOf } from "./data-directory.js";
import type { ToolEnv } from "./tool-env.js";

const pieceBytes = 4 << 20;

/** The LMDB file of the copy at `path`, or undefined if `path` is no such copy. */
export async function copiedFileAt({ disk }: ToolEnv, path: string): Promise<string | undefined> {
  if (path.includes("://")) return undefined;
  if (/(^|\/)data\.mdb$/.test(path)) return (await disk.exists(path)) ? path : undefined;
  // `rsync` copies into a subdirectory. So does `cp` when its target exists, and leaves the first copy beside it.
  for (const file of [`${path}/db/data.mdb`, `${path}/data.mdb`]) if (await disk.exists(file)) return file;
  return undefined;
}

/** Writes the data of `file` to `imagePath` in etcd's format. It works in `scratch`, so that `file` is only read. */
export async function exportCopy(env: ToolEnv, file: string, scratch: string, imagePath: string): Promise<void> {
  const directory = `${scratch}/member/lmdb-1`;
  await env.disk.makeDirectory(directory);
  await copyFile(env, file, `${directory}/data.mdb`);
  const current = await env.disk.open(`${scratch}/member/CURRENT`, "write");
  await current.write(0, [encodeUtf8("lmdb-1\n")]).finally(() => current.close());
  const finding = await findingIn(env, directory);
  if (finding !== undefined) {
    const advice = 'use another copy, and let the backup job run "etcdctl snapshot save"';
    throw new Error(`${file} is damaged, or was copied while its member wrote to it (${finding}); ${advice}`);
  }
  const member = { config: directoriesOf(scratch), scratchDirectory: "", ignoresLog: true };
  await withStoppedMember(env, member, (image) => saveImage(env, image, imagePath, { hasChecksum: false }));
  await env.disk.remove(`${scratch}/member`);
}

async function findingIn(env: ToolEnv, directory: string): Promise<string | undefined> {
  try {
    const { findings, stored } = await env.verifyDatabase(directory, { accepts: false });
    return findings[0]?.text ?? (stored === "current" ? undefined : "it has no checksums");
  } catch (error) {
    // Its message would advise repairing the member.
    if (error instanceof Error && "finding" in error) return String(error.finding);
    throw error;
  }
}

async function copyFile({ disk }: ToolEnv, from: string, to: string): Promise<void> {
  const source = await disk.open(from, "read");
  try {
    const target = await disk.open(to, "write");
    try {
      const size = await source.size();
      for (let at = 0; at < size; at += pieceBytes)
        await target.write(at, [await source.read(at, Math.min(pieceBytes, size - at))]);
    } finally {
      await target.close();
    }
  } finally {
    await source.close();
  }
}
