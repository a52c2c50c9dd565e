import { expect, test } from "vitest";
import { causeOf, isTemporary } from "./failure-cause.js";
import { GatewayError } from "./gateway.js";
import { WriteError } from "./write-error.js";

test.each([
  [7, "etcdserver: permission denied", "notPermitted"],
  [14, "etcdserver: no leader", "unavailable"],
  [15, "etcdserver: corrupt cluster", "damaged"],
  [8, "etcdserver: mvcc: database space exceeded", "noSpace"],
  [8, "grpc: received message larger than max (3000070 vs. 2097152)", "tooLarge"],
  [3, "etcdserver: request is too large", "tooLarge"],
  [5, "etcdserver: requested lease not found", "leaseEnded"],
  [11, "etcdserver: mvcc: required revision has been compacted", "compacted"],
  [3, "CommonName of client sending a request against gateway will be ignored and not used as expected", "commonName"],
  [11, "etcdserver: mvcc: required revision is a future revision", undefined],
  [8, 'etcdserver: quota "a" exceeded: prefix "request is too large" would hold 2 keys', undefined],
])("code %i, %s: %s", (code, message, cause) => {
  const error = new GatewayError(code, message);
  expect([causeOf(error), causeOf(new WriteError(error))]).toEqual([cause, cause]);
});

test("a read is repeated while the member is unavailable or under repair, and not after a refusal", () => {
  expect([3, 7, 11, 14, 15].filter((code) => isTemporary(new GatewayError(code, "")))).toEqual([14, 15]);
});
