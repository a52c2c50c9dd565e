import { createTxnRequest, type RequestOpInit } from "@etcd-ts/api/etcdserverpb";
import { expect, test } from "vitest";
import { shownMessage, shownSummary, shownText } from "./shown-request.js";

const type = "etcdserverpb.TxnRequest";
const key = Uint8Array.of(0x6b);
const put: RequestOpInit = { request: { kind: "requestPut", value: { key } } };

function times<Item>(count: number, item: Item): Item[] {
  return Array.from({ length: count }, () => item);
}

test("a summary has all of the largest transaction without nested ones", () => {
  const request = createTxnRequest({
    compare: times(128, { key }),
    success: times(128, put),
    failure: times(128, put),
  });
  expect(shownSummary(type, request)).toEqual(shownMessage(type, request));
});

test("of nested transactions a summary has the beginning, and says what is missing; the audit log's form has all", () => {
  const nested: RequestOpInit = { request: { kind: "requestTxn", value: { success: times(60, put) } } };
  const request = createTxnRequest({ success: times(60, nested) });
  const summary = shownText(shownSummary(type, request));
  expect(summary.match(/request_put/g)).toHaveLength(6 * 60 + 17);
  expect(summary).toMatch(/success:"and 43 more"}} success:"and 53 more"$/);
  expect(shownText(shownMessage(type, request)).match(/request_put/g)).toHaveLength(3600);
});
