import { kv, lease, messageBytes } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { tracedOperation } from "./traced-operations.js";

const id = 2n ** 62n + 1n;

test.each([
  ["compact", kv.compact, { revision: 5, physical: true }, true, { rev: 5, is_physical: true }],
  ["lease_grant", lease.leaseGrant, { id, ttl: 9 }, true, { id, ttl: 9 }],
  ["lease_revoke", lease.leaseRevoke, { id }, true, { id }],
  ["lease_renew", lease.leaseKeepAlive, { id }, false, { id }],
])("the span %s describes its request, unless that is malformed", (name, method, request, isWrite, attributes) => {
  const bytes = messageBytes(method.request, request);
  expect(tracedOperation(method.path, bytes)).toEqual({ name, isWrite, attributes });
  expect(tracedOperation(method.path, bytes.subarray(0, -1))).toBeUndefined();
});
