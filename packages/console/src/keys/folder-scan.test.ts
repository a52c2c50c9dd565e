import { expect, test } from "vitest";
import { prefixEnd } from "../basics/bytes.js";
import { prefixRange, type RangeQuery, type RangeResult } from "../gateway/api.js";
import { type Child, folderOf, scanFolder } from "./folder-scan.js";

/** A store that counts what it is asked. */
function storeOf(keys: readonly string[]) {
  const sorted = [...keys].sort((a, b) => (a < b ? -1 : 1));
  const store = { questions: 0, read: 0 };
  const ask = async ({ start, end, limit = 0 }: RangeQuery): Promise<RangeResult> => {
    const inRange = sorted.filter((key) => key >= start && (end === "\0" || key < end));
    const kvs = inRange.slice(0, limit || undefined);
    store.questions++;
    store.read += kvs.length;
    return {
      kvs: kvs.map((key) => ({ key, value: "", createRevision: 1, modRevision: 1, version: 1, lease: "0" })),
      more: kvs.length < inRange.length,
      count: inRange.length,
      revision: 7,
    };
  };
  return { store, ask };
}

function names(children: readonly Child[]): readonly string[] {
  return children.map((child) => (child.kind === "folder" ? child.prefix : child.entry.key));
}

function placeOf(prefix: string, separator = "/") {
  return { prefix, separator, range: prefixRange(prefix) };
}

const numbers = (count: number) => Array.from({ length: count }, (_, at) => String(at).padStart(6, "0"));

test("jumps over what lies below", async () => {
  const keys = ["a", "b", "c"].flatMap((folder) => numbers(20_000).map((name) => `${folder}/${name}`));
  const { store, ask } = storeOf([...keys, "d"]);
  const { children, next, count } = await scanFolder(ask, placeOf(""), { from: "", wanted: 100 });
  expect(names(children)).toEqual(["a/", "b/", "c/", "d"]);
  expect(next).toBeUndefined();
  expect(count).toBe(60_001);
  expect(store.questions).toBeLessThan(6);
  expect(store.read).toBeLessThan(100);
});

test("goes on where it stopped", async () => {
  const { ask } = storeOf([...numbers(1000).map((name) => `x/${name}`), "y"]);
  const first = await scanFolder(ask, placeOf("x/"), { from: "x/", wanted: 100 });
  expect(first.children.length).toBeGreaterThanOrEqual(100);
  const rest = await scanFolder(ask, placeOf("x/"), { from: first.next ?? "", wanted: 10_000 });
  expect(first.children.length + rest.children.length).toBe(1000);
  expect(rest.next).toBeUndefined();
});

test("finds the same as reading all, whatever the keys", async () => {
  const parts = ["", "a", "b", "\xff", "/"];
  const keys = new Set<string>();
  for (const one of parts) for (const two of parts) for (const three of parts) keys.add(`${one}/${two}${three}`);
  keys.delete("");
  for (const prefix of ["", "a/", "/", "\xff"]) {
    const { ask } = storeOf([...keys]);
    const inFolder = [...keys].filter((key) => key.startsWith(prefix)).sort((a, b) => (a < b ? -1 : 1));
    const expected = new Set(inFolder.map((key) => folderOf(key, { prefix, separator: "/" }) ?? key));
    const { children } = await scanFolder(ask, placeOf(prefix), { from: prefix, wanted: 1000 });
    expect(names(children)).toEqual([...expected]);
  }
});

test("separators at the beginning belong to the first name", () => {
  expect(folderOf("/registry/pods/a", { prefix: "", separator: "/" })).toBe("/registry/");
  expect(folderOf("/registry", { prefix: "", separator: "/" })).toBeUndefined();
  expect(folderOf("a:b:c", { prefix: "a:", separator: ":" })).toBe("a:b:");
  expect(folderOf("a/b", { prefix: "", separator: "" })).toBeUndefined();
  expect(prefixEnd("/registry/")).toBe("/registry0");
});
