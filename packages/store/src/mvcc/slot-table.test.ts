import fc from "fast-check";
import { expect, test } from "vitest";
import { hashOf, SlotTable } from "./slot-table.js";

/** A table beside the map it must agree with. */
class Checked {
  readonly keys: string[] = [];
  readonly map = new Map<string, number>();
  readonly table: SlotTable;
  readonly hash: (key: string) => number;
  searches = 0;

  constructor(hash = hashOf, probesMax?: number) {
    this.hash = hash;
    const search = (key: string): number => {
      this.searches++;
      return this.map.get(key) ?? -1;
    };
    this.table = new SlotTable({ hasKey: (slot, key) => this.keys[slot] === key, search }, probesMax);
  }

  toggle(key: string): void {
    const slot = this.map.get(key);
    if (slot === undefined) {
      this.map.set(key, this.keys.length);
      this.table.add(this.hash(key), this.keys.push(key) - 1);
    } else if (this.map.delete(key)) this.table.remove(this.hash(key), slot);
  }

  check(keys: readonly string[]): void {
    expect(keys.filter((key) => this.table.get(key, this.hash(key)) !== (this.map.get(key) ?? -1))).toEqual([]);
  }
}

test("keys with equal hashes are found, however they come and go", () => {
  const keys = Array.from({ length: 40 }, (_, number) => `key ${number}`);
  fc.assert(
    fc.property(fc.array(fc.constantFrom(...keys), { maxLength: 200, size: "max" }), (toggled) => {
      const checked = new Checked((key) => hashOf(key) & 0x00c0_0000, 4);
      for (const key of toggled) checked.toggle(key);
      checked.check(keys);
    }),
  );
});

test("the table grows and shrinks, and ordinary keys need no search", () => {
  const checked = new Checked();
  const keys = Array.from({ length: 60_000 }, (_, number) => `/registry/pods/pod-${number}`);
  const sizes = [0, 1].map(() => {
    for (const key of keys) checked.toggle(key);
    checked.check(keys);
    return checked.table.sizeBytes;
  });
  expect(sizes[1]).toBeLessThan((sizes[0] as number) * 0.6);
  expect(checked.searches).toBe(0);
});

test.each([
  ["as many keys as expected", 20_000, hashOf],
  ["more keys than expected", 0, hashOf],
  ["keys that crowd into one shard", 20_000, (key: string) => hashOf(key) & 0x00ff_ffff],
])("a table that was loaded with %s finds them, and goes on", (_name, expected, hash) => {
  const checked = new Checked(hash);
  const keys = Array.from({ length: 30_000 }, (_, number) => `key ${number}`);
  checked.table.reserve(expected);
  for (const key of keys.slice(0, 20_000)) {
    checked.map.set(key, checked.keys.length);
    checked.table.load(hash(key), checked.keys.push(key) - 1);
  }
  checked.table.endLoad();
  checked.check(keys);
  for (const key of keys.slice(10_000)) checked.toggle(key);
  checked.check(keys);
  expect(checked.searches).toBe(0);
});

test("the hash of a key depends on each character", () => {
  const key = "/registry/pods/default/some-name";
  const hashes = new Set([hashOf(key)]);
  for (let at = 0; at < key.length; at++) hashes.add(hashOf(`${key.slice(0, at)}~${key.slice(at + 1)}`));
  expect(hashes.size).toBe(key.length + 1);
});
