import { expect, test } from "vitest";
import { mergeEdits } from "./merge.js";

test.each([
  ["different lines", "A\r\nb\nc\r\n", "a\r\nb\nC\r\n", "A\r\nb\nC\r\n"],
  ["neighbouring lines", "A\r\nb\nc\r\n", "a\r\nB\nc\r\n", "A\r\nB\nc\r\n"],
  ["an insertion and a deletion", "new\na\r\nb\nc\r\n", "a\r\nb\n", "new\na\r\nb\n"],
  ["the same change", "A\r\nb\nC\r\n", "A\r\nb\nc\r\n", "A\r\nb\nC\r\n"],
  ["one line", "A\r\nb\nc\r\n", "a!\r\nb\nc\r\n", undefined],
  ["insertions at one place", "a\r\n1\nb\nc\r\n", "a\r\n2\nb\nc\r\n", undefined],
  ["a change of a deleted line", "a\r\nB\nc\r\n", "a\r\nc\r\n", undefined],
])("%s", (_, mine, theirs, merged) => {
  expect(mergeEdits("a\r\nb\nc\r\n", mine, theirs)).toBe(merged);
  expect(mergeEdits("a\r\nb\nc\r\n", theirs, mine)).toBe(merged);
});
