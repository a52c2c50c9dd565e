/**
 * Works out which keys exist, from rows of which some are lost. Leaving a lost row out would bring back the value before
 * it, or a key that it deleted, and the name in a damaged row may be what is damaged. So every key that a lost row can
 * have changed ends up in one of three states:
 *
 * - A later row has replaced or deleted it, and nothing is missing.
 * - It is *lost*: its last row is known to be the lost one.
 * - It is *uncertain*: its last intact row may not be its last one.
 */

import { bytesFromLatin1, compareBytes, latin1FromBytes, StringMap, StringSet } from "@etcd-ts/api";
import { decodeRecord, encodeTombstone, KeyIndex, RecordHead, type StoredRecord } from "@etcd-ts/store";
import { isTombstoneKey, readMain, readSub, writeRevisionKey } from "@etcd-ts/store/rows";
import type { Codec } from "../storage/blocks/block.js";
import { keyNamed, nameCaveat, onlyChecksum, type Report, type SalvageFinding } from "./findings.js";
import { type Gap, rowChecksum, type StoredRow, withFlipUndone } from "./stored-rows.js";

export interface Revision {
  readonly main: number;
  readonly sub: number;
}

/** The put that a lost key had last. */
export interface LostPut extends Revision {
  readonly created: number;
  readonly version: number;
  /** The name comes from the damaged row alone. A later row or the checkpoint may still confirm it. */
  isNameInDoubt: boolean;
  /** The version and the create revision come from the damaged row alone. */
  readonly isVersionInDoubt: boolean;
}

/** Each is 0 when nothing was compacted, and undefined when that is not known. */
export interface Compaction {
  readonly scheduled: number | undefined;
  readonly finished: number | undefined;
}

const unconfirmedDeletion = `it is deleted: ${onlyChecksum}`;
const latest = Number.MAX_SAFE_INTEGER;
/** How many keys are tried for all damaged rows together: about a minute. Further rows count as unknown. */
const searchedKeysMax = 100_000_000;

export class KeySurvey {
  readonly lost: StringMap<LostPut> = new StringMap();
  /** Why a key is uncertain, unless that is only for `doubt`. */
  readonly uncertain: StringMap<string> = new StringMap();
  /** Every key whose last row is at or below this revision is uncertain. */
  doubt: { readonly main: number; readonly reason: string } | undefined;
  /** The revision of the last row. */
  last: Revision = { main: 0, sub: 0 };
  readonly #index = new KeyIndex();
  /** Keys that were deleted by a lost row. */
  readonly #deleted = new StringSet();
  readonly #compaction: Compaction;
  readonly #crc32c: Codec["crc32c"];
  readonly #report: Report;
  readonly #head = new RecordHead();
  readonly #lostPuts: (readonly [key: string, put: LostPut])[] = [];
  #hasLostRows = false;
  #hasUnverifiedRows = false;
  #hasUnnamedKeys = false;
  #searchedKeys = 0;

  constructor(compaction: Compaction, crc32c: Codec["crc32c"], report: Report) {
    this.#compaction = compaction;
    this.#crc32c = crc32c;
    this.#report = report;
  }

  get isExact(): boolean {
    return this.lost.size === 0 && this.uncertain.size === 0 && !this.hasUnknownRows;
  }

  /** Whether keys may be missing or outdated besides those in `lost` and `uncertain`. */
  get hasUnknownRows(): boolean {
    return this.doubt !== undefined || this.#hasUnnamedKeys || this.#lostPuts.some(([, put]) => put.isNameInDoubt);
  }

  /** Rows come in order. `suspicion`: why the row may be wrong although nothing shows that it is. */
  addRow(row: StoredRow, suspicion?: string): void {
    const [main, sub] = [readMain(row.key), readSub(row.key)];
    this.#hasUnverifiedRows ||= row.checksum === undefined;
    const isInOrder = main > this.last.main || (main === this.last.main && sub > this.last.sub);
    if (!isRevisionKey(row.key) || !isInOrder) return this.#unknown(latest, "a row has an invalid revision");
    const record = recordIn(row);
    if (record === undefined) {
      // Without a checksum, the damage may be in the revision, which later rows must not be compared with.
      if (row.checksum !== undefined) this.last = { main, sub };
      if (isTombstoneKey(row.key)) this.#addLostTombstone(row, { main, sub });
      else this.#addLostPut(row, { main, sub });
      this.#hasLostRows = true;
      return;
    }
    this.last = { main, sub };
    const key = latin1FromBytes(record.key);
    const tombstone = isTombstoneKey(row.key);
    const contradiction = row.value.length === 0 ? undefined : this.#contradiction(key, main, tombstone, record);
    const before = this.lost.get(key);
    if (before !== undefined && (tombstone || before.created === record.createRevision)) before.isNameInDoubt = false;
    this.#set(key, { main, sub }, tombstone ? undefined : { created: record.createRevision, version: record.version });
    const reason = contradiction ?? suspicion;
    if (reason !== undefined && !tombstone) this.uncertain.set(key, reason);
    if (row.isUncertain === true && key !== "") this.uncertain.set(key, tombstone ? unconfirmedDeletion : onlyChecksum);
    // The row may be that of another key, which then has an older value.
    if (reason !== undefined) this.#doubtBefore(main, reason);
  }

  /** Its remains are to be added next. */
  addGap({ lo, hi, digest }: Gap, remainingRows: number): void {
    const from = lo.length === 0 ? "the first revision" : `revision ${readMain(lo)}`;
    const to = hi === undefined ? "the last" : `revision ${readMain(hi)}`;
    const span = `from ${from} to ${to}`;
    const missing = digest.rows - remainingRows;
    const reason = `the rows ${span} are damaged`;
    if (missing > 0) this.#report("lost", `at least ${missing} rows ${span}, whose keys cannot be read`);
    else this.#report("warning", `the ${digest.rows} rows ${span} do not match their checksum together`);
    this.#hasUnnamedKeys = true;
    this.#hasLostRows = true;
    const end = hi === undefined ? latest : readMain(hi);
    // Remains may be rows that a compaction has deleted.
    if (remainingRows > 0 || end > (this.#compaction.finished ?? 0)) this.#doubtBefore(end, reason);
  }

  /** `checkpoint` has the true keys up to `revision`, which settles what the lost rows up to there were. */
  compareWith(checkpoint: KeyIndex, revision: number): void {
    const index = this.#index;
    const areValuesVerified = !this.#hasUnverifiedRows;
    index.visit("", undefined, (slot) => {
      if (!index.locate(slot, latest) || index.located.main > revision) return true;
      const key = index.keyOf(slot);
      const known = checkpoint.slotOf(key);
      if (areValuesVerified && this.uncertain.get(key) !== onlyChecksum) this.uncertain.delete(key);
      if (known >= 0 && checkpoint.locate(known, revision)) return true;
      this.#deleted.add(key);
      this.lost.delete(key);
      return true;
    });
    checkpoint.visit("", undefined, (known) => {
      if (!checkpoint.locate(known, revision)) return true;
      const { main, sub, created, version } = checkpoint.located;
      const key = checkpoint.keyOf(known);
      const slot = index.slotOf(key);
      const isLive = slot >= 0 && index.locate(slot, latest);
      const isReplaced = isLive
        ? index.located.main > revision
        : slot >= 0 && index.changedSince(key, `${key}\0`, main);
      const lost = this.lost.get(key);
      if (lost?.main === main && lost.sub === sub) lost.isNameInDoubt = false;
      if (key === "" || isReplaced || (isLive && index.located.main === main && index.located.sub === sub)) return true;
      this.lost.set(key, { main, sub, created, version, isNameInDoubt: false, isVersionInDoubt: false });
      if (main > this.last.main || (main === this.last.main && sub > this.last.sub)) this.last = { main, sub };
      return true;
    });
    if (areValuesVerified && this.doubt !== undefined && this.doubt.main <= revision) this.doubt = undefined;
  }

  /** Reports uncertain deletions, and the lost puts that were not their key's last. It is called after all rows. */
  reportAbsentRows(): void {
    for (const [key, reason] of this.uncertain) {
      if (reason === unconfirmedDeletion) this.#report("uncertain", ...keyNamed(key), `: ${reason}`);
    }
    // The checkpoint may have given a row another name than it has here.
    const last = new Set([...this.lost.values()].map(({ main, sub }) => `${main}.${sub}`));
    for (const [key, put] of this.#lostPuts) {
      if (!last.has(`${put.main}.${put.sub}`)) this.#report("lost", "an earlier value of ", ...lostPutNamed(key, put));
    }
  }

  /** The record, if the row is the last one of a key that exists. */
  currentRecord(row: StoredRow): StoredRecord | undefined {
    const record = isRevisionKey(row.key) && !isTombstoneKey(row.key) ? recordIn(row) : undefined;
    if (record === undefined || row.value.length === 0) return undefined;
    const key = latin1FromBytes(record.key);
    const slot = this.#index.slotOf(key);
    const isLast = slot >= 0 && this.#index.isKept(slot, readMain(row.key), readSub(row.key), latest);
    return isLast && !this.lost.has(key) && !this.#deleted.has(key) ? record : undefined;
  }

  /** A row without a checksum, or one whose damage was accepted, may have the wrong key. Lost rows explain anything. */
  #contradiction(key: string, main: number, tombstone: boolean, record: StoredRecord): string | undefined {
    if (this.#hasLostRows) return undefined;
    const index = this.#index;
    const slot = index.slotOf(key);
    const isLive = slot >= 0 && index.locate(slot, latest);
    const continues = isLive
      ? tombstone || (record.createRevision === index.located.created && record.version > index.located.version)
      : main <= (this.#compaction.scheduled ?? latest) || (!tombstone && record.createRevision === main);
    if (continues) return undefined;
    this.#hasLostRows = true;
    const reason = `the row of revision ${main} contradicts the earlier rows of its key`;
    this.#report("warning", reason);
    return reason;
  }

  /** A tombstone holds only its key, so the checksum tells which key that was. */
  #addLostTombstone(row: StoredRow, revision: Revision): void {
    const isDeleted = (slot: number): boolean =>
      rowChecksum(this.#crc32c, row.key, encodeTombstone(this.#index.keyOf(slot))) === row.checksum;
    const [key, other] = this.#search(isDeleted);
    const name = `revision ${revision.main}.${revision.sub}`;
    if (key === undefined || other !== undefined)
      return this.#unknown(revision.main, `the deletion at ${name} is damaged`);
    this.#set(key, revision, undefined);
    this.#report("recovered", `the row of ${name}, which deletes the key `, bytesFromLatin1(key));
  }

  /** The revision that created a key, and its version, identify it independently of its name. */
  #addLostPut(row: StoredRow, revision: Revision): void {
    const { value } = row;
    const index = this.#index;
    const head = this.#head;
    const { main, sub } = revision;
    const reason = `the row of revision ${main}.${sub} is damaged`;
    if (!head.read(value) || head.modRevision !== main) return this.#unknown(main, reason);
    const { createRevision: created, version } = head;
    const named = latin1FromBytes(value, head.keyStart, head.keyEnd);
    const slot = index.slotOf(named);
    const isNamedLive = slot >= 0 && index.locate(slot, latest);
    const isNext = isNamedLive ? index.located.version + 1 === version : created === main && version === 1;
    const isFirst = (created === main && version === 1) || main <= (this.#compaction.finished ?? 0);
    if (isFirst && (isNamedLive || named === "")) {
      this.#hasUnnamedKeys = true;
      return this.#report("lost", `a key that cannot be named: ${reason}`);
    }
    const candidates = isFirst
      ? [named]
      : this.#search(() => index.located.created === created && index.located.version < version);
    const key = candidates.includes(named)
      ? named
      : candidates.length === 1 && !isNamedLive
        ? candidates[0]
        : undefined;
    if (candidates.length === 0) return this.#unknown(main, reason);
    for (const candidate of isNamedLive ? [...candidates, named] : candidates) this.uncertain.set(candidate, reason);
    if (key === undefined) return this.#report("lost", `a value of one of the uncertain keys: ${reason}`);
    // No earlier row vouches for a new name, unless one flipped bit behind the name accounts for all the damage.
    const isNameInDoubt = isFirst
      ? (withFlipUndone(this.#crc32c, row)?.at ?? 0) < head.keyEnd
      : key !== named && this.lost.get(key)?.isNameInDoubt === true;
    this.#set(key, revision, { created, version });
    const put = { main, sub, created, version, isNameInDoubt, isVersionInDoubt: !isNext };
    this.lost.set(key, put);
    this.#lostPuts.push([key, put]);
  }

  /** The live keys that `matches` accepts, with the index at each one's last revision. None beyond the limit. */
  #search(matches: (slot: number) => boolean): readonly string[] {
    const index = this.#index;
    const keys: string[] = [];
    this.#searchedKeys += index.size;
    if (this.#searchedKeys > searchedKeysMax) return keys;
    index.visit("", undefined, (slot) => {
      if (index.locate(slot, latest) && matches(slot)) keys.push(index.keyOf(slot));
      return true;
    });
    return keys;
  }

  /** Records a put, or without one a deletion. */
  #set(key: string, { main, sub }: Revision, put: Pick<LostPut, "created" | "version"> | undefined): void {
    // Only a damaged revision can be ahead of a later row.
    if (this.#index.changedSince(key, `${key}\0`, main + 1)) return this.#doubtBefore(latest, "rows are out of order");
    this.#index.restore(key, main, sub, put === undefined, put?.created ?? 0, put?.version ?? 0);
    this.lost.delete(key);
    this.uncertain.delete(key);
  }

  #unknown(main: number, reason: string): void {
    this.#hasLostRows = true;
    this.#hasUnnamedKeys = true;
    this.#report("lost", `a row whose key is unknown: ${reason}`);
    // A finished compaction has left no older row of its key.
    if (main > (this.#compaction.finished ?? 0)) this.#doubtBefore(main, reason);
  }

  #doubtBefore(main: number, reason: string): void {
    if (main >= (this.doubt?.main ?? 0)) this.doubt = { main, reason };
  }
}

/** Returns the parts of a finding that name a lost put's key and row. */
export function lostPutNamed(key: string, { main, sub, isNameInDoubt }: LostPut): SalvageFinding["parts"] {
  return [...keyNamed(key), `: the row of revision ${main}.${sub} is damaged${isNameInDoubt ? nameCaveat : ""}`];
}

/** Returns undefined when the row is damaged. */
function recordIn({ key, value, isDamaged }: StoredRow): StoredRecord | undefined {
  if (isDamaged) return undefined;
  try {
    const record = decodeRecord(value);
    // A restore that bumps the revision writes an empty record.
    if (value.length === 0) return record;
    const isWhole = isTombstoneKey(key) ? record.version === 0 : record.modRevision === readMain(key);
    return isWhole && record.key.length > 0 ? record : undefined;
  } catch {
    return undefined;
  }
}

const scratch = new Uint8Array(18);

function isRevisionKey(key: Uint8Array): boolean {
  if (key.length < 17 || !Number.isSafeInteger(readMain(key)) || !Number.isSafeInteger(readSub(key))) return false;
  const size = writeRevisionKey(scratch, readMain(key), readSub(key), isTombstoneKey(key));
  return compareBytes(scratch.subarray(0, size), key) === 0;
}
