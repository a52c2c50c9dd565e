import fc from "fast-check";
import { expect, test } from "vitest";
import { bumpAbove, bumpStep } from "./revision-bump.js";

test("a restore starts well above every earlier one, by an amount that the store's growth does not change", () => {
  const revisions = fc.integer({ min: 1, max: 1e8 });
  const property = fc.property(revisions, revisions, fc.nat(5), fc.nat(1e8), (revision, written, restores, growth) => {
    const highest = restores * bumpStep + written;
    const bumpAt = (last) => bumpAbove(revision, [{ files: [{ last }] }, { files: [{ last: revision }] }]);
    expect([bumpAt(highest), bumpAt(highest + growth)]).toEqual(Array(2).fill((restores + 1) * bumpStep));
    expect(revision + bumpAt(highest)).toBeGreaterThanOrEqual(highest + bumpStep / 2);
  });
  fc.assert(property, { seed: 1 });
});
