/** What a data directory holds, and moving a former member's files out of the way. */

import { decodeMetadata } from "@etcd-ts/api/etcdserverpb";
import { loggedMetadata } from "../bootstrap/log-owner.js";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Disk, Env } from "../env.js";
import { Wal } from "../storage/wal/wal.js";

type Directories = Pick<MemberConfig, "dataDir" | "walDir">;

/** Segments, the copies of torn ones, and preallocated ones. All other files in a log's directory are somebody else's. */
const logNames = /^([\da-f]{16}-[\da-f]{16}\.wal(\.broken)?|\d+\.tmp)$/;

/** `leftovers` means that there are files of a member, but no write-ahead log. */
export async function memberFiles(disk: Disk, { dataDir, walDir }: Directories): Promise<"log" | "leftovers" | "none"> {
  if (await Wal.exists(disk, walDir ?? `${dataDir}/member/wal`)) return "log";
  return (await disk.list(`${dataDir}/member`)).every((name) => name === "LOCK") ? "none" : "leftovers";
}

/** The cluster id in the header of the log, for a member that is not open. It is undefined if that cannot be read. */
export async function loggedClusterId(
  env: Pick<Env, "digest" | "disk">,
  { dataDir, walDir }: Directories,
): Promise<bigint | undefined> {
  const metadata = await loggedMetadata(env, walDir ?? `${dataDir}/member/wal`);
  return metadata && decodeMetadata(metadata).clusterId;
}

/**
 * Moves the files to `DATA_DIR/set-aside`, and a separate log to `WAL_DIR/set-aside`. See `makeWay`
 * for those that were set aside earlier. It may be repeated after a crash. Returns the new data directory.
 */
export async function setAside(disk: Disk, { dataDir, walDir }: Directories): Promise<string> {
  const [member, target] = [`${dataDir}/member`, `${dataDir}/set-aside`];
  const hasFiles = (await disk.list(member)).length > 0;
  if (hasFiles) await checkUnused(disk, dataDir);
  if (walDir !== undefined) await setLogAside(disk, walDir.replace(/\/+$/, ""));
  if (hasFiles) await makeWay(disk, dataDir);
  await disk.makeDirectory(target);
  if (hasFiles) await disk.rename(member, `${target}/member`);
  await disk.syncDirectory(target);
  await disk.syncDirectory(dataDir);
  return target;
}

/** The directory itself stays, because it may be a mount point or a symbolic link, or have a parent that is read-only. */
async function setLogAside(disk: Disk, directory: string): Promise<void> {
  const [target, collecting] = [`${directory}/set-aside`, `${directory}/set-aside.tmp`];
  if (!(await Wal.exists(disk, directory)) && !(await disk.exists(collecting))) return;
  await disk.makeDirectory(collecting);
  for (const name of await disk.list(directory)) {
    if (logNames.test(name)) await disk.rename(`${directory}/${name}`, `${collecting}/${name}`);
  }
  await disk.syncDirectory(collecting);
  await disk.syncDirectory(directory);
  await makeWay(disk, directory);
  await disk.rename(collecting, target);
  await disk.syncDirectory(directory);
}

/**
 * Earlier files may have writes that exist nowhere else, so they become `set-aside.N`. The oldest are deleted until half of
 * the disk is free, which is room for as much as the member has had.
 */
async function makeWay(disk: Disk, directory: string): Promise<void> {
  const target = `${directory}/set-aside`;
  const numbers = (await disk.list(directory))
    .flatMap((name) => /^set-aside\.([1-9]\d{0,8})$/.exec(name)?.slice(1) ?? [])
    .map(Number)
    .sort((a, b) => a - b);
  if ((await disk.list(target)).length > 0) {
    numbers.push((numbers.at(-1) ?? 0) + 1);
    await disk.rename(target, `${target}.${numbers.at(-1)}`);
  } else await disk.remove(target);
  for (const number of numbers) {
    if (2 * (disk.freeBytes?.(directory) ?? 0) > (disk.totalBytes?.(directory) ?? 0)) return;
    await disk.remove(`${target}.${number}`);
  }
}

async function checkUnused(disk: Disk, dataDir: string): Promise<void> {
  const lock = await disk.lock(`${dataDir}/member/LOCK`);
  if (lock === undefined) throw new BootstrapError(`data directory ${dataDir} is in use by another process`);
  await lock.release();
}
