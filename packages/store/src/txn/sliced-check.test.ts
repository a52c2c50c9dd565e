import { concatBytes, decodeForLog, kv, messageBytes } from "@etcd-ts/api";
import type { RequestOpInit } from "@etcd-ts/api/etcdserverpb";
import { expect, test } from "vitest";
import { bytes } from "../testing/store-fixture.js";
import { checkTxn } from "./check-request.js";
import { type CheckedTxn, decodeTxnStart, startTxnCheck } from "./large-txn.js";

function tree([width = 0, ...below]: number[], key: string, valueBytes = 1): RequestOpInit[] {
  return Array.from({ length: width }, (_, i): RequestOpInit => {
    if (below.length === 0) {
      return {
        request: { kind: "requestPut", value: { key: bytes(`${key}/${i}`), value: new Uint8Array(valueBytes) } },
      };
    }
    const ops = tree(below, `${key}/${i}`, valueBytes);
    return { request: { kind: "requestTxn", value: i % 2 === 0 ? { success: ops } : { failure: ops } } };
  });
}

const encoded = (success: RequestOpInit[]): Uint8Array =>
  messageBytes(kv.txn.request, { compare: [{ key: bytes("c") }], success, failure: tree([2], "f") });
const nested = encoded(tree([3, 30, 30], "k"));

function inSlices(request: Uint8Array): { checked: CheckedTxn; slices: number } {
  const check = startTxnCheck(request, 128);
  for (let slices = 1; ; slices++) {
    const checked = check.step(500);
    if (checked !== undefined) return { checked, slices };
  }
}

/** What a check comes to, in a form that is quick to compare. */
function summary(check: () => CheckedTxn): unknown {
  try {
    const checked = check();
    if ("error" in checked) throw checked.error;
    const hex = (message: Uint8Array): string => Buffer.from(message).toString("hex");
    return [checked.refusal, hex(checked.bytes), hex(messageBytes(kv.txn.request, checked.request))];
  } catch (error) {
    return (error as { code: string }).code;
  }
}

function expectSameAsAtOnce(request: Uint8Array): void {
  const atOnce = (): CheckedTxn => {
    const decoded = decodeForLog(kv.txn.request, request);
    return { request: decoded.message, bytes: decoded.bytes, refusal: checkTxn(decoded.message, 128) };
  };
  expect(summary(() => inSlices(request).checked)).toEqual(summary(atOnce));
}

test.each([
  ["nested operations", nested],
  ["large values", encoded(tree([2, 3], "k", 20_000))],
  ["a key that is put twice", encoded([...tree([1, 30, 30], "k"), ...tree([1, 1, 1], "k")])],
  ["too many operations", encoded(tree([2000], "k"))],
  ["an unknown field", concatBytes([Uint8Array.of(0x78, 1), nested])],
  ["a length that is longer than it needs to be", concatBytes([nested, Uint8Array.of(0x0a, 0x83, 0, 0x1a, 1, 0x61)])],
  ["a truncated request", nested.subarray(0, 30_000)],
])("in slices, %s come to the same as at once", (_what, request) => expectSameAsAtOnce(request));

test("so does a request with a damaged byte in the headers of its nested transactions", () => {
  const request = encoded(tree([1, 2, 2], "k", 5000));
  for (let at = 0; at < 32; at++) {
    for (const flipped of [1, 8, 0x80])
      expectSameAsAtOnce(request.map((byte, i) => (i === at ? byte ^ flipped : byte)));
  }
});

test("many operations take many slices, and large values one", () => {
  expect(inSlices(nested).slices).toBeGreaterThan(8);
  expect(inSlices(encoded(tree([100], "k", 14_000))).slices).toBe(1);
});

test("the beginning of a transaction is all of one without nested ones, and a few hundred operations of others", () => {
  const flat = encoded(tree([128], "k", 5000));
  expect(decodeTxnStart(flat)).toMatchObject({ isWhole: true, request: { success: { length: 128 } } });
  const { isWhole, request } = decodeTxnStart(nested);
  expect(isWhole).toBe(false);
  expect(kv.txn.request.size(request)).toBeGreaterThan(8000);
  expect(kv.txn.request.size(request)).toBeLessThan(nested.length * 0.7);
});
