import { expect, test } from "vitest";
import { encodeText } from "../basics/bytes.js";
import { hexDump } from "./hex.js";
import { jsonText, yamlText } from "./highlight.js";
import { compactJson, formatJson } from "./json-text.js";
import { kindOf } from "./value-kind.js";

const compact = '{"id":12345678901234567890,"tags":[],"nested":{"a":[1,{"b":"x, {y}: \\"z\\""}],"c":{}}}';

test("JSON is laid out without touching its numbers and texts", () => {
  const formatted = formatJson(compact);
  expect(formatted.split("\n").slice(0, 3)).toEqual(["{", '  "id": 12345678901234567890,', '  "tags": [],']);
  expect(JSON.parse(formatted)).toEqual(JSON.parse(compact));
  expect(compactJson(formatted)).toBe(compact);
});

test("values are recognised", () => {
  expect(kindOf(compact)).toBe("json");
  expect(kindOf("name: a\nlist:\n  - 1\n  - 2\n")).toBe("yaml");
  expect(kindOf("hello, world")).toBe("text");
  expect(kindOf("12")).toBe("text");
  expect(kindOf(encodeText("你好"))).toBe("text");
  expect(kindOf("\xff\0")).toBe("bytes");
  expect(kindOf("a\0b")).toBe("bytes");
});

test("pieces joined are the text", () => {
  const yaml = "# note\na: 1\nb:\n  - c: 'x'\n  - true\n  - \"q # r\"\n---\nd-e: no # why\n";
  for (const [pieces, text] of [
    [jsonText(formatJson(compact)), formatJson(compact)],
    [yamlText(yaml), yaml],
  ] as const) {
    expect(pieces.map((piece) => piece.text).join("")).toBe(text);
  }
  expect(yamlText("a: 1").map(({ kind }) => kind)).toEqual(["name", "mark", "plain", "number"]);
  expect(jsonText('{"a":"b"}').map(({ kind }) => kind)).toEqual(["mark", "name", "mark", "string", "mark"]);
});

test("hex dump", () => {
  expect(hexDump("k8s\0\n")).toBe("00000000  6b 38 73 00 0a                                    k8s··");
});
