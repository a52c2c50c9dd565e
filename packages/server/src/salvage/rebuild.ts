/**
 * Builds a working database from a damaged one: the last row of each key, and the other tables. What is lost gets a
 * stand-in, so that entries of the log can be applied with the results and revisions that they had.
 */

import { bytesFromLatin1, compareBytes, emptyBytes, latin1FromBytes, limits, messageBytes } from "@etcd-ts/api";
import { encodeKeyValue, sizeKeyValue } from "@etcd-ts/api/mvccpb";
import { type BucketName, encodeLeaseRow, encodeRevisionKey, leaseRowKey, MemoryBackend } from "@etcd-ts/store";
import { tombstoneKeySize, writeRevisionKey } from "@etcd-ts/store/rows";
import { restoreState } from "../bootstrap/restore-state.js";
import type { MemberState } from "../member/member-parts.js";
import { BufferedBackend } from "../storage/backend/buffered-backend.js";
import { readCheckpoint } from "../storage/checkpoint/load-checkpoint.js";
import { keyTable } from "../storage/checksums/verify-tables.js";
import { importRows } from "../storage/snapshot/import-image.js";
import type { Report } from "./findings.js";
import { KeySurvey } from "./key-survey.js";
import { MendedRows, type NamedRows } from "./mended-rows.js";
import type { Flaws } from "./replay.js";
import type { SalvageEnv, Source } from "./source.js";
import { StateRows } from "./state-rows.js";
import type { Gap, StoredRow } from "./stored-rows.js";

/** The TTL of a lease whose row is lost is long enough for its holder to come back, and it still ends. */
export const standInTtlSeconds = 3600;
const compactedRowsPerStep = 1000;

/** What was read of a database, before anything is written. */
export interface Survey {
  readonly source: Source;
  readonly rows: MendedRows;
  readonly tables: StateRows;
  readonly keys: KeySurvey;
}

export interface Rebuilt extends MemberState {
  readonly backend: BufferedBackend;
  readonly flaws: Flaws;
  /** The value of every lost key. */
  readonly standInValue: Uint8Array;
  readonly standInLeases: ReadonlySet<bigint>;
  /** Whether authentication is on only because that setting is lost. */
  readonly assumesAuth: boolean;
}

export async function survey(
  env: SalvageEnv,
  source: Source,
  others: readonly NamedRows[],
  report: Report,
): Promise<Survey> {
  const { crc32c } = env.codec;
  const rows = new MendedRows(source, others, crc32c, report);
  const tables = new StateRows(rows, report);
  const keys = new KeySurvey(tables.compaction, crc32c, report);
  const addGap = (gap: Gap): void => {
    let count = 0;
    for (const _ of gap.remains()) count++;
    keys.addGap(gap, count);
  };
  for (const row of recordRows(rows, addGap)) {
    const other = row.checksum === undefined ? rows.contradictedBy(keyTable, row) : undefined;
    keys.addRow(row, other && `its row differs from the one in ${other}, and has no checksum`);
  }
  await compareWithCheckpoint(env, source, tables, keys);
  keys.reportAbsentRows();
  return { source, rows, tables, keys };
}

/** `directory` exists and is empty. The caller closes the backend. */
export async function rebuild(
  env: SalvageEnv,
  { source, rows, tables, keys }: Survey,
  directory: string,
): Promise<Rebuilt> {
  const standInValue = env.random.bytes(16);
  const standInLeases = new Set(tables.lostLeases);
  // Authentication cannot be on without the user root.
  const mayHaveRoot = tables.has("authUsers", "root") || tables.isLost("authUsers", "root");
  const assumesAuth = tables.isLost("auth", "authEnabled") && mayHaveRoot;
  if (assumesAuth) tables.set("auth", "authEnabled", Uint8Array.of(1));
  function* all(): Generator<readonly [BucketName, Uint8Array, Uint8Array]> {
    for (const row of recordRows(rows)) {
      const record = keys.currentRecord(row);
      if (record === undefined) continue;
      const { lease } = record;
      if (lease !== 0n && !tables.has("lease", latin1FromBytes(leaseRowKey(lease)))) standInLeases.add(lease);
      yield ["key", row.key, row.value];
    }
    for (const [key, { main, sub, created, version }] of keys.lost) {
      const record = {
        key: bytesFromLatin1(key),
        createRevision: created,
        modRevision: main,
        version,
        value: standInValue,
      };
      yield ["key", encodeRevisionKey(main, sub), messageBytes({ size: sizeKeyValue, encode: encodeKeyValue }, record)];
    }
    yield ["key", lastRevisionKey(keys), emptyBytes];
    yield* tables.rows();
    const ttl = standInTtlSeconds;
    for (const id of standInLeases) yield ["lease", leaseRowKey(id), encodeLeaseRow({ id, ttl, remainingTtl: 0 })];
  }
  const { clock, digest } = env;
  const database = await env.openDatabase(directory);
  try {
    await importRows({ digest, database }, async (add) => {
      for (const row of all()) await add(...row);
    });
    database.refresh();
    const commits = { commitIntervalMs: limits.backendBatchIntervalMs, commitOperations: limits.backendBatchLimit };
    // A failed commit is reported to the caller that awaits it.
    const backend = new BufferedBackend({ clock, digest, database, ...commits, onFailure: () => undefined });
    const state = restoreState(env, { ...source.config, quotaBackendBytes: -1 }, { backend, assigned: undefined });
    const flaws = {
      hasLostState: !tables.isExact,
      isGeneral: keys.hasUnknownRows,
      keys: [...keys.lost.keys(), ...keys.uncertain.keys()],
      versions: new Set([
        ...keys.uncertain.keys(),
        ...[...keys.lost].flatMap(([key, put]) => (put.isVersionInDoubt ? [key] : [])),
      ]),
    };
    return { ...state, backend, flaws, standInValue, standInLeases, assumesAuth };
  } catch (error) {
    await database.close();
    throw error;
  }
}

export async function finishCompactions({ machine, backend }: Pick<Rebuilt, "machine" | "backend">): Promise<void> {
  while (machine.compactionStep(compactedRowsPerStep)) if (backend.isCongested) await backend.whenRelieved();
}

/** Returns the key of an empty tombstone that keeps the current revision when the last row is left out. */
export function lastRevisionKey({ last }: KeySurvey): Uint8Array {
  const key = new Uint8Array(tombstoneKeySize);
  writeRevisionKey(key, Math.max(1, last.main), last.sub + 1, true);
  return key;
}

/** Includes the remains of gaps. A row whose key is ahead of its place gets an empty one, so that it does not hide the next rows. */
function* recordRows(rows: MendedRows, onGap?: (gap: Gap) => void): Generator<StoredRow> {
  let before: Uint8Array = emptyBytes;
  let held: StoredRow | undefined;
  for (const piece of rows.pieces(keyTable)) {
    if (piece.kind === "gap") onGap?.(piece);
    for (const row of piece.kind === "row" ? [piece] : piece.remains()) {
      if (held !== undefined) {
        const isAhead = compareBytes(held.key, row.key) >= 0 && compareBytes(row.key, before) > 0;
        if (!isAhead) before = held.key;
        yield isAhead ? { ...held, key: emptyBytes } : held;
      }
      held = row;
    }
  }
  if (held !== undefined) yield held;
}

/** A large database has a checkpoint of its key index, which has checksums of its own. */
async function compareWithCheckpoint(
  env: SalvageEnv,
  source: Source,
  tables: StateRows,
  keys: KeySurvey,
): Promise<void> {
  const meta = new MemoryBackend();
  for (const [table, key, value] of tables.rows()) if (table === "meta") meta.put(table, key, value);
  const checkpoint = await readCheckpoint(env, `${source.config.dataDir}/member`, meta, tables.owner);
  if (checkpoint !== undefined) keys.compareWith(checkpoint.index, checkpoint.revision);
}
