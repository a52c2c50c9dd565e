/**
 * Requests by which etcd once let a user do what his permissions forbid, as entries: they must be refused when applied,
 * whatever the member that proposed them has checked. The others are listed in docs/internals/authentication.md.
 */

import { encodeBase64 } from "@etcd-ts/api";
import type { InternalRaftRequestInit, RequestOpInit, TxnRequestInit } from "@etcd-ts/api/etcdserverpb";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { bytes, reasonOf, StoreFixture } from "../testing/store-fixture.js";

const foreignLease = 5n;
let store: StoreFixture;

/** "done" when the request was applied. */
function apply(request: InternalRaftRequestInit, username = "u"): string {
  const outcome = store.apply({ header: { id: 7n, username, authRevision: 100 }, ...request });
  return outcome.kind === "refused" ? reasonOf(outcome) : "done";
}

/** `u` may write from `w` to `x`, and read nothing; `secret` has a lease. */
beforeEach(() => {
  store = new StoreFixture();
  const hashedPassword = encodeBase64(bytes("$2a$hash"));
  for (const name of ["root", "u"]) apply({ authUserAdd: { name, hashedPassword } });
  apply({ authRoleAdd: { name: "r" } });
  apply({ authRoleGrantPermission: { name: "r", perm: { permType: 1, key: bytes("w"), rangeEnd: bytes("x") } } });
  apply({ authUserGrantRole: { user: "u", role: "r" } });
  apply({ authUserGrantRole: { user: "root", role: "root" } });
  apply({ leaseGrant: { id: foreignLease, ttl: 100 } });
  apply({ put: { key: bytes("secret"), lease: foreignLease } });
  apply({ put: { key: bytes("w1") } });
  expect(apply({ authEnable: {} })).toBe("done");
});

const key = bytes("w1");
const put = (more: object = {}): RequestOpInit => ({ request: { kind: "requestPut", value: { key, ...more } } });
const remove = (more: object): RequestOpInit => ({ request: { kind: "requestDeleteRange", value: { key, ...more } } });
const get = (name: string): RequestOpInit => ({ request: { kind: "requestRange", value: { key: bytes(name) } } });
const nested = (value: TxnRequestInit): RequestOpInit => ({ request: { kind: "requestTxn", value } });

const ways: readonly (readonly [history: string, request: InternalRaftRequestInit])[] = [
  ["CVE-2026-33343, a read", { txn: { success: [nested({ success: [get("secret")] })] } }],
  ["CVE-2026-33343, a write", { txn: { success: [nested({ success: [put({ key: bytes("v") })] })] } }],
  ["CVE-2026-33343, a comparison", { txn: { failure: [nested({ compare: [{ key: bytes("secret") }] })] } }],
  ["CVE-2026-44283, prev_kv", { txn: { success: [put({ prevKv: true })] } }],
  ["CVE-2026-44283, prev_kv of a deletion", { txn: { success: [remove({ prevKv: true })] } }],
  ["CVE-2026-44283, a lease", { txn: { success: [put({ lease: foreignLease })] } }],
  ["CVE-2026-44283, a lease, nested", { txn: { success: [nested({ failure: [put({ lease: foreignLease })] })] } }],
  ["CVE-2026-33413, leases of others' keys", { leaseRevoke: { id: foreignLease } }],
  ["GHSA-xg4h-6gfc-h4m8, an open end", { deleteRange: { key, rangeEnd: bytes("\0") } }],
];

describe("past bypasses", () => {
  test.each(ways)("%s", (_history, request) => {
    const before = store.mvcc.currentRevision();
    expect(apply(request)).toBe("permissionDenied");
    expect(store.mvcc.currentRevision()).toBe(before);
    expect(apply(request, "root")).toBe("done");
  });

  const padding = (count: number, more: object = {}): RequestOpInit =>
    nested({ success: Array.from({ length: count }, (_, i) => put({ key: bytes(`w/${i}`), ...more })) });

  test.each(ways.filter(([, { txn }]) => txn !== undefined))(
    "%s, in a transaction that is checked in slices",
    (_, { txn }) => {
      const request = { txn: { success: [padding(1000), nested(txn ?? {})] } };
      expect(apply(request)).toBe("permissionDenied");
      expect(apply(request, "root")).toBe("done");
    },
  );

  test.each([100, 1000])("the keys of a lease are checked once for %d puts", (count) => {
    apply({ leaseGrant: { id: 6n, ttl: 100 } });
    const lookups = vi.spyOn(store.leases, "firstKey");
    expect(apply({ txn: { success: [padding(count, { lease: 6n })] } })).toBe("done");
    expect(lookups.mock.calls).toEqual([[6n, ""]]);
  });

  test("the same ways are open to what the user may do", () => {
    expect(apply({ txn: { success: [nested({ success: [put()] }), remove({ key: bytes("w2") })] } })).toBe("done");
  });
});
