/**
 * A damaged row may have been written by a put that a log still has. The put gives its key, value and lease, and the rows
 * before it give its revisions. A row that is put together in this way counts only if it matches the stored checksum.
 * The log also has puts that were refused, and may lack the right one, so these rows are an unreliable source.
 */

import { latin1FromBytes, messageBytes, type ReadonlyStringMap, StringMap } from "@etcd-ts/api";
import type { PutRequest } from "@etcd-ts/api/etcdserverpb";
import { encodeKeyValue, sizeKeyValue } from "@etcd-ts/api/mvccpb";
import type { Entry } from "@etcd-ts/raft";
import { decodeRecord, RecordHead } from "@etcd-ts/store";
import { isTombstoneKey, readMain } from "@etcd-ts/store/rows";
import type { Codec } from "../storage/blocks/block.js";
import { keyTable } from "../storage/checksums/verify-tables.js";
import { putsOf } from "./replay.js";
import { differingBytes, rowChecksum, rowsIn, type StoredRow, type StoredRows } from "./stored-rows.js";

interface Life {
  readonly createRevision: number;
  readonly version: number;
}

/** With three tries for each, a wrong one matches a row's checksum with a chance of about one in a million. */
const candidatesMax = 1500;
/** Between the puts of two rows lie those that had no effect, and those whose rows were compacted. */
const followersMax = 500;

/** The damaged rows of `stored` that the entries explain, in order. */
export function loggedRows(stored: StoredRows, entries: readonly Entry[], crc32c: Codec["crc32c"]): StoredRow[] {
  const puts = new LoggedPuts(entries, crc32c);
  const lives = new StringMap<Life>();
  const head = new RecordHead();
  const found: StoredRow[] = [];
  let previous = "";
  for (const row of rowsIn(stored, keyTable)) {
    if (isTombstoneKey(row.key)) continue;
    const match = row.isDamaged ? rebuilt(row, puts, previous, lives, crc32c) : undefined;
    const known = match === undefined ? row : mostSimilar(row, match, puts, crc32c);
    if (known.isDamaged || !head.read(known.value)) continue;
    if (row.isDamaged) found.push(known);
    previous = latin1FromBytes(known.value, head.keyStart, head.keyEnd);
    if (puts.has(previous)) lives.set(previous, { createRevision: head.createRevision, version: head.version });
  }
  return found;
}

/** `previous` is the key of the last put before the row that is known. */
function rebuilt(
  row: StoredRow,
  puts: LoggedPuts,
  previous: string,
  lives: ReadonlyStringMap<Life>,
  crc32c: Codec["crc32c"],
): Uint8Array | undefined {
  const modRevision = readMain(row.key);
  const head = new RecordHead();
  const named = head.read(row.value) ? latin1FromBytes(row.value, head.keyStart, head.keyEnd) : "";
  let tried = 0;
  for (const { key, value, lease } of puts.candidates(named, previous)) {
    if (++tried > candidatesMax) break;
    const before = lives.get(latin1FromBytes(key));
    const first = { createRevision: modRevision, version: 1 };
    // After a compaction only the damaged row itself has them.
    for (const { createRevision, version } of [
      before ? { ...before, version: before.version + 1 } : first,
      first,
      head,
    ]) {
      const record = { key, value, lease, createRevision, modRevision, version };
      if (sizeKeyValue(record) !== row.value.length) continue;
      const bytes = messageBytes({ size: sizeKeyValue, encode: encodeKeyValue }, record);
      if (rowChecksum(crc32c, row.key, bytes) === row.checksum) return bytes;
    }
  }
  return undefined;
}

/** Of the records that have the checksum of `match`, chooses the one that is closest to the damaged row. */
function mostSimilar(row: StoredRow, match: Uint8Array, puts: LoggedPuts, crc32c: Codec["crc32c"]): StoredRow {
  const record = decodeRecord(match);
  const head = new RecordHead();
  // Names can share a checksum too, so the row's own name is tried with each value.
  const named = head.read(row.value) ? row.value.subarray(head.keyStart, head.keyEnd) : record.key;
  let best = { value: match, distance: differingBytes(match, row.value) };
  for (const put of puts.withChecksumOf(record)) {
    for (const key of [put.key, named]) {
      const bytes = messageBytes({ size: sizeKeyValue, encode: encodeKeyValue }, { ...record, key, value: put.value });
      if (bytes.length !== match.length || rowChecksum(crc32c, row.key, bytes) !== row.checksum) continue;
      const distance = differingBytes(bytes, row.value);
      if (distance < best.distance) best = { value: bytes, distance };
    }
  }
  return { ...row, value: best.value, isDamaged: false };
}

class LoggedPuts {
  readonly #puts: readonly PutRequest[];
  /** The positions of each key's puts. */
  readonly #byKey = new StringMap<number[]>();
  readonly #crc32c: Codec["crc32c"];
  /** Each is the checksum of a put's key and value. */
  readonly #checksums: Int32Array;

  constructor(entries: readonly Entry[], crc32c: Codec["crc32c"]) {
    this.#puts = entries.flatMap(putsOf);
    this.#crc32c = crc32c;
    this.#checksums = Int32Array.from(this.#puts, ({ key, value }) => rowChecksum(crc32c, key, value));
    for (const [at, { key }] of this.#puts.entries()) {
      const name = latin1FromBytes(key);
      const positions = this.#byKey.get(name) ?? [];
      positions.push(at);
      this.#byKey.set(name, positions);
    }
  }

  has(key: string): boolean {
    return this.#byKey.has(key);
  }

  withChecksumOf({ key, value }: Pick<PutRequest, "key" | "value">): readonly PutRequest[] {
    const checksum = rowChecksum(this.#crc32c, key, value);
    return this.#puts.filter((_, at) => this.#checksums[at] === checksum);
  }

  /** The puts of the key that the row seems to have, and then those that follow a put of `previous`. Later ones come first. */
  *candidates(named: string, previous: string): Generator<PutRequest> {
    const latest = (key: string): number[] | undefined => this.#byKey.get(key)?.slice(-followersMax).reverse();
    for (const at of latest(named) ?? []) yield this.#puts[at] as PutRequest;
    const starts = latest(previous) ?? [-1];
    for (let distance = 1; distance <= followersMax; distance++) {
      for (const at of starts) yield* this.#puts.slice(at + distance, at + distance + 1);
    }
  }
}
