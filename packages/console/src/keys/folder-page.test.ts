import { expect, test } from "vitest";
import { encodeText } from "../basics/bytes.js";
import { allKeys } from "../basics/ranges.js";
import { readFolderPage } from "./folder-page.js";

function askOf(entries: Record<string, string>) {
  return async ({ start, end, limit, keysOnly }) => {
    const keys = Object.keys(entries)
      .sort()
      .filter((key) => (end === "" ? key === start : key >= start && (end === "\0" || key < end)));
    const kvs = keys.slice(0, limit).map((key) => ({ key, value: keysOnly ? "" : entries[key], lease: "0" }));
    return { kvs, more: keys.length > kvs.length, count: keys.length, revision: 1 };
  };
}

async function pages(entries, ranges = [allKeys]) {
  const found = [];
  for (let from = "\0"; from !== undefined;) {
    const page = await readFolderPage(askOf(entries), { prefix: "", separator: "/", ranges }, from);
    found.push(page.rows);
    from = page.next;
  }
  return found;
}

const names = (rows) => rows.flat().map((row) => row.key ?? row.prefix);

test("pages list every key and folder once, and end early after large values", async () => {
  const all = Array.from({ length: 70 }, (_, index) => `${100 + index}${index % 7 === 4 ? "/" : ""}`);
  const keys = all.flatMap((name) => (name.endsWith("/") ? [`${name}a`, `${name}b`] : [name]));
  const small = await pages(Object.fromEntries(keys.map((key) => [key, "x"])));
  expect([small.map(({ length }) => length), names(small)]).toEqual([[25, 25, 20], all]);
  const large = await pages(Object.fromEntries(keys.slice(0, 16).map((key) => [key, "\0".repeat(1 << 20)])));
  expect([large.length, names(large)]).toEqual([2, all.slice(0, 14)]);
});

test("only readable keys are listed, with their size and the beginning of their text", async () => {
  const entries = { a: encodeText(`a\r\n${"é".repeat(200)}`), b: "secret", c: "\0\xff", "d/1": "", "d/3": "" };
  const [rows] = await pages(
    entries,
    ["a", "c", "d/1", "d/3"].map((start) => ({ start, end: "" })),
  );
  expect(rows).toMatchObject([
    { key: "a", sizeBytes: 403, preview: `a ${"é".repeat(98)}…` },
    { key: "c", sizeBytes: 2, content: "binary" },
    { prefix: "d/" },
  ]);
});
