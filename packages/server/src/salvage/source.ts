/** A data directory that is salvaged. Nothing in it is created or changed. */

import { decodeMetadata } from "@etcd-ts/api/etcdserverpb";
import { liveDirectory } from "../bootstrap/find-database.js";
import type { OfflineEnv } from "../bootstrap/stopped-member.js";
import type { MemberConfig } from "../config/member-config.js";
import { DiskError } from "../env.js";
import { listDatabases, NewerFormatError } from "../storage/backend/directory.js";
import type { RawFile } from "../storage/backend/raw-file.js";
import type { Codec } from "../storage/blocks/block.js";
import { type DamageFinding, readDataRecord, unconfirmedRecord } from "../storage/data-record.js";
import { unfinishedSwitch } from "../storage/snapshot/finish-switch.js";
import { WalError } from "../storage/wal/errors.js";
import { openBlockRows } from "./block-rows.js";
import type { NamedRows } from "./mended-rows.js";
import type { StoredRows } from "./stored-rows.js";
import { TableRows } from "./table-rows.js";

export interface SalvageEnv extends OfflineEnv {
  readonly codec: Codec;
  /** The file of the database in `directory`, whatever state it is in. */
  openRawFile(directory: string): RawFile;
}

export interface Source extends NamedRows {
  readonly config: MemberConfig;
  /** The damage that its member has found. */
  readonly recorded: DamageFinding | undefined;
  readonly isOutvoted: boolean;
  /** The reasons why its data may be wrong or outdated, although they match their checksums. */
  readonly drawbacks: readonly string[];
  close(): void;
}

export function walDirectoryOf({ dataDir, walDir }: MemberConfig): string {
  return walDir ?? `${dataDir}/member/wal`;
}

export function clusterIdOf(metadata: Uint8Array): string {
  return decodeMetadata(metadata).clusterId.toString(16);
}

/** Returns undefined when not even the list of its tables or its root can be found. */
export function storedRowsOf(file: RawFile, codec: Codec): { rows: StoredRows; isOutdated: boolean } | undefined {
  const isFormat1 = file.hasTable("key") || file.hasTable("meta");
  return isFormat1 ? { rows: new TableRows(file, codec.crc32c), isOutdated: false } : openBlockRows(file, codec);
}

/** Rejects when the directory has no database of which anything can be read. */
export async function openSource(env: SalvageEnv, config: MemberConfig): Promise<Source> {
  const drawbacks: string[] = [];
  const directory = await findDatabase(env, config, drawbacks);
  const record = await readDataRecord(env.disk, directory).catch(() => "unreadable" as const);
  const { finding: recorded, isDisputed, kept } = typeof record === "object" ? record : unconfirmedRecord;
  const isOutvoted = recorded?.kind === "outvoted";
  if (record === "unreadable") drawbacks.push(`${directory}/STATE cannot be read, and may say that its data are wrong`);
  if (isOutvoted) drawbacks.push("the other members have outvoted its data, so any row may be wrong");
  if (isDisputed) drawbacks.push("its data differed from another member's, and no version had a majority");
  for (const { name } of kept.filter(({ differs }) => differs))
    drawbacks.push(`it has set aside ${name}, whose data differ`);
  const file = env.openRawFile(directory);
  try {
    const stored = storedRowsOf(file, env.codec);
    if (stored === undefined) throw new Error(`${directory}/data.mdb has nothing that can be read`);
    if (stored.isOutdated) drawbacks.push("the root of its database is lost, and an earlier one stands in");
    return {
      name: config.dataDir,
      config,
      rows: stored.rows,
      recorded,
      isOutvoted,
      drawbacks,
      close: () => file.close(),
    };
  } catch (error) {
    file.close();
    throw error;
  }
}

/** Damage to the small files that name the live database must not cost the database. It is added to `drawbacks`. */
async function findDatabase(env: SalvageEnv, config: MemberConfig, drawbacks: string[]): Promise<string> {
  const { disk } = env;
  const member = `${config.dataDir}/member`;
  const received = await unfinishedSwitch(env, member, walDirectoryOf(config)).catch((error: unknown) => {
    if (!(error instanceof WalError || error instanceof DiskError)) throw error;
    drawbacks.push(`it may have received a newer database: ${error.message}`);
    return undefined;
  });
  if (received !== undefined) return received.directory;
  const directory = await liveDirectory(disk, member).catch(async (error: unknown) => {
    const [only, another] = await listDatabases(disk, member);
    if (only === undefined || another !== undefined || error instanceof NewerFormatError) throw error;
    drawbacks.push(`${member}/CURRENT is missing or damaged, so its only database ${only} is used`);
    return `${member}/${only}`;
  });
  if (directory === undefined) throw new Error(`${member} has no database of etcd-ts`);
  return directory;
}
