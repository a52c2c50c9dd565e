import { expect, test } from "vitest";
import { prefixRange, type RangeQuery, type RangeResult } from "../gateway/api.js";
import { KeyTree } from "./key-tree.js";
import { refreshPauseMs } from "./use-tree.js";

/** Keys that may change between questions. The revision is their number. */
function treeOf(keys: Set<string>, start = ""): KeyTree {
  const ask = async ({ start: from, end, limit = 0 }: RangeQuery): Promise<RangeResult> => {
    const inRange = [...keys].sort().filter((key) => key >= from && (end === "\0" || key < end));
    const kvs = inRange.slice(0, limit || undefined);
    const entry = { value: "", createRevision: 1, modRevision: 1, version: 1, lease: "0" };
    return {
      kvs: kvs.map((key) => ({ ...entry, key })),
      more: kvs.length < inRange.length,
      count: inRange.length,
      revision: keys.size,
    };
  };
  return new KeyTree(ask, { prefix: "", ranges: [prefixRange(start)], separator: "/", revision: undefined });
}

function shown(tree: KeyTree): readonly string[] {
  return tree.rows().map((row) => "  ".repeat(row.depth) + (row.kind === "rest" ? "…" : row.label));
}

test("opens the way to a key", async () => {
  const tree = treeOf(new Set(["a/b/c", "a/b/d", "a/e", "f/g", "h"]));
  await tree.start();
  expect(shown(tree)).toEqual(["a/", "f/", "h"]);
  await tree.reveal("a/b/d");
  expect(shown(tree)).toEqual(["a/", "  b/", "    c", "    d", "  e", "f/", "h"]);
});

test("a folder with nothing but a folder in it opens with it", async () => {
  const tree = treeOf(new Set(["/registry/pods/a", "/registry/pods/b"]));
  await tree.start();
  expect(shown(tree)).toEqual(["/registry/", "  pods/", "    a", "    b"]);
});

test("keeps open what is open when asked again", async () => {
  const keys = new Set(["a/b/c", "a/d", "e/f"]);
  const tree = treeOf(keys);
  await tree.start();
  await tree.reveal("a/b/c");
  keys.add("a/b/a").add("a/a").delete("e/f");
  await tree.refresh();
  expect(shown(tree)).toEqual(["a/", "  a", "  b/", "    a", "    c", "  d"]);
});

test("shows what begins with a text, with the way to it", async () => {
  const tree = treeOf(new Set(["a/b/c", "a/b/cd", "a/b/e", "a/f"]), "a/b/c");
  await tree.start();
  expect(shown(tree)).toEqual(["a/", "  b/", "    c", "    cd"]);
});

test("asks for more only when it is told to", async () => {
  const tree = treeOf(new Set(Array.from({ length: 1000 }, (_, at) => `k${1000 + at}`)));
  await tree.start();
  const first = shown(tree).length;
  expect(first).toBeLessThan(300);
  const [root] = tree.roots;
  if (root !== undefined) while (root.next !== undefined) await tree.loadMore(root);
  expect(shown(tree).length).toBe(1000);
});

test("a folder that is opened while the rest is still on its way stays open", async () => {
  const tree = treeOf(new Set(Array.from({ length: 2000 }, (_, at) => `f${10 + (at % 20)}/${at}`)));
  const opened = new Promise<void>((resolve) => {
    const end = tree.changes.subscribe(() => {
      const [first] = tree.roots[0]?.children ?? [];
      if (first?.kind !== "folder") return;
      end();
      resolve(tree.open(first));
    });
  });
  await tree.start();
  await opened;
  expect(shown(tree).slice(0, 2)).toEqual(["f10/", "  0"]);
});

test("a tree is as old as its oldest open folder", async () => {
  const keys = new Set(["a/1", "b/1"]);
  const tree = treeOf(keys);
  await tree.start();
  keys.add("c");
  await tree.reveal("a/1");
  expect(tree.revision).toBe(2);
  await tree.refresh();
  expect(tree.revision).toBe(3);
});

test("a refresh that waited through an outage delays the next one by at most 10 s", () => {
  expect([10, 200, 10_000].map(refreshPauseMs)).toEqual([1500, 4000, 10_000]);
});
