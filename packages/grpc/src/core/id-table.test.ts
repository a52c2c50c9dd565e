import { expect, test } from "vitest";
import { IdTable } from "./id-table.js";

test("holds what a map holds, through any order of additions and removals", () => {
  let state = 7;
  const random = (bound: number): number => {
    state = (state * 1103515245 + 12345) % 2 ** 31;
    return Math.floor((state / 2 ** 31) * bound);
  };
  // Keys that collide: neighbours, multiples of a capacity, and beyond 32 bits.
  const keyOf = (): number => random(40) + 64 * random(3) + 2 ** 40 * random(2);
  const table = new IdTable<{ readonly n: number }>();
  const map = new Map<number, { readonly n: number }>();
  for (let n = 0; n < 4000; n++) {
    const key = keyOf();
    if (random(100) < 55) {
      table.set(key, { n });
      map.set(key, { n });
    } else {
      expect(table.take(key)).toEqual(map.get(key));
      map.delete(key);
    }
    expect(table.size).toBe(map.size);
    const probe = keyOf();
    expect(table.get(probe)).toEqual(map.get(probe));
  }
  const sorted = [...map].sort(([left], [right]) => left - right);
  expect(table.entries()).toEqual(sorted);
  expect(table.values()).toEqual(sorted.map(([, value]) => value));
  expect(table.entries(({ n }) => n % 2 === 0)).toEqual(sorted.filter(([, { n }]) => n % 2 === 0));
});

test("spreads the IDs of consecutive streams with any seed, so that a lookup passes few slots", () => {
  // A product with a number near a simple fraction of 2^32 takes only a few values in its highest bits.
  const fractions = [0, 1 / 2, 1 / 3, 1 / 4, 2 / 5, 1 / 8, 1 / 64];
  for (const seed of fractions.flatMap((fraction) => [1, 77, 4001].map((rest) => (fraction * 2 ** 32 + rest) >>> 0))) {
    const table = new IdTable<object>(seed);
    for (let stream = 0; stream < 1200; stream++) table.set(2 * stream + 1, {});
    let longestRun = 0;
    let run = 0;
    let slot = 0;
    do {
      const { values, next } = table.part(slot, 1, () => true);
      run = values.length === 0 ? 0 : run + 1;
      longestRun = Math.max(longestRun, run);
      slot = next;
    } while (slot !== 0);
    expect(longestRun, `seed ${seed}`).toBeGreaterThan(0);
    expect(longestRun, `seed ${seed}`).toBeLessThan(30);
  }
});
