/**
 * The stored rows of data format 2. A block that is not where it belongs is looked for in the whole file, and one flipped
 * bit in its header is corrected; either way it must match the checksum in its reference.
 */

import { compareBytes, emptyBytes, latin1FromBytes } from "@etcd-ts/api";
import type { RawFile, StrayValue } from "../storage/backend/raw-file.js";
import { Block, BlockDamage, blockKind, type Codec } from "../storage/blocks/block.js";
import { isDeleted, type Reference } from "../storage/blocks/reference.js";
import { decodeRetiredList } from "../storage/blocks/retired-blocks.js";
import { blockKey, decodeRoot, type Root, rootKey } from "../storage/blocks/root.js";
import { type Gap, type StoredRow, type StoredRows, withBitCorrected } from "./stored-rows.js";

/** More than the header of a leaf of keys, a branch or the root takes. */
const headerBytesMax = 8192;
/** LZ4 cannot shrink anything further. */
const compressionMax = 256;

/** A block, and the keys that belong below it. */
interface Place {
  readonly reference: Reference;
  /** 1 for a leaf. */
  readonly height: number;
  readonly lo: Uint8Array;
  readonly hi: Uint8Array | undefined;
}

/** A block that no intact reference leads to. */
interface Candidate {
  readonly firstKey: Uint8Array;
  read(): Uint8Array;
}

/** Returns undefined when the file has no root. `isOutdated`: the root is lost, and the latest one in the file stands in. */
export function openBlockRows(file: RawFile, codec: Codec): { rows: StoredRows; isOutdated: boolean } | undefined {
  const stored = file.get("root", rootKey) ?? emptyBytes;
  const corrected = (): Uint8Array | undefined =>
    withBitCorrected(stored, headerBytesMax, (bytes) => rootIn(bytes) !== undefined);
  const root = rootIn(stored) ?? rootIn(corrected() ?? emptyBytes);
  if (root !== undefined) return { rows: new BlockRows(file, codec, root), isOutdated: false };
  let latest: Root | undefined;
  for (const { key, read } of file.strayValues()) {
    const found = key?.length === rootKey.length ? rootIn(read()) : undefined;
    if (found !== undefined && found.nextId > (latest?.nextId ?? 0)) latest = found;
  }
  return latest && { rows: new BlockRows(file, codec, latest), isOutdated: true };
}

function rootIn(bytes: Uint8Array): Root | undefined {
  try {
    return decodeRoot(bytes);
  } catch (error) {
    if (error instanceof BlockDamage) return undefined;
    throw error;
  }
}

class BlockRows implements StoredRows {
  readonly #file: RawFile;
  readonly #codec: Codec;
  readonly #root: Root;
  /** Maps the id of a block that was not in its place to a function that reads it, or to undefined if the block is lost. */
  readonly #searched = new Map<number, (() => Uint8Array) | undefined>();
  #strays: readonly Candidate[] | undefined;
  #orphans: readonly Candidate[] | undefined;

  constructor(file: RawFile, codec: Codec, root: Root) {
    this.#file = file;
    this.#codec = codec;
    this.#root = root;
  }

  *pieces(table: number, lo: Uint8Array = emptyBytes, hi?: Uint8Array): Generator<StoredRow | Gap> {
    for (const [place, block] of this.#walk(this.#topOf(table), lo, hi)) {
      if (block === undefined) {
        const remains = (): Iterable<StoredRow> => this.#remains(place, lo, hi);
        yield { kind: "gap", lo: place.lo, hi: place.hi, digest: place.reference, remains };
      } else if (place.height === 1) {
        for (const row of this.#rowsOf(block, place.reference)) if (isWithin(row.key, lo, hi)) yield row;
      }
    }
  }

  #topOf(table: number): Place | undefined {
    const tree = this.#root.trees[table];
    return tree && { reference: tree.top, height: tree.height, lo: emptyBytes, hi: undefined };
  }

  /** The blocks that can have keys in [lo, hi), parents first. */
  *#walk(place: Place | undefined, lo: Uint8Array, hi: Uint8Array | undefined): Generator<[Place, Block | undefined]> {
    if (place === undefined) return;
    const block = this.#read(place);
    yield [place, block];
    if (block === undefined || place.height === 1) return;
    for (let position = block.childFor(lo); position < block.count; position++) {
      const child = {
        reference: block.reference(position),
        height: place.height - 1,
        lo: position === 0 ? place.lo : block.key(position),
        hi: position + 1 < block.count ? block.key(position + 1) : place.hi,
      };
      if (hi !== undefined && compareBytes(child.lo, hi) >= 0) return;
      yield* this.#walk(child, lo, hi);
    }
  }

  #read({ reference: { id, checksum }, lo, hi }: Place): Block | undefined {
    const matches = (bytes: Uint8Array): boolean => new Block(bytes).checksumAs(id, this.#codec) === checksum;
    const stored = this.#file.get("blocks", blockKey(id)) ?? emptyBytes;
    if (matches(stored)) return new Block(stored);
    if (!this.#searched.has(id)) {
      const corrected = withBitCorrected(stored, headerBytesMax, matches);
      const search = (): Candidate | undefined =>
        this.#findStrays().find(({ firstKey, read }) => isWithin(firstKey, lo, hi) && matches(read()));
      this.#searched.set(id, corrected === undefined ? search()?.read : () => corrected);
    }
    const bytes = this.#searched.get(id)?.();
    return bytes && new Block(bytes);
  }

  *#rowsOf(stored: Block, reference: Reference | undefined): Generator<StoredRow> {
    const leaf = stored.decodeInto(new Uint8Array(stored.decodedSize), this.#codec);
    for (let position = 0; position < leaf.count; position++) {
      if (reference !== undefined && isDeleted(reference, position)) continue;
      const [key, value, checksum] = [leaf.key(position), leaf.value(position), leaf.checksum(position)];
      yield { kind: "row", key, value, checksum, isDamaged: !leaf.isIntact(position, this.#codec) };
    }
  }

  /** The rows that match their own checksums, in the damaged leaf itself or in the leaves below a lost branch. */
  *#remains(place: Place, lo: Uint8Array, hi: Uint8Array | undefined): Generator<StoredRow> {
    const { reference, height } = place;
    const leaves =
      height === 1
        ? [() => this.#file.get("blocks", blockKey(reference.id)) ?? emptyBytes]
        : this.#findOrphans().flatMap(({ firstKey, read }) => (isWithin(firstKey, place.lo, place.hi) ? [read] : []));
    let last: Uint8Array = emptyBytes;
    for (const read of leaves) {
      const leaf = new Block(read());
      if (!isDecodable(leaf)) continue;
      for (const row of this.#rowsOf(leaf, height === 1 ? reference : undefined)) {
        if (row.isDamaged || !isWithin(row.key, place.lo, place.hi) || compareBytes(row.key, last) <= 0) continue;
        last = row.key;
        if (isWithin(row.key, lo, hi)) yield row;
      }
    }
  }

  #findStrays(): readonly Candidate[] {
    if (this.#strays !== undefined) return this.#strays;
    const strays: Candidate[] = [];
    for (const value of this.#file.strayValues()) strays.push(...candidateOf(value));
    this.#strays = strays;
    return strays;
  }

  /** The stored blocks that no walk reaches, by their first keys. Unlike strays, they have not been replaced. */
  #findOrphans(): readonly Candidate[] {
    if (this.#orphans !== undefined) return this.#orphans;
    const reached = new Set<string>();
    for (const table of this.#root.trees.keys()) {
      for (const [{ reference }] of this.#walk(this.#topOf(table), emptyBytes, undefined)) {
        reached.add(latin1FromBytes(blockKey(reference.id)));
      }
    }
    // These were replaced, and are stored only because a reader held them.
    for (const [key, value] of this.#file.rows("root", emptyBytes)) {
      for (const id of decodeRetiredList(key, value)?.blockIds ?? []) reached.add(latin1FromBytes(blockKey(id)));
    }
    const orphans: Candidate[] = [];
    const endKey = blockKey(this.#root.nextId);
    for (const [key] of this.#file.rows("blocks", emptyBytes)) {
      // Higher ids were staged, and never committed.
      if (reached.has(latin1FromBytes(key)) || compareBytes(key, endKey) >= 0) continue;
      orphans.push(...candidateOf({ read: () => this.#file.get("blocks", key) ?? emptyBytes }));
    }
    this.#orphans = orphans.sort((left, right) => compareBytes(left.firstKey, right.firstKey));
    return orphans;
  }
}

/** Returns no candidate when the value cannot be a block. */
function candidateOf({ read }: Pick<StrayValue, "read">): readonly Candidate[] {
  const block = new Block(read());
  const firstKey = block.key(0);
  return block.count === 0 || firstKey.length > headerBytesMax ? [] : [{ firstKey: firstKey.slice(), read }];
}

/** Whether an unchecked block is a leaf whose header gives sizes that it can have. */
function isDecodable(block: Block): boolean {
  const { bytes, count, decodedSize } = block;
  if (count === 0 || (bytes[0] !== blockKind.leaf && bytes[0] !== blockKind.compressedLeaf)) return false;
  const lastKey = block.key(count - 1);
  const headerBytes = lastKey.byteOffset - bytes.byteOffset + lastKey.length;
  return lastKey.length > 0 && decodedSize >= headerBytes && decodedSize <= bytes.length * compressionMax;
}

function isWithin(key: Uint8Array, lo: Uint8Array, hi: Uint8Array | undefined): boolean {
  return compareBytes(key, lo) >= 0 && (hi === undefined || compareBytes(key, hi) < 0);
}
