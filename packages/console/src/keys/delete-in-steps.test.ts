import { expect, test } from "vitest";
import { countLeased, deleteInSteps } from "./delete-in-steps.js";

const { signal } = new AbortController();
const range = { start: "a/", end: "a0" };

test("the undo of a deletion that was overtaken covers only the steps before", async () => {
  const results = [{ count: 1000, revision: 31 }, { count: 1000, revision: 35 }, undefined];
  const api = {
    range: async () => ({ kvs: [{ key: `a/${4 - results.length}` }], more: true, revision: 20 }),
    deleteRange: async () => results.shift(),
  };
  const reports = [];
  await deleteInSteps(api, range, { revision: 10, signal }, (deleted) => reports.push(deleted));
  const undo = { revision: 30, scope: { kind: "deleted", range: { start: "a/", end: "a/2\0" } } };
  expect(reports.at(-1)).toEqual({ count: 2000, state: "overtaken", undo });
});

test("leases are not counted in a folder with many keys or large values", async () => {
  const api = (value) => ({ range: async () => ({ kvs: Array(9).fill({ key: "a/", value, lease: "7" }) }) });
  expect(await countLeased(api("v"), range, { count: 9, revision: 5 }, signal)).toBe(9);
  expect(await countLeased(api("v"), range, { count: 2001, revision: 5 }, signal)).toBeUndefined();
  expect(await countLeased(api("v".repeat(1 << 20)), range, { count: 9, revision: 5 }, signal)).toBeUndefined();
});
