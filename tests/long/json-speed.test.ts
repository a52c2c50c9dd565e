/** The CPU time of the JSON codecs. Much of it is spent inside V8's built-in functions, where work cannot be counted. */

import { encodeUtf8, JsonReader, JsonStream, kv } from "@etcd-ts/api";
import { expect, test } from "vitest";

/** The least of three runs, because other work of the process can only add to one. */
function cpuMs(work) {
  const once = () => {
    const before = process.cpuUsage();
    work();
    const { user, system } = process.cpuUsage(before);
    return (user + system) / 1000;
  };
  return Math.min(once(), once(), once());
}

test.each([
  ["empty messages", `{"compare":[${"{},".repeat(300_000)}{}]}`],
  ["unknown values", `{"x":[${"1,".repeat(400_000)}1]}`],
  ["unknown names", `{${'"a":1,'.repeat(150_000)}"b":1}`],
  ["escapes", `{"key":"${"\\u0041".repeat(150_000)}"}`],
])("reading many %s takes a small multiple of the time of JSON.parse", (_, text) => {
  const bytes = encodeUtf8(text);
  const read = () => {
    const reader = new JsonReader("etcdserverpb.TxnRequest", bytes);
    while (!reader.step());
    reader.message();
  };
  expect(cpuMs(read)).toBeLessThan(20 * cpuMs(() => JSON.parse(text)) + 100);
});

test("writing a large value takes a small multiple of the time of reading its bytes", () => {
  const value = new Uint8Array(10_000_000);
  const message = { kvs: [{ key: value.subarray(0, 1), value, createRevision: 1, modRevision: 1, version: 1 }] };
  const bytes = new Uint8Array(kv.range.response.size(message));
  kv.range.response.encode(message, bytes, 0);
  const target = new Uint8Array(65_536);
  const write = () => {
    const stream = new JsonStream(kv.range.response.typeName, [bytes]);
    while (!stream.ended) stream.fill(target, 0);
  };
  const readTenTimes = () => {
    let sum = 0;
    for (let round = 0; round < 10; round++) for (let at = 0; at < bytes.length; at++) sum ^= bytes[at];
    return sum;
  };
  // A string made character by character takes fifty times as long.
  expect(cpuMs(write)).toBeLessThan(4 * cpuMs(readTenTimes) + 20);
});
