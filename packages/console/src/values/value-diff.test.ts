import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { diffRows } from "./diff-rows.js";
import { kubernetesText } from "./kubernetes.js";
import { diffFormats, diffValues } from "./value-diff.js";

const [{ stored }] = JSON.parse(readFileSync(new URL("testdata/kubernetes.json", import.meta.url), "utf8"));
const object = atob(stored);
const large = "\xff".repeat(200_000);

test.each([
  ["a binary value that is restored", "", "\0\xff\x01", "bytes"],
  ["spaces in JSON", '{"a": 1}', '{"a":1}', "text"],
  ["the final newline", '{"a":1}\n', '{"a":1}', "text"],
  ["a CR", "a\r\nb", "a\nb", "text"],
  ["compact JSON", '{"a":1}', '{"a":2}', "json"],
  ["the last byte of a large value", `${large}\x01`, `${large}\x02`, "bytes"],
  ["a byte put before a large value", large, `\x01${large}`, "bytes"],
  ["a Kubernetes object that is restored", "", object, "kubernetes"],
  ["a field that the Kubernetes view hides", object, `${object}\x1a\x01x`, "bytes"],
  ["a newline that is all of the value", "", "\n", "text"],
])("every format shows %s", (_, before, after, first) => {
  const formats = diffFormats(before, after, kubernetesText);
  expect(formats[0]).toBe(first);
  for (const format of formats) {
    for (const lines of [
      diffValues(before, after, format, kubernetesText),
      diffValues(after, before, format, kubernetesText),
    ]) {
      const rows = diffRows(lines, { isFolded: true }).slice(0, 6);
      expect(rows.some((row) => row.kind === "pair" && row.old?.text !== row.now?.text)).toBe(true);
    }
  }
});
