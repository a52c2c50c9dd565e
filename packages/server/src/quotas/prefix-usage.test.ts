import { bytesFromLatin1 as bytes } from "@etcd-ts/api";
import { StoreFixture } from "@etcd-ts/store/testing";
import fc from "fast-check";
import { expect, test } from "vitest";
import { PrefixUsage } from "./prefix-usage.js";

const prefixes = ["", "a", "ab"];
const key = fc.constantFrom("a", "aa", "ab", "abc", "b");
const put = (name, size) => ({
  request: { kind: "requestPut", value: { key: bytes(name), value: new Uint8Array(size) } },
});
// etcd lets a transaction put a key that such a deletion covers.
const deleteFrom = (name) => ({
  request: { kind: "requestDeleteRange", value: { key: bytes(name), rangeEnd: bytes("\0") } },
});
const op = fc.oneof(
  fc.tuple(key, fc.nat(50)).map(([name, size]) => put(name, size)),
  key.map(deleteFrom),
);
const action = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.array(op, { minLength: 1, maxLength: 3 }).map((ops) => (store) => store.txn({ success: ops })),
  },
  { weight: 4, arbitrary: fc.integer({ min: 1, max: 60 }).map((units) => (_, usage) => usage.step(units)) },
  { weight: 1, arbitrary: fc.constant((store) => store.compact(store.mvcc.currentRevision())) },
  { weight: 1, arbitrary: fc.subarray(prefixes).map((some) => (_, usage) => usage.track(some)) },
);

test("the counts equal what a range finds, whatever is written, compacted and tracked between the steps", () => {
  const property = fc.property(fc.array(action, { maxLength: 60, size: "max" }), (actions) => {
    const store = new StoreFixture();
    const usage = new PrefixUsage(store.mvcc);
    usage.track(prefixes);
    for (const act of actions) act(store, usage);
    usage.track(prefixes);
    while (!usage.step(100));
    const all = store.range("\0", "\0").kvs;
    for (const prefix of prefixes) {
      const kvs = all.filter((kv) => Buffer.from(kv.key).toString().startsWith(prefix));
      const size = kvs.reduce((sum, kv) => sum + kv.key.length + kv.value.length, 0);
      expect(usage.of(prefix)).toEqual({ keys: kvs.length, bytes: size, isCounted: true });
    }
  });
  fc.assert(property, { numRuns: 150 });
});
