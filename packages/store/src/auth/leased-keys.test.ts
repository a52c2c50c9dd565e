/** The permission for all keys of a lease: the result of etcd's check of each key, at a cost that does not grow with them. */

import { encodeBase64 } from "@etcd-ts/api";
import fc from "fast-check";
import { expect, test, vi } from "vitest";
import { bytes, reasonOf, StoreFixture } from "../testing/store-fixture.js";
import { KeyIntervals } from "./key-intervals.js";

test("a set of intervals holds all keys exactly if it holds each", () => {
  const key = fc.string({ unit: fc.constantFrom("\0", "a", "b", "\xff"), maxLength: 2 });
  const interval = fc.record({ lo: key, hi: fc.option(key, { nil: undefined }) });
  fc.assert(
    fc.property(fc.array(interval, { maxLength: 5 }), fc.array(key, { maxLength: 5 }), (given, keys) => {
      const intervals = new KeyIntervals(given);
      const sorted = keys.toSorted();
      const holdsAll = intervals.holdsAll((from) => sorted.find((each) => each >= from));
      expect(holdsAll).toBe(keys.every((each) => intervals.holds(each)));
    }),
    { seed: 1, numRuns: 2000 },
  );
});

/** `u` may write the keys that begin with `a` or `c`, and lease 1 exists. */
function secured() {
  const store = new StoreFixture();
  const apply = (request, username = "root", authRevision = 100) => {
    const outcome = store.apply({ header: { id: 7n, username, authRevision }, ...request });
    return outcome.kind === "refused" ? reasonOf(outcome) : "done";
  };
  const grant = (key, end) =>
    apply({ authRoleGrantPermission: { name: "r", perm: { permType: 1, key: bytes(key), rangeEnd: bytes(end) } } });
  for (const name of ["root", "u"]) apply({ authUserAdd: { name, hashedPassword: encodeBase64(bytes("$2a$hash")) } });
  apply({ authRoleAdd: { name: "r" } });
  grant("a", "b");
  grant("c", "d");
  apply({ authUserGrantRole: { user: "u", role: "r" } });
  apply({ authUserGrantRole: { user: "root", role: "root" } });
  apply({ leaseGrant: { id: 1n, ttl: 100 } });
  apply({ authEnable: {} });
  return { store, apply, grant, put: (key, user = "u") => apply({ put: { key: bytes(key), lease: 1n } }, user) };
}

test("each put looks at one key for each granted range, however many the lease has", () => {
  const { store, put } = secured();
  const lookups = vi.spyOn(store.leases, "firstKey");
  const copies = vi.spyOn(store.leases, "keysTask");
  for (let at = 0; at < 600; at++) expect(put(`${"ac"[at % 2]}${at}`)).toBe("done");
  expect(lookups.mock.calls.length).toBeLessThanOrEqual(3 * 600);
  expect(copies).not.toHaveBeenCalled();
});

test("the result follows every change of the lease's keys and of the permissions", () => {
  const { apply, grant, put } = secured();
  for (let at = 0; at < 600; at++) put(`${"ac"[at % 2]}${at}`);
  const revoke = () => apply({ leaseRevoke: { id: 1n } }, "u");
  put("b", "root");
  expect([put("a"), revoke()]).toEqual(["permissionDenied", "permissionDenied"]);
  grant("b", "");
  expect(put("a")).toBe("done");
  apply({ authRoleRevokePermission: { role: "r", key: bytes("c"), rangeEnd: bytes("d") } });
  expect([put("a"), revoke()]).toEqual(["permissionDenied", "permissionDenied"]);
  apply({ deleteRange: { key: bytes("c"), rangeEnd: bytes("c99") } });
  expect(put("a")).toBe("permissionDenied");
  apply({ put: { key: bytes("c99") } });
  expect([put("a"), revoke()]).toEqual(["done", "done"]);
});

test("an outdated token revokes a lease only if that has no keys, or its user is root", () => {
  const { apply, put } = secured();
  apply({ leaseGrant: { id: 2n, ttl: 100 } });
  put("a");
  const revoke = (id, user) => apply({ leaseRevoke: { id } }, user, 1);
  expect([revoke(1n, "u"), revoke(2n, "u"), revoke(1n, "root")]).toEqual(["authOldRevision", "done", "done"]);
});
