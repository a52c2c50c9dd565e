import { bytesFromLatin1 as bytes, crc32c, latin1FromBytes as text } from "@etcd-ts/api";
import { beforeEach, expect, test } from "vitest";
import { Block } from "../storage/blocks/block.js";
import { portableLz4 } from "../storage/blocks/lz4.js";
import { blockKey, blockTableNames, decodeRoot, encodeRoot, rootKey } from "../storage/blocks/root.js";
import { commit, open, Store, table, tiny } from "../storage/blocks/testing/block-fixture.js";
import { openBlockRows } from "./block-rows.js";

let store;
let database;
let strays;

const write = (keys, value?, into = table) =>
  commit(
    database,
    [...keys].map((key) => [key, value]),
    into,
  );

/** One branch has the leaves abcd, efgh and ijkl. */
beforeEach(async () => {
  [store, strays] = [new Store(), []];
  database = await open(store, { ...tiny, leafRows: 4 });
  await write("abcdefghijkl", "v");
});

function opened() {
  const rowsOf = (name) => store.tables[blockTableNames.indexOf(name)];
  const file = {
    get: (name, key) => rowsOf(name)?.get(text(key)),
    rows: (name) => [...(rowsOf(name) ?? [])].map(([key, value]) => [bytes(key), value]),
    strayValues: () => strays.map(([value, key]) => ({ key, read: () => value })),
  };
  return openBlockRows(file, { crc32c, lz4: portableLz4 });
}

/** A "!" follows a damaged row. A gap is shown as "[lo-hi:remains]". */
function describePiece(piece) {
  if (piece.kind === "row") return text(piece.key) + (piece.isDamaged ? "!" : "");
  expect(piece.kind).toBe("gap");
  return `[${text(piece.lo)}-${piece.hi ? text(piece.hi) : ""}:${[...piece.remains()].map(describePiece).join("")}]`;
}

const listing = (...bounds) =>
  [...opened().rows.pieces(table, ...bounds.map((key) => bytes(key)))].map(describePiece).join("");
const root = () => store.tables[1].get("root");
const branchId = () => decodeRoot(root()).trees[table].top.id;
const block = (id) => store.tables[0].get(text(blockKey(id)));
const leafId = (position) => new Block(block(branchId())).reference(position).id;
const remove = (id) => store.tables[0].delete(text(blockKey(id)));
const firstChecksumAt = 10;

test.each([
  [0, "[-e:]efghijkl"],
  [1, "abcd[e-i:]ijkl"],
  [2, "abcdefgh[i-:]"],
])("the loss of leaf %i leaves %s", (position, expected) => {
  remove(leafId(position));
  expect(listing()).toBe(expected);
});

test.each([
  ["a value", -1, 0xff, "efgh!"],
  ["one bit of the header", firstChecksumAt, 0x01, "efgh"],
  ["a row's checksum", firstChecksumAt, 0xff, "[e-i:fgh]"],
  ["the kind", 0, 0xff, "[e-i:]"],
  ["the number of rows", 1, 0xff, "[e-i:]"],
  ["the size of the values, upwards", 45, 0x7f, "[e-i:]"],
  ["the size of the values, downwards", 45, 0xff, "[e-i:]"],
])("damage to %s of a leaf", (_, offset, mask, expected) => {
  const leaf = block(leafId(1));
  leaf.subarray(offset)[0] ^= mask;
  expect([listing("e", "i"), listing("b", "e")]).toEqual([expected, "bcd"]);
});

test.each([1, 20])("a deleted row does not come back from a damaged leaf with values of %i bytes", async (size) => {
  await write("efgh", "w".repeat(size));
  await write("g");
  expect(listing("e", "i")).toBe("efh");
  block(leafId(1))[firstChecksumAt] ^= 0xff;
  expect([listing("e", "i"), listing("e", "h")]).toEqual(["[e-i:fh]", "[e-i:f]"]);
});

test("a leaf that was overwritten by another has no remains", () => {
  block(leafId(1)).set(block(leafId(2)));
  expect(listing()).toBe("abcd[e-i:]ijkl");
});

test("a leaf is found elsewhere in the file, but an earlier version is not taken for it", async () => {
  strays.push([block(leafId(1))], [new Uint8Array(9)]);
  await write("e", "new");
  const leaf = block(leafId(1));
  remove(leafId(1));
  expect(listing("e", "i")).toBe("[e-i:]");
  strays.push([leaf]);
  expect(listing("e", "i")).toBe("efgh");
});

test("the remains of a lost branch lack replaced and uncommitted leaves, and those of other tables", async () => {
  await write("x", "v", table + 1);
  database.pin();
  await write("ijkl");
  await write("a", "new");
  const other = new Store();
  await commit(await open(other), [["y", "v"]]);
  store.tables[0].set(text(blockKey(decodeRoot(root()).nextId)), [...other.tables[0].values()][0]);
  remove(branchId());
  expect(listing()).toBe("[-:abcdefgh]");
});

test("the remains have each row once", () => {
  block(leafId(2)).set(block(leafId(1)));
  remove(branchId());
  expect(listing()).toBe("[-:abcdefgh]");
});

test("a flipped bit in the root is corrected", () => {
  root()[3] ^= 1;
  expect([listing(), opened().isOutdated]).toEqual(["abcdefghijkl", false]);
});

test("the latest root in the file stands in for a lost one, but a value that looks like a root does not", () => {
  const empty = (nextId) => encodeRoot({ nextId, peakBytes: 0, trees: [] });
  const roots = [empty(1), root(), empty(2)].map((value) => [value, rootKey]);
  store.tables[1].clear();
  expect(opened()).toBeUndefined();
  strays = [...roots, [empty(99)]];
  expect([listing(), opened().isOutdated]).toEqual(["abcdefghijkl", true]);
});

test("a root in a newer format is not taken for damage", () => {
  const stored = Buffer.from(root().with(0, 3));
  stored.writeUInt32LE(crc32c(0, stored.subarray(0, -4)), stored.length - 4);
  store.tables[1].set("root", stored);
  expect(opened).toThrow("data format 3");
});

test("of two roots with the same next id, the first in the file stands in", () => {
  const empty = encodeRoot({ ...decodeRoot(root()), trees: [] });
  strays = [root(), empty].map((value) => [value, rootKey]);
  store.tables[1].clear();
  expect(listing()).toBe("abcdefghijkl");
});

test("a damaged leaf whose values are all empty has remains", async () => {
  await write("efgh", "");
  block(leafId(1))[firstChecksumAt] ^= 0xff;
  expect(listing("e", "i")).toBe("[e-i:fgh]");
});

test("a damaged leaf has remains wherever it lies in the buffer that was read", () => {
  const leaf = Uint8Array.from([...new Uint8Array(4096), ...block(leafId(1))]).subarray(4096);
  leaf[firstChecksumAt] ^= 0xff;
  store.tables[0].set(text(blockKey(leafId(1))), leaf);
  expect(listing("e", "i")).toBe("[e-i:fgh]");
});
