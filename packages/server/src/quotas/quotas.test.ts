import { bytesFromLatin1 as bytes, encodeUtf8, quotaKeyPrefix } from "@etcd-ts/api";
import { Budget, runToEnd } from "@etcd-ts/store";
import { StoreFixture } from "@etcd-ts/store/testing";
import fc from "fast-check";
import { expect, test } from "vitest";
import { Quotas } from "./quotas.js";

const putBytes = (key, value) => ({ request: { kind: "requestPut", value: { key: bytes(key), value } } });
const put = (key, size = 0) => putBytes(key, new Uint8Array(size));
const remove = (key) => ({ request: { kind: "requestDeleteRange", value: { key: bytes(key) } } });
/** A test does not need the comparison: `pick` says which branch is taken when the write is applied. */
const either = (success, failure) => ({ request: { kind: "requestTxn", value: { compare: [], success, failure } } });
const firstFree = ([key, ...rest]) => either([put(key)], rest.length === 0 ? [] : [firstFree(rest)]);

function memberWith(rule) {
  const store = new StoreFixture();
  store.txn({ success: [putBytes(`${quotaKeyPrefix}q`, encodeUtf8(JSON.stringify(rule)))] });
  const leases = new Set();
  const lessor = { exists: (id) => leases.has(id) };
  const quotas = new Quotas({ clock: { now: () => 0 }, logger: { log() {} }, mvcc: store.mvcc, lessor });
  quotas.isActive(0);
  const admit = (op) => {
    const call = { ended: false, isProposed: true };
    const refusal = runToEnd(quotas.admitWrite(call, op, new Budget(Number.POSITIVE_INFINITY)));
    return refusal === undefined ? call : undefined;
  };
  return { store, quotas, leases, admit };
}

test("of transactions that each take the first free slot, as many are admitted as fit", () => {
  const { admit } = memberWith({ prefix: "/", keys: 3 });
  const slots = Array.from({ length: 20 }, (_, i) => `/${i}`);
  expect(slots.filter(() => admit(firstFree(slots)))).toHaveLength(3);
});

test("writers that race for one key need room for one", () => {
  const { admit } = memberWith({ prefix: "/", keys: 2, bytes: 20 });
  for (let i = 0; i < 50; i++) expect(admit(either([put("/a", i % 9)], [put("/a", 3)]))).toBeDefined();
  expect([admit(put("/b", 9)), admit(put("/b", 8)), admit(put("/c"))].map(Boolean)).toEqual([false, true, false]);
});

test("a lease counts while its proposal is open, even if its client has gone", () => {
  const { quotas, leases } = memberWith({ user: "u", leases: 1 });
  const grant = (id) => quotas.admitLease("u", id, { ended: true }) === undefined;
  const call = { ended: true, isProposed: true };
  quotas.admitLease("u", 1n, call);
  expect(grant(2n)).toBe(false);
  leases.add(1n);
  call.isProposed = false;
  expect(grant(2n)).toBe(false);
  leases.clear();
  expect(grant(2n)).toBe(true);
});

test("one member never overshoots, in whatever order and branches its writes are applied, and frees all it reserved", () => {
  const key = fc.constantFrom("/a", "/b", "/c", "/d", "/e");
  const leaf = fc.oneof(
    { weight: 2, arbitrary: fc.tuple(key, fc.nat(12)).map(([name, size]) => put(name, size)) },
    { weight: 1, arbitrary: key.map(remove) },
  );
  const pair = fc.tuple(leaf, leaf, leaf);
  const op = fc.oneof(
    leaf,
    leaf,
    pair.map(([a, b, c]) => either([a], [either([b], [c])])),
  );
  const step = fc.oneof(op, fc.record({ at: fc.nat(), branches: fc.nat(3), onlyCancels: fc.boolean() }));
  const pick = ({ request }, branches) =>
    request.kind === "requestTxn"
      ? pick(request.value[branches & 1 ? "success" : "failure"][0], branches >> 1)
      : { request };
  const property = fc.property(fc.array(step, { maxLength: 80, size: "max" }), (steps) => {
    const { store, admit } = memberWith({ prefix: "/", keys: 3, bytes: 22 });
    const open = [];
    for (const each of steps) {
      if ("request" in each) {
        const call = admit(each);
        if (call !== undefined) open.push({ call, op: each });
        continue;
      }
      const write = open[each.at % open.length];
      if (write === undefined) continue;
      write.call.ended = true;
      if (each.onlyCancels) continue;
      store.txn({ success: [pick(write.op, each.branches)] });
      write.call.isProposed = false;
      open.splice(open.indexOf(write), 1);
      const { kvs } = store.range("/", "0");
      expect(kvs.length).toBeLessThanOrEqual(3);
      expect(kvs.reduce((sum, kv) => sum + kv.key.length + kv.value.length, 0)).toBeLessThanOrEqual(22);
    }
    for (const { call } of open) Object.assign(call, { ended: true, isProposed: false });
    store.txn({ success: ["/a", "/b", "/c", "/d", "/e"].map(remove) });
    expect(admit(either([put("/x", 16), put("/y"), put("/z")], []))).toBeDefined();
  });
  fc.assert(property, { numRuns: 150 });
});
