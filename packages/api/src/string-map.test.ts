import fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { StringMap, StringSet } from "./string-map.js";

const hashedLengthMax = 16_383;
const keys = [0, 1, hashedLengthMax - 1, hashedLengthMax, 2 * hashedLengthMax - 1, 2 * hashedLengthMax].flatMap(
  (length) => ["", "a", "b"].map((end) => "x".repeat(length) + end),
);

test("behaves as a Map, also with keys that are prefixes of each other", () => {
  const step = fc.tuple(fc.constantFrom("set", "delete"), fc.nat(keys.length - 1));
  const numbered = (map) => [...map].map(([key, value]) => [keys.indexOf(key), value]);
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60, size: "max" }), (steps) => {
      const [map, model] = [new StringMap(), new Map()];
      for (const [value, [kind, at]] of steps.entries()) {
        if (kind === "delete") expect(map.delete(keys[at])).toBe(model.delete(keys[at]));
        else for (const each of [map, model]) each.set(keys[at], value);
      }
      const answers = (each) => [each.size, [...each.values()], keys.map((key) => [each.has(key), each.get(key)])];
      expect([numbered(map), answers(map)]).toEqual([numbered(model), answers(model)]);
    }),
    { seed: 1 },
  );
});

test("gives no Map a string that V8 hashes by its length", () => {
  const spies = ["get", "has", "set", "delete"].map((method) => vi.spyOn(Map.prototype, method));
  onTestFinished(() => vi.restoreAllMocks());
  const set = new StringSet(keys);
  const found = keys.filter((key) => set.has(key) && set.delete(key)).length;
  const lengths = spies.flatMap((spy) => spy.mock.calls.map(([key]) => (typeof key === "string" ? key.length : 0)));
  expect([found, set.size, Math.max(...lengths)]).toEqual([keys.length, 0, hashedLengthMax]);
});
