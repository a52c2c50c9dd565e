import { expect, test } from "vitest";
import { encodeText } from "./bytes.js";
import { textPattern } from "./text-pattern.js";

test.each([
  ["öztürk", "ÖZTÜRK"],
  ["ÖZTÜRK", "öztürk"],
  ["öztürk", "ÖZTÜRK".normalize("NFD")],
  ["öztürk".normalize("NFD"), "ÖZTÜRK"],
  ["istanbul", "İSTANBUL"],
  ["ISI", "ısı"],
  ["москва", "МОСКВА"],
  ["ΟΔΟΣ", "οδος"],
  ["straße", "STRASSE"],
  ["a.*(b]\\\n", "A.*(B]\\\n"],
])("%j finds %j at its offset, in a value that is not UTF-8", (needle, text) => {
  expect(`\xff\xc3 ${encodeText(text)}`.search(textPattern(encodeText(needle)))).toBe(3);
});

test("other letters and bytes do not match", () => {
  expect(textPattern(encodeText("ö")).test(encodeText("ü o"))).toBe(false);
  expect(textPattern("a.c").test("abc")).toBe(false);
  expect(["\xe0", "\xc0"].map((byte) => textPattern("\xe0").test(byte))).toEqual([true, false]);
});
