import fc from "fast-check";
import { expect, test } from "vitest";
import { effectOf, exactAmount, parseAmount, parseSubject, roundedSize, typedSubject } from "./quotas.js";

test("amounts are read as etcdctl reads them", () => {
  expect(["500MB", "2 GiB", "1.5k", " 7 "].map((text) => parseAmount("bytes", text))).toEqual([5e8, 2 ** 31, 1500, 7]);
  for (const text of ["1,000", "1.5", "-1", "1k", "9".repeat(20)]) expect(parseAmount("keys", text)).toBeUndefined();
  expect([roundedSize(1536, 2 ** 20), roundedSize(1536, 1e6)]).toEqual(["1.5 KiB", "1.54 kB"]);
});

test("editing a rule does not round its limits", () => {
  const property = fc.property(fc.nat(5000), fc.constantFrom(1, 1000, 1024, 1e9, 2 ** 40), (count, unit) => {
    expect(parseAmount("bytes", exactAmount("bytes", count * unit))).toBe(count * unit);
  });
  fc.assert(property, { seed: 1 });
});

test("a rule's prefix has the escapes of keys", () => {
  expect(parseSubject("prefix", "/a\\x20/")).toBe("/a /");
  expect(parseSubject("prefix", typedSubject({ prefix: "\\x20 é\n" }))).toBe("\\x20 é\n");
  expect(parseSubject("prefix", "\\xff")).toBeUndefined();
  expect(parseSubject("user", "a\\x20")).toBe("a\\x20");
});

test.each([
  [["ann"], false, { mode: "enforced" }],
  [["bo"], false, { mode: "unmatched", cause: "noSuchUser" }],
  [undefined, false, { mode: "unmatched", cause: "authDisabled" }],
  [undefined, true, { mode: "certificatesOnly", cause: "authDisabled" }],
])("a rule for ann, with the users %j and TLS %s", (users, servesTls, effect) => {
  expect(effectOf({ user: "ann", leases: 1 }, { users, servesTls })).toEqual(effect);
  expect(effectOf({ prefix: "a", keys: 1 }, { users, servesTls })).toEqual({ mode: "enforced" });
});
