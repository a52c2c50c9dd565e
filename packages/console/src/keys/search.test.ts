import { expect, test } from "vitest";
import { encodeText } from "../basics/bytes.js";
import type { KeyValue, RangeResult } from "../gateway/api.js";
import { excerptOf, type SearchState, search } from "./search.js";

test("what is around a match is shown as text, without characters cut in two", () => {
  const value = encodeText(`${"好".repeat(30)} needle\n\tin ${"草".repeat(100)}`);
  expect(excerptOf(value, value.indexOf("needle"))).toMatch(/^…好{5} needle in 草{40,}$/);
  expect(excerptOf("needle", 0)).toBe("needle");
  expect(excerptOf("\0\x01needle", 2)).toBe("");
  expect(excerptOf("\xff\xffneedle", 2)).toBe("");
});

test("pages are searched one after the other, all at the first one's revision", async () => {
  const keys = ["a", "b", "c", "d", "e"];
  const asked: (number | undefined)[] = [];
  const states: SearchState[] = [];
  await search(
    async ({ start, revision }): Promise<RangeResult> => {
      asked.push(revision);
      const left = keys.filter((key) => key >= start);
      const kvs = left.slice(0, 2).map((key) => ({ key, value: `is ${key.toUpperCase()}` }) as KeyValue);
      return { kvs, more: left.length > 2, count: left.length, revision: 7 + asked.length };
    },
    { needle: "IS C", target: "value", ranges: [{ start: "a", end: "z" }], revision: undefined },
    new AbortController().signal,
    (state) => states.push(state),
  );
  expect(asked).toEqual([undefined, 8, 8]);
  expect(states.at(-1)).toEqual({ found: [{ key: "c", excerpt: "is C" }], searched: 5, total: 5, state: "done" });
});
