/** Large responses are not copied, and their buffers are used again as soon as they have been sent, but no earlier. */

import { concatBytes, kv, messageBytes } from "@etcd-ts/api";
import { StoreFixture } from "@etcd-ts/store/testing";
import { expect, test, vi } from "vitest";
import { MemberHeaders } from "../member/member-headers.js";
import { kvServices } from "./kv.js";
import { contextOf, FakeCall } from "./testing/fake-call.js";

/** Holds the pieces until `flush`, like a slow client's connection. */
class SlowCall extends FakeCall {
  unsent = [];
  copiedBytes = 0;

  send(sizeBytes, write) {
    this.copiedBytes += sizeBytes;
    return super.send(sizeBytes, write);
  }

  sendPieces(pieces, owner) {
    this.unsent.push({ pieces, owner });
    return true;
  }

  respondPieces(pieces, owner) {
    this.sendPieces(pieces, owner);
  }

  flush() {
    return this.unsent.splice(0).map(({ pieces, owner }) => {
      const message = concatBytes(pieces);
      for (const piece of pieces) owner?.give(piece);
      return message;
    });
  }
}

const all = { key: Uint8Array.of(1), rangeEnd: Uint8Array.of(30) };
const get = { request: { kind: "requestRange", value: all } };
const put = { request: { kind: "requestPut", value: { key: Uint8Array.of(99) } } };

function served() {
  const store = new StoreFixture();
  const fill = (byte) => {
    for (let at = 1; at <= 20; at++)
      store.apply({ put: { key: Uint8Array.of(at), value: new Uint8Array(150_000).fill(byte) } });
  };
  const member = {
    clock: { defer: (work) => work() },
    mvcc: store.mvcc,
    headers: new MemberHeaders({ clusterId: 1n, memberId: 2n }, () => 3),
    requests: {
      confirm: (_context, done) => done(),
      readLong: (_context, read, done) => done(read.start().finish()),
      write: (_context, { result, bytes }, done) => done(store.apply({ [result]: kv[result].request.decode(bytes) })),
    },
  };
  const ask = (method, request, attempt) => {
    const call = new SlowCall();
    const { handle } = kvServices(member, { maxTxnOps: 2, maxRequestBytes: 1 << 20 }).get(method.path);
    handle(Object.assign(contextOf(call), { attempt }), messageBytes(method.request, request));
    return call;
  };
  return { store, fill, ask };
}

const ofTxn = ({ responses }) => responses.at(-1).response.value.kvs;

test.each([
  ["a range", kv.range, all, ({ kvs }) => kvs],
  ["a streamed range", kv.rangeStream, all, ({ rangeResponse }) => rangeResponse.kvs],
  ["a transaction that reads", kv.txn, { success: [get] }, ofTxn],
  ["a transaction that writes", kv.txn, { success: [put, get] }, ofTxn],
  ["a deletion", kv.deleteRange, { ...all, prevKv: true }, ({ prevKvs }) => prevKvs],
])("%s", (_name, method, request, pairsOf) => {
  const { store, fill, ask } = served();
  const taken = vi.spyOn(store.mvcc.pieces, "take");
  const buffers = () => new Set(taken.mock.results.map(({ value }) => value.buffer)).size;
  const start = (byte) => {
    fill(byte);
    return ask(method, request);
  };
  const finish = (call, byte) => {
    const pairs = call.flush().flatMap((message) => pairsOf(method.response.decode(message)));
    expect(pairs.map(({ value }) => value.at(-1))).toEqual(Array(20).fill(byte));
    expect(call.copiedBytes).toBe(0);
  };
  const [first, second] = [start(1), start(2)];
  finish(first, 1);
  const before = buffers();
  const third = start(3);
  finish(second, 2);
  finish(third, 3);
  expect(before).toBeGreaterThanOrEqual(6);
  expect(buffers()).toBe(before);
});

test("a write with an id keeps its pieces, which its other attempts may still be sending", () => {
  const { fill, ask } = served();
  fill(1);
  expect(ask(kv.txn, { success: [put, get] }, {}).unsent.map(({ owner }) => owner)).toEqual([undefined]);
});
