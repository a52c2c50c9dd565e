import { withLineFeeds } from "@etcd-ts/ctl/transfer";
import fc from "fast-check";
import { expect, test } from "vitest";
import { editableText, editedText } from "./text-edit.js";

test("binary values are not editable, and JSON is edited as it is stored", () => {
  expect(editableText("\0\xff\x01")).toBeUndefined();
  expect(editableText("k8s\0")).toBeUndefined();
  const json = '{"name": "a value of more than forty characters", "port": 80}\n';
  expect(editableText(json)).toBe(json);
});

test.each([
  ["a\r\nb\r\n", "a\nnew\nb\n", "a\r\nnew\r\nb\r\n"],
  ["a\r\nb", "a\nb\n", "a\r\nb\r\n"],
  ["a\r\nb\nc\r\n", "A\nb\nC\n", "A\r\nb\nC\r\n"],
  ["a\r\nb\nc\rd", "a\nc\nd", "a\r\nc\rd"],
  ["a\r\nbc\nd\r\n", "a\nb\nc\nd\n", "a\r\nb\r\nc\nd\r\n"],
  ["\ufeffa\r\n", "\ufeffab\n", "\ufeffab\r\n"],
])("%j edited into %j", (original, text, expected) => {
  expect(editedText(original, text)).toBe(expected);
});

test("typing one character changes one byte, whatever the line endings", () => {
  const parts = fc.array(fc.constantFrom("a", "b", " ", "é", "\n", "\r\n", "\r\n", "x\ry"), { maxLength: 30 });
  const property = fc.property(parts, fc.nat(), (all, position) => {
    const at = position % (all.length + 1);
    const [head, tail] = [all.slice(0, at).join(""), all.slice(at).join("")];
    expect(editedText(head + tail, `${withLineFeeds(head)}!${withLineFeeds(tail)}`)).toBe(`${head}!${tail}`);
  });
  fc.assert(property, { seed: 1, numRuns: 2000 });
});
