import { expect, test } from "vitest";
import { certaintyOf } from "./audit-line.js";
import { lineDifference } from "./difference.js";
import { historyText } from "./output.js";

const state = (text, lease = 0n) => ({ value: Buffer.from(text), lease });
const time = { revision: 7, timeMs: 100_000, isUpperBound: false };
const put = { revision: 7, before: undefined, after: state("a"), isOldest: false, time };
const deletion = { ...put, before: state("a", 255n), after: undefined };
const call = (name, request, more = {}) => ({
  method: `/etcdserverpb.KV/${name}`,
  request,
  code: "OK",
  revision: 7,
  changed: true,
  ...more,
});
const open = (seconds) => ({
  code: "Canceled",
  revision: undefined,
  changed: undefined,
  ts: new Date(seconds * 1000).toISOString(),
});
const putOfKey = { request_put: { key: "k/ff" } };

test.each([
  ["a put", call("Put", { key: "k/ff" }), put, "certain"],
  ["a repeat", call("Put", { key: "k/ff" }, { changed: false }), put, undefined],
  ["a put in a log of 1.5", call("Put", { key: "k/ff" }, { changed: undefined }), put, "probable"],
  ["another history's put at that revision", call("Put", { key: "other" }), put, undefined],
  ["a range to the end", call("DeleteRange", { key: "a", range_end: "\0" }), deletion, "certain"],
  ["a range whose end is no text", call("DeleteRange", { key: "k", range_end: "base64:/w==" }), deletion, "certain"],
  ["a range that ends at the key", call("DeleteRange", { key: "a", range_end: "k/ff" }), deletion, undefined],
  [
    "a nested transaction",
    call("Txn", { failure: [{ request_txn: { success: [putOfKey] } }] }, { branch: "failure" }),
    put,
    "certain",
  ],
  [
    "the branch that did not run",
    call("Txn", { success: [putOfKey] }, { branch: "failure", changed: undefined }),
    put,
    undefined,
  ],
  ["a truncated transaction", call("Txn", { success: ["and 9 more"] }, { branch: "success" }), put, "certain"],
  ["the expiry of its lease", { event: "lease_expired", lease_id: "255", revision: 7 }, deletion, "certain"],
  [
    "the revocation of an empty lease",
    { method: "/etcdserverpb.Lease/LeaseRevoke", request: { ID: "3" }, revision: 7 },
    deletion,
    undefined,
  ],
  ["a put that was given up", call("Put", { key: "k/ff" }, open(99)), put, "possible"],
  ["one that was given up long before", call("Put", { key: "k/ff" }, open(9)), put, undefined],
  ["one that was refused", call("Put", { key: "k/ff" }, { ...open(99), code: "PermissionDenied" }), put, undefined],
  [
    "a lock that waited",
    { ...open(900), method: "/v3lockpb.Lock/Lock", request: { name: "k", lease: "255" }, code: "OK", took_ms: 800_000 },
    put,
    "probable",
  ],
])("%s", (_, line, change, certainty) => {
  expect(certaintyOf(line, Buffer.from("k/ff"), change)).toBe(certainty);
});

test("a key that the log has truncated is found", () => {
  const line = call("Put", { key: `${"k".repeat(1024)}… (2000 bytes)` });
  expect(certaintyOf(line, Buffer.from("k".repeat(2000)), put)).toBe("certain");
  expect(certaintyOf(line, Buffer.from("k".repeat(1999)), put)).toBeUndefined();
});

test("a difference shows two lines around each change", () => {
  expect(lineDifference([..."abcdefghijkl"], [..."abcXefghijl"]).join("|")).toBe(
    "...|  b|  c|- d|+ X|  e|  f|...|  i|  j|- k|  l",
  );
});

test("a value cannot pose as an author, and bytes are escaped", () => {
  const changes = [
    { ...put, after: state("x\nby: root") },
    { ...put, before: state("x"), after: state([255], 1n) },
  ];
  const text = historyText({ key: "k", compactedRevision: 0, changes }, undefined, { hex: false });
  expect(text).toContain("\n+ x\n+ by: root\n");
  expect(text).toContain("lease: 0000000000000001\n- x\n+ \\xff\n");
});
