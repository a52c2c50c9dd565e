import { expect, test } from "vitest";
import { SortedKeys } from "./sorted-keys.js";

function listOf(keys) {
  const list = [];
  for (let run = keys.next("", 1000); run.length > 0; run = keys.next(`${run.at(-1)}\0`, 1000)) list.push(...run);
  return list;
}

test.each([1, 7919, 1999])("holds what a set holds, in order, while runs split and vanish: stride %i", (stride) => {
  const all = Array.from({ length: 2000 }, (_, at) => `${(at * stride) % 2000}`.padStart(4, "0"));
  const keys = new SortedKeys("1000x");
  const model = new Set(["1000x"]);
  const change = (method, matches) => {
    for (const key of all.filter(matches)) for (const set of [keys, keys, model]) set[method](key);
    const sorted = [...model].sort();
    expect(listOf(keys)).toEqual(sorted);
    expect(all.map((key) => keys.next(key, 1)[0])).toEqual(all.map((key) => sorted.find((each) => each >= key)));
  };
  change("add", () => true);
  change("delete", (key) => key < "0600" || key > "1500");
  change("add", (key) => key.endsWith("7"));
  change("delete", (key) => key > "0700" && key < "1400");
  change("add", (key) => key.endsWith("0"));
  change("delete", () => true);
  expect(keys.isEmpty).toBe(false);
  keys.delete("1000x");
  expect(keys.isEmpty).toBe(true);
});
