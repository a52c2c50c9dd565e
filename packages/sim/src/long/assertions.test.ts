/** Runs the same seeds with a bug twice: with the assertions of one directory, and with everything but them. */

import { expect, test } from "vitest";
import { bugs } from "../regression/bugs.js";
import { hunt } from "../regression/hunt.js";
import { regressionOverrides } from "../regression/recorded-runs.js";

const withoutAssertions = (directory: string) => ({
  name: "no-assertions",
  file: "api/src/assert.ts",
  find: "if (!condition)",
  // The third line of the stack names the caller.
  replace: `if (!condition && !new Error().stack.split("\\n")[2].includes("/dist/${directory}/"))`,
});

const timeOf = ({ reason }) => Number(/^at ([\d.]+) ms/.exec(reason)![1]);

test.each([
  ["consensus", "write-finished-early", "saved before"],
  ["storage/wal", "batch-saved-in-part", "entries leave no gap"],
  ["storage/blocks", "rewritten-leaf-loses-row", "only the rows of the batch"],
])("an assertion of %s catches %s earlier than the checkers", async (directory, name, rule) => {
  const bug = bugs.find((each) => each.name === name)!;
  const overrides = { ...regressionOverrides, ...bug.replay!.overrides };
  const search = { firstSeed: 1, seedsMax: 40, overrides, skipsCleanRun: true };

  const { found: checked } = await hunt(bug, { ...search, replacements: [withoutAssertions(directory)] });
  expect(checked).toBeDefined();
  const { found: asserted } = await hunt(bug, { ...search, firstSeed: checked!.seed, seedsMax: 1 });
  expect(checked!.reason).not.toContain("assertion failed");
  expect(asserted?.reason).toContain(rule);
  expect(timeOf(asserted!)).toBeLessThan(timeOf(checked!));
});
