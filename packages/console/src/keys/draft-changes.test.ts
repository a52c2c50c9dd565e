import { expect, test } from "vitest";
import { afterConflict, afterRename, lifetimeOf, offeredLeases } from "./draft-changes.js";

const entry = (lease: string) => ({ key: "a", value: "v", lease });
const draftOf = (current) => ({ name: "a", lifetime: lifetimeOf(current), origin: current, base: current });
const conflict = (draft, now) => ({ ...draft, ...afterConflict(draft, now) });
const minute = { kind: "seconds", seconds: "60" };

test("a new key does not keep the lease of the key whose name it had before", () => {
  const taken = conflict(draftOf(undefined), entry("7"));
  expect(taken.lifetime).toEqual({ kind: "lease", id: "7" });
  expect(afterRename(taken, "b")).toMatchObject({ name: "b", base: undefined, lifetime: { kind: "forever" } });
  expect(afterRename({ ...taken, lifetime: minute }, "b").lifetime).toEqual(minute);
});

test("the lease of a restored version is offered beside the present one, whichever is selected", () => {
  const draft = { ...draftOf(entry("7")), formerLease: "8" };
  expect(offeredLeases(draft)).toEqual(["7", "8"]);
  expect(offeredLeases({ ...draft, lifetime: { kind: "lease", id: "8" } })).toEqual(["7", "8"]);
});

test("the lease of a deleted key stays visible, whether or not it is selected", () => {
  const deleted = conflict(draftOf(entry("7")), undefined);
  expect([deleted.lifetime, offeredLeases(deleted)]).toEqual([{ kind: "lease", id: "7" }, ["7"]]);
  expect(offeredLeases({ ...deleted, lifetime: minute })).toEqual(["7"]);
});

test("a key that is deleted and created again gets its new lease, or none", () => {
  const deleted = conflict(draftOf(entry("7")), undefined);
  expect(conflict(deleted, entry("8")).lifetime).toEqual({ kind: "lease", id: "8" });
  expect(conflict(deleted, entry("0")).lifetime).toEqual({ kind: "forever" });
});

test.each([minute, { kind: "forever" }])("the chosen expiry $kind survives a conflict", (lifetime) => {
  expect(conflict({ ...draftOf(entry("7")), lifetime }, entry("8")).lifetime).toEqual(lifetime);
});

test("a conflict is remembered even if the key is again as it was, and ends with another name", () => {
  const gone = conflict(conflict(draftOf(undefined), entry("0")), undefined);
  expect([gone.hasConflict, afterRename(gone, "b").hasConflict]).toEqual([true, false]);
});
