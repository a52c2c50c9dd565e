import { encodeInternalRequest, InternalField, kv, messageBytes, sizeInternalRequest } from "@etcd-ts/api";
import { expect, test } from "vitest";
import type { Clock, LogFields } from "../../env.js";
import { SlowRequests } from "./slow-requests.js";

function setUp(width: number) {
  const state = { nowMs: 0, slowApplies: 0, lines: [] as LogFields[] };
  const slow = new SlowRequests({
    clock: { now: () => state.nowMs, wallTime: () => 0 } as Clock,
    logger: { log: (_level, msg, fields) => void state.lines.push({ msg, ...fields }) },
    counts: state,
    applyMsMax: 100,
    unaryMsMax: 300,
    stagesOf: () => ({}) as never,
  });
  const put = { request: { kind: "requestPut", value: { key: Uint8Array.of(0x6b) } } };
  const nested = { request: { kind: "requestTxn", value: { success: Array(width).fill(put) } } };
  const request = messageBytes(kv.txn.request, { success: Array(width).fill(nested) });
  const header = { id: 7n, username: "alice" };
  const data = new Uint8Array(sizeInternalRequest(InternalField.txn, request.length, header));
  data.set(request, encodeInternalRequest(InternalField.txn, request.length, header, data, 0));
  const write = (): void => {
    slow.applied({ index: 1, term: 1, type: 0, data }, { kind: "skipped" }, 500);
    slow.write({ path: kv.txn.path, peer: { address: "a" } }, 500);
  };
  return { state, write, sizeBytes: data.length };
}

test("of many slow requests ten a second are logged, and all are counted", () => {
  const { state, write } = setUp(1);
  for (let i = 0; i < 1000; i++) write();
  expect([state.lines.length, state.slowApplies]).toEqual([3 * 10, 1000]);
  state.nowMs = 100;
  write();
  expect(state.lines.slice(30).map(({ msg }) => msg)).toEqual([
    "apply request took too long",
    "trace",
    "request stats",
  ]);
});

test("a large transaction is shown by its user, its beginning and its size", () => {
  const { state, write, sizeBytes } = setUp(64);
  write();
  expect(state.lines[0]?.["request"]).toMatch(
    new RegExp(`^header:.*"alice"} txn:{success:.* truncated_size:${sizeBytes}$`),
  );
});
