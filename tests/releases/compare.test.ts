import { expect, test } from "vitest";
import { compareReports } from "../../scripts/api/compare.js";
import type { Report, Shape } from "../../scripts/api/report.js";

const optional = (shape: Shape) => ({ union: ["undefined", shape] });

/** `open(options: Options): Result`, where a result leads to another. */
function report({
  takes = { options: "#Options" } as Record<string, Shape>,
  options = { name: "string" } as Record<string, Shape>,
  result = { size: "number" } as Record<string, Shape>,
} = {}): Report {
  return {
    exports: {
      "lib value open": { calls: [{ takes, returns: { generic: "Promise", of: ["#Result"] } }] },
      "lib type Options": "#Options",
    },
    types: { Options: { members: options }, Result: { members: { ...result, next: "#Result" } } },
  };
}

test.each([
  ["nothing", {}],
  ["an optional option", { options: { name: "string", "limit?": optional("number") } }],
  ["a default for an option", { options: { "name?": optional("string") } }],
  ["an optional argument", { takes: { options: "#Options", "signal?": optional("AbortSignal") } }],
  ["a wider argument", { takes: { options: { union: ["string", "#Options"] } } }],
  ["a member of the result", { result: { size: "number", name: "string" } }],
])("adding %s breaks no program", (_, change) => {
  expect(compareReports(report(), report(change))).toEqual([]);
});

test.each([
  ["Options.limit: is now required", { options: { name: "string", limit: "number" } }],
  ["Options.name: is gone", { options: {} }],
  ["Options.name: no longer takes string", { options: { name: '"only"' } }],
  ["lib value open: needs 2 arguments, needed 1", { takes: { options: "#Options", more: "number" } }],
  ["lib value open(options): no longer takes Options", { takes: { options: "string" } }],
  ["Result.size: is gone", { result: {} }],
  ["Result.size: is now optional", { result: { "size?": optional("number") } }],
  ["Result.size: may now be bigint", { result: { size: { union: ["number", "bigint"] } } }],
])("finds %s", (line, change) => {
  expect(compareReports(report(), report(change))).toEqual([line]);
});

test("finds an export that is gone", () => {
  const { exports, types } = report();
  const { "lib value open": _, ...rest } = exports;
  expect(compareReports(report(), { exports: rest, types })).toEqual(["lib value open: is gone"]);
});
