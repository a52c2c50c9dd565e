import { describe, expect, test, vi } from "vitest";
import { Budget, runToEnd } from "../../budget.js";
import { KeyIndex } from "../key-index.js";
import { notInRing } from "../record-ring.js";

/** put 1, put 2, delete 3, put 4, delete 5. */
function worked(): KeyIndex {
  const index = new KeyIndex();
  const slot = index.put("foo", 1, 0, 0);
  index.put("foo", 2, 0, 0);
  index.tombstone(slot, 3, 0);
  index.put("foo", 4, 0, 0);
  index.tombstone(slot, 5, 0);
  return index;
}

/** What the key is at each revision from 1 to 6: `main v version c created`, or `-`. */
function history(index: KeyIndex, key = "foo"): string[] {
  const slot = index.slotOf(key);
  return [1, 2, 3, 4, 5, 6].map((revision) => {
    if (slot < 0 || !index.locate(slot, revision)) return "-";
    const { main, version, created } = index.located;
    return `${main}v${version}c${created}`;
  });
}

/** Revisions 1 to 5 that the index still names. */
function named(index: KeyIndex): number[] {
  const slot = index.slotOf("foo");
  return slot < 0 ? [] : [1, 2, 3, 4, 5].filter((main) => index.contains(slot, main, 0));
}

function count(index: KeyIndex, lo: string, hi: string | undefined, revision: number): number {
  return runToEnd(index.countTask(lo, hi, revision, new Budget(Number.POSITIVE_INFINITY)));
}

function compact(index: KeyIndex, revision: number): void {
  expect(index.dropHistory(revision, Number.POSITIVE_INFINITY, () => {})).toBe(false);
}

test("deleted keys do not count as keys until they are put again", () => {
  const index = new KeyIndex(2);
  const counts: number[] = [];
  for (const [at, key] of ["a", "b", "c", "d", "e"].entries()) index.put(key, at + 1, 0, notInRing);
  counts.push(index.liveCount);
  index.tombstone(index.slotOf("b"), 6, 0);
  index.tombstone(index.slotOf("e"), 6, 1);
  counts.push(index.liveCount);
  index.put("b", 7, 0, notInRing);
  counts.push(index.liveCount);
  expect({ counts, size: index.size }).toEqual({ counts: [5, 3, 4], size: 5 });
});

test("the pages of a list do not count the keys behind them one by one, whatever is written meanwhile", () => {
  const index = new KeyIndex(16);
  const keyOf = (number: number) => String(number).padStart(5, "0");
  for (let number = 0; number < 4000; number++) index.put(keyOf(number), 2, number, notInRing);
  const locate = vi.spyOn(index, "locate");
  const lookupsOfCount = () => {
    locate.mockClear();
    expect(count(index, keyOf(500), undefined, 2)).toBe(3500);
    return locate.mock.calls.length;
  };
  for (let number = 0; number < 4000; number += 5) index.put(keyOf(number), 3, number, notInRing);
  expect(lookupsOfCount()).toBe(0);
  for (let number = 0; number < 4000; number += 5) index.tombstone(index.slotOf(keyOf(number)), 4, number);
  expect(lookupsOfCount()).toBe(3500);
  expect(lookupsOfCount()).toBeLessThanOrEqual(16);
});

test("counts at any revision stay right while keys come and go, also within that revision", () => {
  const index = new KeyIndex(4);
  const live = [new Set<string>()];
  let state = 1;
  const draw = (bound: number) => {
    state = (Math.imul(state, 1103515245) + 12345) >>> 0;
    return (state >>> 8) % bound;
  };
  for (let main = 1; main < 300; main++) {
    const keys = new Set(live.at(-1));
    live.push(keys);
    for (let sub = 0; sub < 3; sub++) {
      const key = `k${draw(20 + main)}`;
      if (draw(3) === 0 && keys.delete(key)) index.tombstone(index.slotOf(key), main, sub);
      else {
        keys.add(key);
        index.put(key, main, sub, notInRing);
      }
      for (const revision of [main, main - (main % 20)]) {
        expect(count(index, "", undefined, revision)).toBe(live[revision]!.size);
      }
    }
  }
});

describe("the worked example", () => {
  test("reads at every revision", () => {
    expect(history(worked())).toEqual(["1v1c1", "2v2c1", "-", "4v1c4", "-", "-"]);
  });

  test.each([
    [1, ["1v1c1", "2v2c1", "-", "4v1c4", "-", "-"], [1, 2, 3, 4, 5]],
    [2, ["-", "2v2c1", "-", "4v1c4", "-", "-"], [2, 3, 4, 5]],
    // A tombstone exactly at the compacted revision stays, and with it nothing before it.
    [3, ["-", "-", "-", "4v1c4", "-", "-"], [3, 4, 5]],
    [4, ["-", "-", "-", "4v1c4", "-", "-"], [4, 5]],
    [5, ["-", "-", "-", "-", "-", "-"], [5]],
    [6, ["-", "-", "-", "-", "-", "-"], []],
  ])("compacted at %i", (revision, expected, rows) => {
    const index = worked();
    compact(index, revision);
    expect(history(index)).toEqual(expected);
    expect(named(index)).toEqual(rows);
    expect(index.size).toBe(rows.length === 0 ? 0 : 1);
  });

  test("compactions one after the other end where a single one does", () => {
    const index = worked();
    for (const revision of [1, 2, 3, 4, 5]) compact(index, revision);
    expect(named(index)).toEqual([5]);
    compact(index, 6);
    expect(index.slotOf("foo")).toBe(-1);
  });

  test("restored from rows it reads the same", () => {
    const index = new KeyIndex();
    index.restore("foo", 2, 0, false, 1, 2);
    index.restore("foo", 3, 0, true, 0, 0);
    index.restore("foo", 4, 0, false, 4, 1);
    index.restore("foo", 5, 0, true, 0, 0);
    expect(history(index)).toEqual(["-", "2v2c1", "-", "4v1c4", "-", "-"]);
    expect(count(index, "", undefined, 5)).toBe(0);
    expect(count(index, "", undefined, 4)).toBe(1);
  });

  test("a key whose first row is a tombstone is restored as deleted", () => {
    const index = new KeyIndex();
    index.restore("foo", 3, 0, true, 0, 0);
    index.restore("foo", 4, 0, false, 4, 1);
    expect(history(index)).toEqual(["-", "-", "-", "4v1c4", "4v1c4", "4v1c4"]);
  });
});

test("of several revisions within one main the highest sub is read", () => {
  const index = new KeyIndex();
  const slot = index.put("foo", 2, 0, 0);
  index.tombstone(slot, 3, 0);
  index.put("foo", 3, 1, 0);
  expect(history(index)).toEqual(["-", "2v1c2", "3v1c3", "3v1c3", "3v1c3", "3v1c3"]);
  compact(index, 3);
  expect([index.contains(slot, 3, 0), index.contains(slot, 3, 1)]).toEqual([true, true]);
  expect(index.isKept(slot, 3, 1, 3)).toBe(true);
});

test("revisions of a key that do not ascend are a bug", () => {
  const index = new KeyIndex();
  const slot = index.put("foo", 3, 1, notInRing);
  expect(() => index.put("foo", 3, 1, notInRing)).toThrow("ascend");
  index.tombstone(slot, 4, 0);
  expect(() => index.tombstone(slot, 5, 0)).toThrow("follows a put");
});

describe("order", () => {
  const chunkKeysMax = 4;

  function filled(countOfKeys: number): KeyIndex {
    const index = new KeyIndex(chunkKeysMax);
    for (let at = 0; at < countOfKeys; at++) {
      const number = (at * 37) % countOfKeys;
      index.put(`k${String(number).padStart(3, "0")}`, at + 2, 0, notInRing);
    }
    return index;
  }

  function keysIn(index: KeyIndex, lo: string, hi: string | undefined): string[] {
    const keys: string[] = [];
    index.visit(lo, hi, (slot) => {
      keys.push(index.keyOf(slot));
      return true;
    });
    return keys;
  }

  test("keys are visited ascending whatever the order of insertion, within half-open bounds", () => {
    const index = filled(101);
    const all = Array.from({ length: 101 }, (_, at) => `k${String(at).padStart(3, "0")}`);
    expect(keysIn(index, "", undefined)).toEqual(all);
    for (const [lo, hi] of [
      ["k010", "k020"],
      ["k010", "k010"],
      ["k020", "k010"],
      ["a", "k000"],
      ["k0995", "k1"],
      ["k1", "z"],
    ] as const) {
      expect(keysIn(index, lo, hi), `${lo} ${hi}`).toEqual(all.filter((key) => key >= lo && key < hi));
    }
    expect(keysIn(index, "k099", undefined)).toEqual(["k099", "k100"]);
    expect(keysIn(new KeyIndex(), "", undefined)).toEqual([]);
  });

  test("counting, by chunks and key by key, agrees with visiting at every revision", () => {
    const index = filled(101);
    for (let at = 0; at < 101; at += 3) index.tombstone(index.slotOf(`k${String(at).padStart(3, "0")}`), 200 + at, 0);
    for (const revision of [1, 2, 50, 102, 200, 250, 400]) {
      for (const [lo, hi] of [
        ["", undefined],
        ["k003", "k077"],
        ["k050", undefined],
        ["k0", "k0505"],
      ] as const) {
        let expected = 0;
        index.visit(lo, hi, (slot) => {
          if (index.locate(slot, revision)) expected++;
          return true;
        });
        expect(count(index, lo, hi, revision), `${lo} ${hi} at ${revision}`).toBe(expected);
      }
    }
  });

  test("counting in slices gives the same", () => {
    const index = filled(101);
    const budget = new Budget(0);
    const task = index.countTask("k010", "k090", 60, budget);
    let step = task.next();
    let slices = 1;
    for (; step.done !== true; slices++) step = task.next();
    expect(step.value).toBe(count(index, "k010", "k090", 60));
    expect(slices).toBeGreaterThan(10);
  });

  test("a compaction in slices names the dead rows and takes steps only for them", () => {
    const index = filled(101);
    for (let at = 0; at < 101; at++)
      if (at % 4 !== 0) index.tombstone(index.slotOf(`k${String(at).padStart(3, "0")}`), 200 + at, 0);
    const dead: boolean[] = [];
    let steps = 1;
    while (index.dropHistory(400, 7, (_main, _sub, tombstone) => dead.push(tombstone))) steps++;
    index.validate();
    expect([steps, dead.length, dead.filter(Boolean).length]).toEqual([11, 150, 75]);
    expect(index.size).toBe(26);
    expect(keysIn(index, "", undefined)).toHaveLength(26);
    expect(count(index, "", undefined, 400)).toBe(26);
    // Slots of removed keys are used again.
    index.put("new", 500, 0, notInRing);
    expect(keysIn(index, "new", "new\0")).toEqual(["new"]);
  });
});

test.each([2, 5, 512])("keys of any length and likeness come and go, in chunks of %i", (chunkKeys) => {
  const stems = ["", "a", "\xff\0", "p".repeat(127), "p".repeat(300), `${"p".repeat(300)}q`, "z".repeat(20_000)];
  const index = new KeyIndex(chunkKeys);
  const live = new Set<string>();
  let state = chunkKeys;
  const random = (bound: number): number => {
    state = (Math.imul(state, 1103515245) + 12345) >>> 0;
    return (state >>> 8) % bound;
  };
  for (let main = 2; main < 1500; main++) {
    const key = `${stems[random(stems.length)]}${random(40).toString(3)}`;
    if (live.has(key) && random(1500) < main && live.delete(key)) index.tombstone(index.slotOf(key), main, 0);
    else if (live.add(key)) index.put(key, main, 0, notInRing);
    if (main % 250 !== 0) continue;
    index.dropHistory(main + 1, main, () => {});
    index.validate();
    const keys: string[] = [];
    index.visit("", undefined, (slot) => keys.push(index.keyOf(slot)) > 0);
    expect(keys).toEqual([...live].sort());
  }
});

test("every revision of a busy key is found, also beyond 32 bits and after compactions", () => {
  const index = new KeyIndex();
  const first = 2 ** 32 - 2000;
  const wrong: number[] = [];
  for (let at = 0; at < 5000; at++) {
    index.put("busy", first + at, 0, notInRing);
    if (at % 700 === 699) index.dropHistory(first + at - 600, 5000, () => {});
    if (at % 100 !== 0) continue;
    for (let old = Math.max(0, at - 600); old <= at; old++) {
      const isFound = index.locate(0, first + old);
      const { main, version, created } = index.located;
      if (!isFound || main !== first + old || version !== old + 1 || created !== first) wrong.push(old);
    }
  }
  expect(wrong).toEqual([]);
});

test("a position in the ring is exact or absent, however much was written since", () => {
  const index = new KeyIndex();
  const step = 2 ** 24;
  for (let at = 0; at < 600; at++) index.put(`k${at}`, at + 2, 0, at * step + 5);
  const positions = Array.from({ length: 600 }, (_, at) => index.locate(at, 1000) && index.located.position);
  expect(positions.filter((position, at) => position !== notInRing && position !== at * step + 5)).toEqual([]);
  expect(positions.slice(-30)).not.toContain(notInRing);
});

test("a key of 45 bytes takes at most 80 bytes", () => {
  const index = new KeyIndex();
  const count = 60_000;
  for (let at = 0; at < count; at++) {
    const number = (at * 7919) % count;
    const key = `/registry/pods/namespace-${String(number % 50).padStart(4, "0")}/pod-${String(number).padStart(11, "0")}`;
    index.put(key, at + 2, 0, notInRing);
  }
  expect(index.keyOf(0)).toHaveLength(45);
  expect(index.sizeBytes / count).toBeLessThan(80);
});

test("keys that are spread evenly do not split all chunks at once", () => {
  const index = new KeyIndex();
  const { keys } = KeyIndex.partsOf(index);
  let splitsMax = 0;
  for (let batch = 0; batch < 400; batch++) {
    const before = keys.chunkCount;
    for (let at = batch * 400; at < (batch + 1) * 400; at++) {
      index.put((Math.imul(at, 0x9e3779b1) >>> 0).toString(16).padStart(8, "0"), at + 1, 0, notInRing);
    }
    splitsMax = Math.max(splitsMax, keys.chunkCount - before);
  }
  expect(splitsMax).toBeLessThan(20);
});
