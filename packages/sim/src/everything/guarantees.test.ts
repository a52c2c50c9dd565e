import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { guarantees, incidentKinds } from "./guarantees.js";

test("the manual's table of faults is the checker's model", () => {
  const page = readFileSync(new URL("../../../../docs/faults.md", import.meta.url), "utf8");
  const rows = page.split("\n").filter((line) => /\| (survived|restored|refused|detected later) \|/.test(line));
  expect(rows).toEqual(guarantees.map(({ fault, outcome, condition }) => `| ${fault} | ${outcome} | ${condition} |`));
});

test("each incident has one guarantee", () => {
  expect(guarantees.flatMap(({ incidents }) => incidents).sort()).toEqual([...incidentKinds].sort());
});
