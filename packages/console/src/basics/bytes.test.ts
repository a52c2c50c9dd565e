import fc from "fast-check";
import { expect, test } from "vitest";
import { decodeText, encodeText, fromBytes, parseKey, prefixEnd, showKey } from "./bytes.js";

test("keys are shown so that they can be found again", () => {
  const keys = [
    "a/b",
    "\0",
    "a\\b",
    encodeText("键/值"),
    "\xff\xfe",
    `${encodeText("é")}\xc3`,
    encodeText("\u202eabc"),
    "\n",
  ];
  for (const key of keys) expect(parseKey(showKey(key))).toBe(key);
  expect(showKey(encodeText("键/\u0001"))).toBe("键/\\x01");
  expect(showKey("\xffa")).toBe("\\xffa");
  expect(showKey(encodeText("\u202e"))).toBe("\\xe2\\x80\\xae");
});

test("keys that differ only in what cannot be seen are shown differently", () => {
  const keys = ["a b", "a ", " a", "a  b", "a /b", "a\u00a0b", "a\u200bb", "\u00e9", "e\u0301"];
  expect(keys.map((key) => showKey(encodeText(key)))).toEqual([
    "a b",
    "a\\x20",
    "\\x20a",
    "a\\x20\\x20b",
    "a\\x20/b",
    "a\\xc2\\xa0b",
    "a\\xe2\\x80\\x8bb",
    "\u00e9",
    "e\\xcc\\x81",
  ]);
});

test("every key is parsed back, and a typed backslash that is no escape stays", () => {
  const part = fc.oneof(
    fc.constantFrom(" ", "/", "\\", "\\x", "20"),
    fc.string({ unit: "binary" }).map(encodeText),
    fc.uint8Array().map(fromBytes),
  );
  fc.assert(
    fc.property(fc.array(part), (parts) => parseKey(showKey(parts.join(""))) === parts.join("")),
    { seed: 1 },
  );
  expect(parseKey("\\xyz")).toBe("\\xyz");
});

test("bytes that are no text are none", () => {
  expect(decodeText("\xff")).toBeUndefined();
  expect(decodeText(encodeText("日本"))).toBe("日本");
});

test("the end of a prefix", () => {
  expect(prefixEnd("a/")).toBe("a0");
  expect(prefixEnd("a\xff\xff")).toBe("b");
  expect(prefixEnd("\xff")).toBe("\0");
  expect(prefixEnd("")).toBe("\0");
});
