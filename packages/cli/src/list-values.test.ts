import { expect, test } from "vitest";
import { parseFlags } from "./flags.js";

const specs = [{ name: "endpoints", type: "strings", default: "", help: "" } as const];
const parse = (...values: string[]) =>
  parseFlags(
    specs,
    values.map((value) => `--endpoints=${value}`),
  ).values;

test.each([
  ['"https://a:2379"', ["https://a:2379"]],
  ['"a","b",c', ["a", "b", "c"]],
  ['"a,b"', ["a,b"]],
  ['"a""b"', ['a"b']],
  ["'a'", ["'a'"]],
  ['""', [""]],
  ["", []],
  ["a,,b,", ["a", "", "b", ""]],
  ['"a"\r', ["a"]],
  ["\na,\r\nb\nc\n", ["a", "b", "c"]],
])("%j is the list %j", (value, items) => {
  expect(parse(value).strings("endpoints")).toEqual(items);
});

test("each occurrence is a list of its own, and items are shown as they can be given", () => {
  expect(parse('"a,b"', "", '"c"').shown("endpoints")).toBe('["a,b",c]');
});

// The texts are those of Go's etcdctl.
test.each([
  ['a"b', 'column 2: bare " in non-quoted-field'],
  ['"a', 'column 3: extraneous or missing " in quoted-field'],
  ['"a"b', 'column 3: extraneous or missing " in quoted-field'],
  ['"127.0.0.1:1", "127.0.0.1:2"', 'column 16: bare " in non-quoted-field'],
])("%s is refused", (value, reason) => {
  expect(() => parse(value)).toThrow(`for "--endpoints" flag: parse error on line 1, ${reason}`);
});
