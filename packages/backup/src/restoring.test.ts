import { expect, test } from "vitest";
import { inferredHistory } from "./current/inferred.js";
import { laterThan } from "./restoring.js";

/** A history that was written from second `from` to second `to`, and ends with revision `last`. */
function history(id, { from, to, last = 1, predecessor = undefined, clusterId = BigInt(id.charCodeAt(0)) }) {
  const files = [from, to].map((second) => ({ takenAt: new Date(second * 1000), last }));
  return { id, clusterId, predecessor, files, newest: files[1] };
}

const chosenOf = (...histories) => inferredHistory(histories)?.id;
const first = history("a", { from: 0, to: 100, last: 50 });

test("a history that overlaps with its predecessor takes its place only if it has all its revisions", () => {
  const next = { from: 98, to: 99, predecessor: "a", clusterId: first.clusterId };
  expect(chosenOf(first, history("b", { ...next, last: 50 }))).toBe("b");
  expect(chosenOf(first, history("b", { ...next, last: 49 }))).toBeUndefined();
});

test("a cluster that has gone back to an earlier history takes the place of all that had followed it", () => {
  const second = history("b", { from: 200, to: 300, predecessor: "a" });
  const third = history("c", { from: 400, to: 500, predecessor: "b" });
  for (const predecessor of "abc") {
    expect(chosenOf(first, second, third, history("d", { from: 600, to: 700, predecessor }))).toBe("d");
  }
  // The third cluster has gone on, so the fourth is a copy.
  const copy = history("d", { from: 450, to: 700, predecessor: "a" });
  expect(chosenOf(first, second, third, copy)).toBeUndefined();
});

test("the latest state of a history comes with a warning when its cluster has gone on in another one", () => {
  const manual = history("b", { from: 60, to: 60, last: 30, predecessor: "a", clusterId: first.clusterId });
  const histories = [first, manual, history("c", { from: 0, to: 200, last: 90 })];
  expect(laterThan(manual, histories)).toEqual([
    "history a has the same cluster id and a later backup: revision 50 at 1970-01-01T00:01:40.000Z",
  ]);
  expect(laterThan(first, histories)).toEqual([]);
});

test("a restore does not take the place of an unrelated history", () => {
  const [other, restored] = [
    history("b", { from: 200, to: 300, predecessor: "b" }),
    history("c", { from: 400, to: 500, predecessor: "a" }),
  ];
  expect(chosenOf(first, other, restored)).toBeUndefined();
});

test("the latest state comes with a warning when a restored cluster with another id has later backups", () => {
  const restored = history("b", { from: 200, to: 300, predecessor: "a" });
  expect(laterThan(first, [first, restored])).toEqual([expect.stringContaining("history b comes from this one")]);
});
