/**
 * Changes the version that a database is marked with, so that another minor version of etcd starts on it.
 *
 * Source: etcd etcdutl/etcdutl/migrate_command.go, server/storage/schema/schema.go, server/storage/wal/version.go.
 */

import { bytesFromLatin1, encodeUtf8, isV2MetadataRequest, latin1FromBytes } from "@etcd-ts/api";
import { decodeInternalRaftRequest } from "@etcd-ts/api/etcdserverpb";
import { badArguments, type Command, flag, type Invocation, stringFlag, textOf } from "@etcd-ts/cli";
import { EntryType } from "@etcd-ts/raft";
import type { OfflineEnv } from "@etcd-ts/server/internal";
import {
  BatchWriter,
  type Database,
  findLatestMark,
  listSegments,
  readLog,
  segmentsFrom,
  tableNames,
} from "@etcd-ts/server/internal";
import { DataDirectory } from "./data-directory.js";
import type { ToolEnv } from "./tool-env.js";

/** Minor versions of etcd 3 whose databases are known. The storage version itself came with 3.6. */
const [oldest, firstMarked, newest] = [5, 6, 7] as const;

export function migrateCommand(env: ToolEnv): Command<Invocation> {
  return {
    name: "migrate",
    short: "Migrates schema of etcd data dir files to make them compatible with different etcd version",
    flags: [
      stringFlag("data-dir", "Path to the etcd data dir", "", { required: true }),
      stringFlag(
        "target-version",
        'Target etcd version to migrate contents of data dir. Minimal value 3.5. Format "X.Y" for example 3.6.',
        "",
        { required: true },
      ),
      flag("force", "Ignore migration failure and forcefully override storage version. Not recommended."),
    ],
    run: async ({ flags }) => {
      const target = targetOf(flags.string("target-version"));
      const directory = new DataDirectory(env, flags.string("data-dir"), flags.durationMs("timeout"));
      await directory.rebuild((database) => migrate(env, database, { target, directory, force: flags.bool("force") }));
    },
  };
}

interface Version {
  readonly major: number;
  readonly minor: number;
}

function targetOf(text: string): Version {
  const parts = text.split(".");
  if (parts.length !== 2) {
    throw badArguments(`wrong target version format, expected "X.Y", got ${JSON.stringify(text)}`);
  }
  const [major = 0, minor = 0] = parts.map((part) => {
    if (/^\d{1,9}$/.test(part)) return Number(part);
    const reason = `strconv.ParseInt: parsing ${JSON.stringify(part)}: invalid syntax`;
    throw badArguments(`failed to parse target version: ${reason}`);
  });
  if (major < 3 || (major === 3 && minor < oldest)) {
    throw badArguments(`target version "${major}.${minor}" not supported. Minimal "3.${oldest}"`);
  }
  return { major, minor };
}

interface Migration {
  readonly target: Version;
  readonly directory: DataDirectory;
  readonly force: boolean;
}

async function migrate(env: OfflineEnv, database: Database, { target, directory, force }: Migration): Promise<void> {
  database.refresh();
  const current = currentVersion(database);
  const { logger } = env;
  if (current.major === target.major && current.minor === target.minor) {
    return logger.log("info", "storage version up-to-date", { "storage-version": shown(target) });
  }
  const isMarked = target.major > 3 || target.minor >= firstMarked;
  let isForced = false;
  try {
    await check(env, current, target, directory);
  } catch (error) {
    if (!force) throw error;
    isForced = true;
    logger.log("info", "normal migrate failed, trying with force", { error: textOf(error) });
  }
  const batch = new BatchWriter();
  batch.add(metaTable, versionKey, isMarked ? encodeUtf8(`${shown(target)}.0`) : undefined);
  await database.commit(batch.upTo(batch.place));
  if (!isForced) logger.log("info", "updated storage version", { "new-storage-version": `${shown(target)}.0` });
  else if (isMarked) logger.log("warn", "forcefully set storage version", { "storage-version": shown(target) });
  else logger.log("warn", "forcefully cleared storage version");
}

function currentVersion(database: Database): Version {
  const stored = database.get(metaTable, versionKey);
  if (stored !== undefined) {
    const [major = 0, minor = 0] = latin1FromBytes(stored).split(".").map(Number);
    return { major, minor };
  }
  const term = database.get(metaTable, bytesFromLatin1("term"));
  if (term === undefined || term.every((byte) => byte === 0)) throw new Error("missing term information");
  return { major: 3, minor: oldest };
}

async function check(env: OfflineEnv, current: Version, target: Version, directory: DataDirectory): Promise<void> {
  const refuse = (why: string): Error => new Error(`cannot create migration plan: ${why}`);
  if (current.major !== target.major) throw refuse("changing major storage version is not supported");
  const highest = Math.max(current.minor, target.minor);
  if (highest > newest) throw refuse(`version "3.${newest + 1}.0" is not supported`);
  if (target.minor > current.minor) return;
  const needed = await neededByLog(env, directory.walDirectory);
  if (target.minor >= needed) return;
  const versions = `the target version (${shown(target)}.0) is lower than the version (3.${needed}.0) detected from WAL logs`;
  throw new Error(`cannot downgrade storage, WAL contains newer entries, as ${versions}`);
}

/**
 * The minor version that can read all entries since the last snapshot record: only a trial of a downgrade needs more
 * than 3.5.
 */
async function neededByLog({ disk, digest }: OfflineEnv, walDirectory: string): Promise<number> {
  const mark = await findLatestMark(disk, digest, walDirectory);
  const segments = segmentsFrom(walDirectory, await listSegments(disk, walDirectory), mark.index);
  const { entries } = await readLog(disk, digest, walDirectory, segments, mark);
  let needed: number = oldest;
  for (const { type, data } of entries) {
    if (type !== EntryType.normal || data === undefined || data.length === 0 || isV2MetadataRequest(data)) continue;
    const trial = decodeInternalRaftRequest(data).downgradeVersionTest;
    if (trial === undefined) continue;
    needed = Math.max(needed, firstMarked, Number(trial.ver.split(".")[1] ?? 0));
  }
  return needed;
}

function shown({ major, minor }: Version): string {
  return `${major}.${minor}`;
}

const metaTable = tableNames.indexOf("meta");
const versionKey = bytesFromLatin1("storageVersion");
