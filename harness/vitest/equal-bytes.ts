/** A setup file. vitest compares typed arrays element by element and again key by key, at several microseconds a byte. */

import { expect } from "vitest";

/** Arrays that differ are left to vitest, so this changes no verdict and no message. */
export function areEqualBytes(a: unknown, b: unknown): true | undefined {
  const areAlike = a instanceof Uint8Array && b instanceof Uint8Array && a.constructor === b.constructor;
  return areAlike && Buffer.compare(a, b) === 0 ? true : undefined;
}

// A setup file runs again for each test file, also in a shared process.
const isAdded = Symbol.for("etcd-ts.equal-bytes");
if (!(isAdded in globalThis)) {
  Object.assign(globalThis, { [isAdded]: true });
  expect.addEqualityTesters([areEqualBytes]);
}
