import { expect, test } from "vitest";
import { groupChanges, hasLease, importedChange, lostLease } from "./listed-change.js";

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

test("an undo leaves a key alone that has a lease before or after the import", () => {
  const change = (lease, leaseId) => ({ key: "a", value: "v", current: lease && current(lease), leaseId });
  expect([change("7"), change("7", "0"), change("0", "8"), change(undefined, "new")].every(hasLease)).toBe(true);
  expect([change(), change("0"), change("0", "0")].some(hasLease)).toBe(false);
});
