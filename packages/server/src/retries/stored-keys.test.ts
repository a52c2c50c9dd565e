import { MemoryBackend } from "@etcd-ts/store";
import { expect, test } from "vitest";
import { eachStoredKey, storedBytesMax, storeKey } from "./stored-keys.js";

const idOf = (name, timeMs) => ({ name, timeMs });

function agesIn(backend, nowMs) {
  const ages = {};
  eachStoredKey(backend, nowMs, ({ name }, ageMs) => {
    ages[name.slice(0, 3)] = ageMs;
  });
  return ages;
}

test("a key is found for ten minutes, and its row is deleted by a later write", () => {
  const backend = new MemoryBackend();
  for (const id of [idOf("a", 1000), idOf("sdk", 0), undefined, idOf("b", 2000)]) storeKey(backend, id);
  expect(agesIn(backend, 600_999)).toEqual({ a: 599_999, b: 598_999 });
  expect(agesIn(backend, 601_000)).toEqual({ b: 599_000 });
  storeKey(backend, idOf("c", 601_000));
  expect(agesIn(backend, 0)).toEqual({ b: 0, c: 0 });
});

test("a write from a member with a wrong clock deletes two keys at most", () => {
  const backend = new MemoryBackend();
  for (const name of "abc") storeKey(backend, idOf(name, 1000));
  storeKey(backend, idOf("d", 1e12));
  expect(Object.keys(agesIn(backend, 1000))).toEqual(["c", "d"]);
});

test("the oldest keys make room", () => {
  const backend = new MemoryBackend();
  for (const letter of "abcde") storeKey(backend, idOf(letter.repeat(storedBytesMax / 4), 1000));
  expect(Object.keys(agesIn(backend, 1000))).toEqual(["ccc", "ddd", "eee"]);
});
