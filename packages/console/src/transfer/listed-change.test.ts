import { expect, test } from "vitest";
import { commonFolder, groupChanges, importedChange, lostLease } from "./listed-change.js";

const current = (lease = "0") => ({ value: "old", lease });

test("what is destroyed is listed before what is created, and a large group hides no small one", () => {
  const many = (name, change) => Array.from({ length: 300 }, (_, index) => ({ key: `${name}${index}`, ...change }));
  const groups = groupChanges([
    ...many("created", { value: "v" }),
    ...many("deleted", { current: current() }),
    { key: "overwritten", value: "v", current: current() },
    { key: "detached", value: "v", current: current("7"), leaseId: "0" },
  ]);
  expect(groups.map((group) => group[0].key)).toEqual(["detached", "overwritten", "deleted0", "created0"]);
});

test.each([
  ["names no lease", {}, "skip", undefined],
  ["names the same lease", { lease: { id: "7" } }, "skip", undefined],
  ["names another lease", { lease: { id: "8" } }, "skip", "7"],
  ["is written without its missing lease", { lease: { id: "8" }, isLeaseMissing: true }, "detach", "7"],
  ["gets a new lease", { lease: { id: "8" }, isLeaseMissing: true }, "grant", "7"],
])("the lease that a key loses to an entry that %s", (_, entry, policy, lost) => {
  expect(lostLease(importedChange({ key: "a", value: "v", current: current("7"), ...entry }, policy))).toBe(lost);
});

test("the folder that undoes an import holds all of its keys", () => {
  expect(commonFolder(["/app/db/port", "/app/dns"], "/")).toBe("/app/");
  expect(commonFolder(["a/b", "c"], "/")).toBe("");
});
