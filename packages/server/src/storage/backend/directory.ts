/**
 * Where the live database lies: `member/CURRENT` names one of the directories `member/lmdb-<n>`. A whole new database
 * is built beside the live one and switched to by renaming CURRENT; what becomes of those that CURRENT does not
 * name, bootstrap/other-databases.ts decides.
 */

import { bytesFromLatin1, latin1FromBytes } from "@etcd-ts/api";
import { type Disk, DiskError } from "../../env.js";
import { pointCurrent, withAdvice } from "../recovery-advice.js";
import { linkDatabase } from "./database-link.js";

const currentName = "CURRENT";
const receivedName = "RECEIVED";
/** Where a received image is kept until its database is built. */
const receivedImageName = "received.db";
const prefix = "lmdb-";
/** An empty file `lmdb-<n>.building` says that `lmdb-<n>` is a first database, or a conversion, that CURRENT has never named. */
const buildingSuffix = ".building";
const keptSuffix = ".kept";

/** CURRENT names a data format that this build does not know. */
export class NewerFormatError extends Error {}

/** A database that was received whole and becomes the live one once the log says so. */
export interface ReceivedDatabase {
  readonly directory: string;
  /** The raft index it stands at. */
  readonly index: number;
}

/**
 * Raised by a change after which this build could not read what the new one writes. From 2 on it stands in CURRENT behind
 * the name, so that builds which do not know it say so.
 */
const dataFormat = 2;
/** In RECEIVED. Builds that know only data format 1 cannot read it there, so they do not switch to the database. */
const receivedFormat = `format${dataFormat}`;

/**
 * The live database's directory, below `member`; undefined when there is none yet. Throws when CURRENT is unreadable, or
 * a newer build has written the data.
 */
export async function currentDatabase(disk: Disk, member: string): Promise<string | undefined> {
  const bytes = await disk.readFile(`${member}/${currentName}`).catch(async (error: unknown) => {
    if (!(error instanceof DiskError && error.code === "EIO")) throw error;
    const advice = `remove the file, then ${pointCurrent(member, await listDatabases(disk, member))}`;
    throw new Error(withAdvice(error.message, advice), { cause: error });
  });
  if (bytes === undefined) return undefined;
  const [name = "", format = "1"] = latin1FromBytes(bytes).trim().split(" ");
  if (!isDatabaseName(name)) {
    const names = await listDatabases(disk, member);
    const finding = `${member}/${currentName} names no database; ${describeDatabases(names)}`;
    throw new Error(withAdvice(finding, pointCurrent(member, names)));
  }
  if (format !== "1" && Number(format) !== dataFormat) {
    const versus = `its data format is ${format}, this build knows ${dataFormat}`;
    throw new NewerFormatError(
      `${member} was written by a newer build of etcd-ts (${versus}): start that one, or one after it`,
    );
  }
  return `${member}/${name}`;
}

/** The names of the databases in `member`, without a first one that was never completed. */
export async function listDatabases(disk: Disk, member: string): Promise<readonly string[]> {
  const names = await disk.list(member);
  const hasCurrent = names.includes(currentName);
  return names.filter((name) => isDatabaseName(name) && (hasCurrent || !names.includes(name + buildingSuffix)));
}

/** For messages. */
export function describeDatabases(names: readonly string[]): string {
  return `the directory holds ${names.length === 0 ? "no database" : names.join(" and ")}`;
}

/** Makes the directory of the first database, marked so that a start after a crash knows that it is worthless. */
export async function beginFirstDatabase(disk: Disk, member: string): Promise<string> {
  const directory = await nextDatabase(disk, member);
  await (await disk.open(directory + buildingSuffix, "write")).close();
  await disk.syncDirectory(member);
  await disk.makeDirectory(directory);
  return directory;
}

/** Makes the first database the live one. */
export async function finishFirstDatabase(disk: Disk, member: string, directory: string): Promise<void> {
  await switchDatabase(disk, member, directory);
  await disk.remove(directory + buildingSuffix);
}

/** Removes first databases that were begun, except one that has become the live one. */
export async function removeUnfinished(disk: Disk, member: string): Promise<void> {
  const names = await disk.list(member);
  for (const marker of names.filter(isBuildingMarker)) {
    const directory = `${member}/${marker.slice(0, -buildingSuffix.length)}`;
    if (directory === (await currentDatabase(disk, member))) continue;
    await disk.remove(directory);
    // The marker must outlast the database.
    await disk.syncDirectory(member);
    await disk.remove(`${member}/${marker}`);
  }
}

/** Where `setAside` moves a database, unless that name is taken. */
export function keptPath(directory: string): string {
  return directory + keptSuffix;
}

/** Renames a database so that no release takes it for a leftover; returns its new path. */
export async function setAside(disk: Disk, directory: string): Promise<string> {
  let path = keptPath(directory);
  for (let n = 2; await disk.exists(path); n++) path = `${directory}${keptSuffix}-${n}`;
  await disk.rename(directory, path);
  return path;
}

/** A directory for the next database, which does not exist yet. */
export async function nextDatabase(disk: Disk, member: string): Promise<string> {
  const numbers = (await disk.list(member)).map((name) => Number(/^lmdb-(\d+)/.exec(name)?.[1] ?? 0));
  return `${member}/${prefix}${Math.max(0, ...numbers) + 1}`;
}

/** Makes a complete database the live one, durably. */
export async function switchDatabase(disk: Disk, member: string, directory: string): Promise<void> {
  await disk.syncDirectory(directory);
  const name = directory.slice(member.length + 1);
  await replaceFile(disk, member, currentName, `${name} ${dataFormat}\n`);
  await linkDatabase(disk, member, directory);
}

/**
 * Makes CURRENT name the format unless it does, as after an operator has written it. A build that knows only data format 1
 * would take a database of data format 2 for an empty one.
 */
export async function requireCurrentFormat(disk: Disk, member: string): Promise<void> {
  const bytes = await disk.readFile(`${member}/${currentName}`);
  const [name = "", format] = bytes === undefined ? [] : latin1FromBytes(bytes).trim().split(" ");
  if (isDatabaseName(name) && format !== String(dataFormat)) await switchDatabase(disk, member, `${member}/${name}`);
}

/** Removes the live database, once its replacement is durable. */
export async function removeCurrent(disk: Disk, member: string): Promise<void> {
  const current = await currentDatabase(disk, member);
  await disk.remove(`${member}/${currentName}`);
  await disk.syncDirectory(member);
  if (current !== undefined) await disk.remove(current);
  await removeLeftovers(disk, member);
  await disk.syncDirectory(member);
}

export function receivedImagePath(member: string): string {
  return `${member}/${receivedImageName}`;
}

/** Remembers, durably, a complete database that is not the live one yet. */
export async function keepReceived(disk: Disk, member: string, received: ReceivedDatabase): Promise<void> {
  const { directory, index } = received;
  await disk.syncDirectory(directory);
  await requireCurrentFormat(disk, member);
  await replaceFile(disk, member, receivedName, `${directory.slice(member.length + 1)} ${receivedFormat} ${index}\n`);
}

/** What `keepReceived` remembered, unless it was forgotten since. */
export async function receivedDatabase(disk: Disk, member: string): Promise<ReceivedDatabase | undefined> {
  const bytes = await disk.readFile(`${member}/${receivedName}`);
  const words = bytes === undefined ? [] : latin1FromBytes(bytes).trim().split(" ");
  const [name = "", index = ""] = words.filter((word) => word !== receivedFormat);
  if (!isDatabaseName(name) || !/^\d{1,16}$/.test(index)) return undefined;
  return { directory: `${member}/${name}`, index: Number(index) };
}

/** The received database has become the live one, or will not. */
export async function forgetReceived(disk: Disk, member: string): Promise<void> {
  await disk.remove(`${member}/${receivedName}`);
  await disk.syncDirectory(member);
}

/** Replaces a small file as a whole, durably. */
export async function replaceFile(disk: Disk, directory: string, name: string, content: string): Promise<void> {
  const building = `${directory}/${name}.tmp`;
  await disk.remove(building);
  const file = await disk.open(building, "write");
  try {
    await file.write(0, [bytesFromLatin1(content)]);
    await file.syncData();
  } finally {
    await file.close();
  }
  await disk.rename(building, `${directory}/${name}`);
  await disk.syncDirectory(directory);
}

/**
 * Removes all databases but the live one, unseen, and returns their names: for tools whose databases are disposable. A
 * member checks them first.
 */
export async function removeStrays(disk: Disk, member: string): Promise<readonly string[]> {
  const current = await currentDatabase(disk, member);
  const strays = (await disk.list(member)).filter((name) => isDatabaseName(name) && `${member}/${name}` !== current);
  for (const name of strays) await disk.remove(`${member}/${name}`);
  await removeLeftovers(disk, member);
  await disk.syncDirectory(member);
  return strays;
}

/** Removes the small files of interrupted switches. The live database is known, and all others were dealt with. */
export async function removeLeftovers(disk: Disk, member: string): Promise<void> {
  const names = (await disk.list(member)).filter((name) => leftovers.has(name) || isBuildingMarker(name));
  for (const name of names) await disk.remove(`${member}/${name}`);
  if (names.length > 0) await disk.syncDirectory(member);
}

function isBuildingMarker(name: string): boolean {
  return name.endsWith(buildingSuffix) && isDatabaseName(name.slice(0, -buildingSuffix.length));
}

const leftovers: ReadonlySet<string> = new Set([
  `${currentName}.tmp`,
  receivedName,
  `${receivedName}.tmp`,
  receivedImageName,
]);

function isDatabaseName(name: string): boolean {
  return /^lmdb-\d+$/.test(name);
}
