import { kv, messageBytes } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { rangeStream } from "./range-stream.js";
import { contextOf, FakeCall } from "./testing/fake-call.js";

test.each([
  { sortTarget: 0, sortOrder: 0, isRefused: false },
  { sortTarget: 0, sortOrder: 1, isRefused: false },
  { sortTarget: 0, sortOrder: 2, isRefused: true },
  { sortTarget: 3, sortOrder: 0, isRefused: true },
  { sortTarget: 4, sortOrder: 1, isRefused: true },
])("a stream with target $sortTarget and order $sortOrder is refused: $isRefused", ({ isRefused, ...order }) => {
  const [, handler] = rangeStream({ requests: { confirm: () => {} } }, { maxRequestBytes: 1000 });
  const call = new FakeCall();
  handler.handle(contextOf(call), messageBytes(kv.rangeStream.request, { key: Uint8Array.of(97), ...order }));
  expect(call.status?.message).toBe(isRefused ? "RangeStream does not support custom sort orders" : undefined);
});
