import { afterEach, expect, test, vi } from "vitest";
import { Block } from "./block.js";
import { Changes } from "./changes.js";
import { decodeRoot, encodeRoot } from "./root.js";
import { type Change, commit, keyOf, lookUp, open, rowsOf, Store, table } from "./testing/block-fixture.js";
import { TreeBuilder } from "./tree-builder.js";

afterEach(() => vi.restoreAllMocks());

const rows = Array.from({ length: 100 }, (_, i): Change => [keyOf(2 * i), `value ${i} `.repeat(3)]);

/** Replaces a method by `bug`, which gets the real one and the arguments. */
function inject({ prototype }, method, bug) {
  const real = prototype[method];
  vi.spyOn(prototype, method).mockImplementation(function (...args) {
    return bug(real.bind(this), ...args);
  });
}

// Each of these trees would be stored under valid checksums.
test.each([
  ["repeats a row", TreeBuilder, "addRow", (add, row) => [add(row), add(row)], "keys of a tree ascend"],
  ["misplaces changes", Changes, "lowerBound", (_, _key, _from, to) => to, "keys of a tree ascend"],
  ["drops a row", TreeBuilder, "addRow", (add, row) => row.key.at(-1) === 48 || add(row), "only the rows"],
  ["drops a subtree", TreeBuilder, "addChildren", () => {}, "only the rows"],
  ["misses a deletion", Block, "find", () => -1, "only the rows"],
  ["cuts a value", TreeBuilder, "addRow", (add, row) => add({ ...row, value: row.value.slice(1) }), "only the bytes"],
  ["reuses a key's buffer", TreeBuilder, "addRow", (add, row) => [add(row), row.key.fill(0)], "a new block has"],
])("a writer that %s stores nothing", async (_, owner, method, bug, assertion) => {
  const store = new Store();
  const database = await open(store);
  await commit(database, rows);
  inject(owner, method, bug);
  await expect(commit(database, [[keyOf(51), "new"], [keyOf(150)]])).rejects.toThrow(assertion);
  vi.restoreAllMocks();
  expect(rowsOf(await open(store))).toEqual(rows);
});

test.each([
  ["too low", ({ height, top }) => ({ height: height - 1, top }), "same depth"],
  ["too high", ({ height, top }) => ({ height: height + 1, top }), "are branches"],
  ["miscounted", ({ height, top }) => ({ height, top: { ...top, entries: 9 } }), "counts the entries"],
])("a tree that a writer has recorded as %s yields no result", async (_, bug, assertion) => {
  const store = new Store();
  await commit(await open(store), rows);
  const root = decodeRoot(store.tables[1]!.get("root")!);
  store.tables[1]!.set("root", encodeRoot({ ...root, trees: root.trees.with(table, bug(root.trees[table])) }));
  await expect(open(store).then((database) => lookUp(database, keyOf(2)))).rejects.toThrow(assertion);
  await expect(open(store).then(rowsOf)).rejects.toThrow(assertion);
});
