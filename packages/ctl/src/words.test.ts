import { expect, it } from "vitest";
import { argumentBytes } from "./arguments.js";
import { splitWords } from "./words.js";

it("splits a line into words", () => {
  expect(splitWords(`put "a b" 'c "d"' e\\f "g\\"h" --x=1`)).toEqual(["put", "a b", 'c "d"', "e\\f", 'g"h', "--x=1"]);
  expect(splitWords('"\\n\\t\\x41\\u00e4\\\\"')).toEqual(["\n\tAä\\"]);
  expect(() => splitWords('"\\q"')).toThrow("invalid syntax");
});

it.each([
  [String.raw`"\xff\x00\xC3\xa4"`, "ff00c3a4"],
  [String.raw`"\377\101"`, "ff41"],
  [String.raw`"\U0001f480\x80💀ä"`, "f09f928080f09f9280c3a4"],
])("the escapes of %s stand for the bytes %s, as in Go", (literal, hex) => {
  expect(splitWords(literal).map((word) => Buffer.from(argumentBytes(word)).toString("hex"))).toEqual([hex]);
});

it.each(["\\udc80", "\\U00110000", "\\400", "\\X41"])("refuses the escape %s", (written) => {
  expect(() => splitWords(`"${written}"`)).toThrow("invalid syntax");
});

it("keeps a no-break space within a word", () => {
  expect(splitWords("put k a\u00a0b")).toEqual(["put", "k", "a\u00a0b"]);
});

it("ends a quoted word only at a quote that is not escaped", () => {
  expect(splitWords(String.raw`"" "a\\" "b\\\" c" d`)).toEqual(["", "a\\", 'b\\" c', "d"]);
});

it("takes a quoted value of many megabytes", () => {
  const value = "v".repeat(12_000_000);
  expect(splitWords(`put key "${value}"`).map((word) => word.length)).toEqual([3, 3, value.length]);
});
