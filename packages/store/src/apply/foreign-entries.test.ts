/** Entries that our encoders never write, and that older members or other protobuf libraries do. */

import { expect, test } from "vitest";
import { bytes, StoreFixture } from "../testing/store-fixture.js";
import { faultOfRequest } from "./entry-check.js";

/** A length-prefixed field of fewer than 128 bytes, written also when it is empty. */
function field(number: number, ...parts: (string | number[])[]): number[] {
  const content = parts.flatMap((part) => (typeof part === "string" ? [...bytes(part)] : part));
  return [number * 8 + 2, content.length, ...content];
}

const id = [0x08, 7];

/** As etcd 3.5 writes it: every field that is not optional, also when it is zero. */
function v2Request(method: string, path: string, value: string): Uint8Array {
  const zeros = [
    0x28,
    0,
    ...field(6),
    0x38,
    0,
    0x48,
    0,
    0x50,
    0,
    0x58,
    0,
    0x60,
    0,
    0x68,
    0,
    0x70,
    0,
    0x78,
    0,
    0x80,
    1,
    0,
  ];
  return Uint8Array.from([...id, ...field(2, method), ...field(3, path), ...field(4, value), ...zeros]);
}

test.each([
  ["/0/members/8e9e05c52164694d/attributes", '{"name":"one","clientURLs":["http://one:2379"]}'],
  ["/0/version", "3.5.0"],
])("the v2 request for %s is accepted from a peer and has no effect", (path, value) => {
  const entry = v2Request("PUT", path, value);
  expect(faultOfRequest(entry)).toBeUndefined();
  const store = new StoreFixture();
  expect(store.applyData(entry)).toEqual({ kind: "skipped" });
  expect(store.membership.clusterVersion()).toBeUndefined();
  expect(store.apply({ put: { key: bytes("a") } })).toMatchObject({ revision: 2 });
});

test.each([
  ["PUT", "/1/key"],
  ["DELETE", "/0/version"],
  ["PUT", "/0/members/1/version"],
])("the v2 request %s %s is refused", (method, path) => {
  expect(faultOfRequest(v2Request(method, path, "x"))).toMatch(/^cannot decode message/);
});

test("an explicitly empty range_end means one key, not every key from there on", () => {
  const store = new StoreFixture();
  for (const key of ["a", "b", "c", "d"]) store.put(key, "1");
  const apply = (request: number[]) => store.applyData(Uint8Array.from([...id, ...request]));
  const oneKey = (key: string): number[] => [...field(1, key), ...field(2)];
  expect(apply(field(3, oneKey("a")))).toMatchObject({ count: 1 });
  apply(field(5, oneKey("a")));
  apply(field(6, field(2, field(3, oneKey("b")))));
  expect(store.apply({ range: { key: bytes("a"), rangeEnd: bytes("z") } })).toMatchObject({ count: 2 });
});
