/** A data directory that is salvaged. Nothing in it is created or changed. */

import { decodeMetadata } from "@etcd-ts/api/etcdserverpb";
import { liveDirectory } from "../bootstrap/find-database.js";
import type { OfflineEnv } from "../bootstrap/stopped-member.js";
import type { MemberConfig } from "../config/member-config.js";
import type { RawFile } from "../storage/backend/raw-file.js";
import type { Codec } from "../storage/blocks/block.js";
import { recordedDamage } from "../storage/data-record.js";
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
  /** Why another directory is the better one to start from. */
  readonly drawback: string | undefined;
  close(): void;
}

export function walDirectoryOf({ dataDir, walDir }: MemberConfig): string {
  return walDir ?? `${dataDir}/member/wal`;
}

export function clusterIdOf(metadata: Uint8Array): string {
  return decodeMetadata(metadata).clusterId.toString(16);
}

/** Undefined when not even the list of its tables or its root can be found. */
export function storedRowsOf(file: RawFile, codec: Codec): { rows: StoredRows; isOutdated: boolean } | undefined {
  const isFormat1 = file.hasTable("key") || file.hasTable("meta");
  return isFormat1 ? { rows: new TableRows(file, codec.crc32c), isOutdated: false } : openBlockRows(file, codec);
}

/** Rejects when the directory has no database of which anything can be read. */
export async function openSource(env: SalvageEnv, config: MemberConfig): Promise<Source> {
  const member = `${config.dataDir}/member`;
  const received = await unfinishedSwitch(env, member, walDirectoryOf(config)).catch((error: unknown) => {
    if (error instanceof WalError) return undefined;
    throw error;
  });
  const directory = received?.directory ?? (await liveDirectory(env.disk, member));
  if (directory === undefined) throw new Error(`${member} has no database of etcd-ts`);
  const recorded = await recordedDamage(env.disk, directory);
  const file = env.openRawFile(directory);
  try {
    const stored = storedRowsOf(file, env.codec);
    if (stored === undefined) throw new Error(`${directory}/data.mdb has nothing that can be read`);
    const outvoted = "the other members have outvoted its data, so any row may be wrong";
    const outdated = "the root of its database is lost, and an earlier one stands in";
    const drawback = recorded?.kind === "outvoted" ? outvoted : stored.isOutdated ? outdated : undefined;
    return { name: config.dataDir, config, rows: stored.rows, drawback, close: () => file.close() };
  } catch (error) {
    file.close();
    throw error;
  }
}
