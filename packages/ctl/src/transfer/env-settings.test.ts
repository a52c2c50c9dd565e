import { parseEnv } from "node:util";
import fc from "fast-check";
import { expect, test } from "vitest";
import { decodeText } from "./bytes.js";
import { envSettings } from "./env-settings.js";
import { caveatsOf } from "./settings.js";

const values = (text: string) =>
  Object.fromEntries(envSettings(text).map(({ path, value }) => [decodeText(path.join()), decodeText(value)]));

test.each([
  ['A="C:\\tools\\bin"', "C:\\tools\\bin"],
  ['A="C:\\root\\"', "C:\\root\\"],
  ['A="\\\\server\\share\\$x"', "\\\\server\\share\\$x"],
  ['A="a\\nb\\\\n"', "a\nb\\\n"],
  ["A='C:\\new'", "C:\\new"],
  ["A=C:\\new\\", "C:\\new\\"],
  ["A=a#b", "a"],
  ["A= \u00a0a\u00a0 ", "\u00a0a\u00a0"],
  ["A=1\nA=2", "2"],
])("%j has the value that Node gives it", (text, value) => {
  expect(values(text)).toEqual({ A: value });
  expect({ ...parseEnv(text) }).toEqual({ A: value });
});

/** Only forms on which Node 20, 22 and 24 agree: no tabs around names and values, and no space after `=`. */
test("generated files have the values that Node gives them", () => {
  const unit = fc.constantFrom(..."\\\\nrt#=$\"'`é值 \t\n\u00a0\x1b");
  const value = fc.tuple(fc.constantFrom("", '"', "'", "`"), fc.string({ unit })).map(([quote, text]) => {
    return quote === "" ? `x${text.replace(/[\t\n]/g, "")}` : quote + text.replaceAll(quote, "") + quote;
  });
  const name = fc.constantFrom("A", "export B", "a.b-c", "D:e[0]", "值", "F ");
  const line = fc.tuple(name, fc.constant("="), value, fc.constantFrom("", " ", " # c", "#'c", "\n", "\n# G=1"));
  const file = fc.array(line).map((lines) => lines.map((parts) => `${parts.join("")}\n`).join(""));
  const property = fc.property(file, fc.constantFrom("\n", "\r\n"), (lines, ending) => {
    const text = `${lines}Z=1`.replaceAll("\n", ending);
    expect(values(text)).toEqual({ ...parseEnv(text) });
  });
  fc.assert(property, { seed: 1, numRuns: 500 });
});

test("rules that may surprise the file's author are reported with the names", () => {
  const text = "A=a#b\nB=a #b\nC=#fff\nD=\"C:\\new\"\nE='\\n#'\nF=1\nF=2\nF=2\nG=1\nG=1";
  expect(Object.fromEntries(caveatsOf(envSettings(text)))).toEqual({
    cutAtHash: ["A", "C"],
    escapedLineFeed: ["D"],
    redefined: ["F"],
  });
});
