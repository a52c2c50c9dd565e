import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { heapGrowthFlag } from "./heap-growth.js";

const gibibyte = 2 ** 30;
const node20 = { versions: { v8: "11.3.244.8-node.38" }, execArgv: [] };

test("this version of Node knows the flag, if it is given one", () => {
  const flag = heapGrowthFlag(gibibyte, { versions: process.versions, execArgv: [] });
  expect(spawnSync(process.execPath, [...(flag === undefined ? [] : [flag]), "-e", ""]).status).toBe(0);
  expect(heapGrowthFlag(gibibyte, node20)).toBe("--heap-growing-percent=300");
});

test.each([
  ["a small container", gibibyte / 2, node20],
  ["the operator's own value", gibibyte, { ...node20, execArgv: ["--heap_growing_percent=20"] }],
  ["a later V8", gibibyte, { ...node20, versions: { v8: "13.6.233" } }],
  ["Bun", gibibyte, { ...node20, versions: { v8: "11.3.244", bun: "1.3.0" } }],
])("no flag is set for %s", (_, memoryBytes, runtime) => {
  expect(heapGrowthFlag(memoryBytes, runtime)).toBeUndefined();
});
