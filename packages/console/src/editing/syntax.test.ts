import { expect, test } from "vitest";
import { findProblem, guessSyntax } from "./syntax.js";

test.each([
  ["a", '\ufeff{"a": 1', "json"],
  ["a", "[1, 2]", "json"],
  ["a", "[section]\nname=1", "text"],
  ["a", "{{ .Name }}", "text"],
  ["a", "a: 1\r\nb: 2\r\n", "yaml"],
  ["a.yml", "{a: 1}", "yaml"],
  ["a.json", "", "json"],
])("the key %s with %j is edited as %s", (key, text, syntax) => {
  expect(guessSyntax(key, text)).toBe(syntax);
});

test.each([
  ["json", '\ufeff{"a": 1}\r\n', undefined],
  ["json", '{\r\n  "a": 1\r\n  "b": 2}', [3, 3]],
  ["json", '{"a": 1,}', [1, 9]],
  ["json", "[".repeat(50_000), [1, 50_001]],
  ["yaml", "a: 1\n---\nb: !custom 2\n", undefined],
  ["yaml", "a: 1\ra: 2\r", [2, 1]],
  ["text", "{", undefined],
] as const)("%s, case %#", async (syntax, text, place) => {
  const problem = await findProblem(text, syntax);
  expect(problem && [problem.line, problem.column]).toEqual(place);
});
