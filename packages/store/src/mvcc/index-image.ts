/**
 * The whole index as it was at one revision, in pieces: the base of a checkpoint. The first number of a piece is its
 * kind. After the head come the chunks of keys in key order, then the history in its order. Keys are numbered as they
 * come, and these numbers are their slots after loading.
 *  Writes may continue between pieces, because the history still has each key's state at the revision. Compactions may
 *  not. The exception is a key's lease, which is the one at the time of writing: the changes after the revision correct
 *  it.
 */

import { assert } from "@etcd-ts/api";
import { PieceReader, PieceWriter } from "./checkpoint-bytes.js";
import type { KeyChunk } from "./key-chunk.js";
import { newHistoryEntry } from "./key-history.js";
import { type IndexParts, KeyIndex } from "./key-index.js";
import { columnCreated, columnHistory, columnMain, columnSub, columnVersion, rowOf } from "./slot-rows.js";

const headPiece = 0;
const keysPiece = 1;
const historyPiece = 2;
const entry = newHistoryEntry();

/** Each piece takes time in proportion to `pieceBytes`. */
export function* indexPieces(index: KeyIndex, revision: number, pieceBytes: number): Generator<Uint8Array, void> {
  const parts = KeyIndex.partsOf(index);
  const { rows, keys, history } = parts;
  const { firstId } = history;
  // Maps the slot of each key that has a history to the key's number in the image. Keys that are created while the image is
  // written may lie beyond `rows.end`, but they did not exist at `revision` and are left out.
  const numbers = { bySlot: new Uint32Array(rows.end), next: 0 };
  const writer = new PieceWriter();
  writer.number(headPiece);
  writer.number(keys.size);
  yield writer.take();
  // A later chunk keeps its first key through inserts and splits, so the next piece finds its place by that key.
  const firstKeyOf = (chunkAt: number): string | undefined =>
    chunkAt < keys.chunkCount ? keys.chunk(chunkAt).key(0) : undefined;
  for (let from = firstKeyOf(0); from !== undefined;) {
    let chunkAt = keys.chunkIndexOf(from);
    writer.number(keysPiece);
    for (let visited = 0; chunkAt < keys.chunkCount && Math.max(writer.length, visited) < pieceBytes; chunkAt++) {
      const chunk = keys.chunk(chunkAt);
      writeChunk(writer, parts, chunk, revision, numbers);
      visited += chunk.length * 8;
    }
    from = firstKeyOf(chunkAt);
    yield writer.take();
  }
  const isDue = (id: number): boolean => id < history.endId && history.read(id, entry).endMain <= revision;
  for (let id = firstId; isDue(id);) {
    writer.number(historyPiece);
    do {
      writer.number(numbers.bySlot[entry.slot] as number);
      writer.number(entry.main);
      writer.number(entry.sub);
      writer.number(entry.created);
      writer.number(entry.version);
      writer.number(entry.endMain - entry.main);
      writer.number(entry.endSub * 2 + (entry.endsInTombstone ? 1 : 0));
    } while (isDue(++id) && writer.length < pieceBytes);
    yield writer.take();
  }
  assert(history.firstId === firstId, "no compaction runs while the index is written");
}

function writeChunk(
  writer: PieceWriter,
  { rows, history }: IndexParts,
  chunk: KeyChunk,
  revision: number,
  numbers: { readonly bySlot: Uint32Array; next: number },
): void {
  const olderId = (slot: number): number => history.find(rows.get(slot, columnHistory), revision);
  const positions: number[] = [];
  for (let at = 0; at < chunk.length; at++) {
    if (rows.get(chunk.slot(at), columnMain) <= revision || olderId(chunk.slot(at)) !== 0) positions.push(at);
  }
  if (positions.length === 0) return;
  writer.number(positions.length);
  writer.number(chunk.prefix.length);
  writer.bytes(chunk.save(positions));
  for (const at of positions) {
    const slot = chunk.slot(at);
    const page = rows.page(slot);
    const row = rowOf(slot);
    if ((page[row + columnHistory] as number) >= history.firstId) numbers.bySlot[slot] = numbers.next;
    numbers.next++;
    if ((page[row + columnMain] as number) <= revision) {
      entry.main = page[row + columnMain] as number;
      entry.sub = page[row + columnSub] as number;
      entry.created = page[row + columnCreated] as number;
      entry.version = page[row + columnVersion] as number;
    } else if (history.read(olderId(slot), entry).endMain <= revision) {
      // The key was already deleted at the revision.
      entry.main = entry.endMain;
      entry.sub = entry.endSub;
      entry.version = 0;
    }
    const lease = entry.version === 0 ? 0n : rows.lease(slot);
    writer.number(entry.main);
    writer.number(entry.sub * 2 + (lease === 0n ? 0 : 1));
    writer.number(entry.created);
    writer.number(entry.version);
    if (lease !== 0n) writer.lease(lease);
  }
}

/** Adds the next piece to an index that was empty before the first. */
export function loadIndexPiece(index: KeyIndex, piece: Uint8Array): void {
  const parts = KeyIndex.partsOf(index);
  const reader = new PieceReader(piece);
  const kind = reader.number();
  assert(kind <= historyPiece, "a piece is of a known kind");
  if (kind === headPiece) parts.keys.reserve(reader.number());
  while (!reader.isAtEnd) {
    if (kind === historyPiece) loadHistoryEntry(reader, parts);
    else {
      const count = reader.number();
      const prefixLength = reader.number();
      parts.keys.load(reader.bytes(), prefixLength, count, () => loadSlot(reader, parts));
    }
  }
}

function loadSlot(reader: PieceReader, { rows }: IndexParts): number {
  const main = reader.number();
  const flagged = reader.number();
  const created = reader.number();
  const version = reader.number();
  const slot = rows.allocate();
  const page = rows.pageFor(slot, Math.max(main, flagged, created, version));
  const row = rowOf(slot);
  page[row + columnMain] = main;
  page[row + columnSub] = Math.floor(flagged / 2);
  page[row + columnCreated] = created;
  page[row + columnVersion] = version;
  if ((flagged & 1) === 1) rows.setLease(slot, reader.lease());
  return slot;
}

function loadHistoryEntry(reader: PieceReader, { rows, history }: IndexParts): void {
  const slot = reader.number();
  assert(slot < rows.end, "an entry of the history belongs to a key");
  entry.slot = slot;
  entry.main = reader.number();
  entry.sub = reader.number();
  entry.created = reader.number();
  entry.version = reader.number();
  entry.endMain = entry.main + reader.number();
  const flagged = reader.number();
  entry.endSub = Math.floor(flagged / 2);
  entry.endsInTombstone = (flagged & 1) === 1;
  const id = history.add(entry, rows.get(slot, columnHistory));
  rows.pageFor(slot, id)[rowOf(slot) + columnHistory] = id;
}
