/**
 * Converts a database of data format 1 before anything writes to it. The copy is built beside it, read back and compared
 * with it, and only then named in CURRENT. So a crash leaves CURRENT at a whole database, and the next attempt removes
 * an unfinished copy.
 *
 * The checksums of the copy vouch for whatever the rows hold, and data format 1 may have had none. So the copy is
 * unconfirmed, and the old database stays, unchanged, until the members' hashes agree (quarantine/data-state-keeper.ts).
 */

import { latin1FromBytes } from "@etcd-ts/api";
import { BootstrapError } from "../../config/bootstrap-error.js";
import type { Database } from "../../database.js";
import type { Env } from "../../env.js";
import { Slices } from "../../scheduler/slices.js";
import { beginFirstDatabase, finishFirstDatabase, removeUnfinished } from "../backend/directory.js";
import { LiveDatabase } from "../backend/live-database.js";
import { knownDataRecord, writeDataRecord } from "../data-record.js";
import { DiskSpace, isLackOfSpace, reserveBytesMax } from "../disk-space.js";

type ConversionEnv = Pick<Env, "clock" | "disk" | "logger" | "openDatabase">;

/** Values that do not compress take a little more space in blocks than in well-filled pages. */
const growthMax = 1.15;

/** Opens the live database in `directory`. One of data format 1 is opened read-only, since opening may write, too. */
export async function openUnconverted(env: ConversionEnv, member: string, directory: string): Promise<Database> {
  const current = await env.disk.readFile(`${member}/CURRENT`);
  const expectsFormat1 = current !== undefined && !latin1FromBytes(current).trim().includes(" ");
  const database = await env.openDatabase(directory, { mustExist: true, isReadOnly: expectsFormat1 });
  if ((database.format === 1) === expectsFormat1) return database;
  // An operator has written CURRENT, or a snapshot was received. The tables in the file decide.
  await database.close();
  return env.openDatabase(directory, { mustExist: true, isReadOnly: !expectsFormat1 });
}

/**
 * Opens the live database for writing, after a conversion if it needs one. The caller holds the lock of `member`.
 * Rejects as `Env.openDatabase`, and with `BootstrapError` when the disk has no room for the copy.
 */
export async function openConverted(
  env: ConversionEnv,
  member: string,
  directory: string,
): Promise<{ readonly database: Database; readonly directory: string }> {
  const source = await openUnconverted(env, member, directory);
  if (source.format !== 1) return { database: source, directory };
  const { sizeInUseBytes } = source.size();
  env.logger.log("info", "converting the database to data format 2", { directory, "size-bytes": sizeInUseBytes });
  try {
    const converted = await convert(env, member, { source, directory });
    const message = "converted the database to data format 2; the old one stays until the members' hashes agree";
    env.logger.log("info", message, { directory: converted, "old-directory": directory });
    return { database: await env.openDatabase(converted, { mustExist: true }), directory: converted };
  } catch (error) {
    await removeUnfinished(env.disk, member);
    if (!isLackOfSpace(error)) throw error;
    const mebibytes = Math.ceil((sizeInUseBytes * growthMax + reserveBytesMax) / 2 ** 20);
    throw new BootstrapError(
      `the database in ${directory} has data format 1, and its disk has no room to convert it. The data are unchanged. ` +
        `Make ${mebibytes} MiB free on that disk, or move the data directory to a larger one, and try again`,
      { cause: error },
    );
  } finally {
    await source.close();
  }
}

/** Resolves with the directory of the copy, which CURRENT then names. */
async function convert(
  env: ConversionEnv,
  member: string,
  { source, directory }: { readonly source: Database; readonly directory: string },
): Promise<string> {
  const { clock, disk } = env;
  const record = await knownDataRecord(disk, directory);
  const state = record.state === "damaged" ? "damaged" : "unconfirmed";
  await removeUnfinished(disk, member);
  const claim = new DiskSpace(env, member).claim();
  let copy: Database | undefined;
  try {
    claim.check();
    const converted = await beginFirstDatabase(disk, member);
    copy = await env.openDatabase(converted);
    await new LiveDatabase(source).moveTo(copy, {
      pace: new Slices(clock, "transfers"),
      checkpoint: claim.check,
      switchOver: async () => {
        await writeDataRecord(disk, converted, { ...record, state, convertedFrom: directory.slice(member.length + 1) });
        await finishFirstDatabase(disk, member, converted);
      },
    });
    return converted;
  } finally {
    claim.release();
    await copy?.close();
  }
}
