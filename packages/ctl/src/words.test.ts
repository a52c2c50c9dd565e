import { expect, it } from "vitest";
import { splitWords } from "./words.js";

it("splits a line into words", () => {
  expect(splitWords(`put "a b" 'c "d"' e\\f "g\\"h" --x=1`)).toEqual(["put", "a b", 'c "d"', "e\\f", 'g"h', "--x=1"]);
  expect(splitWords('"\\n\\t\\x41\\u00e4\\\\"')).toEqual(["\n\tAä\\"]);
  expect(() => splitWords('"\\q"')).toThrow("invalid syntax");
});

it("ends a quoted word only at a quote that is not escaped", () => {
  expect(splitWords(String.raw`"" "a\\" "b\\\" c" d`)).toEqual(["", "a\\", 'b\\" c', "d"]);
});

it("takes a quoted value of many megabytes", () => {
  const value = "v".repeat(12_000_000);
  expect(splitWords(`put key "${value}"`).map((word) => word.length)).toEqual([3, 3, value.length]);
});
