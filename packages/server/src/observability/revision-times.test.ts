import { expect, test } from "vitest";
import { revisionTimes } from "./revision-times.js";

test("a revision has the time of the first timestamp that includes it", () => {
  const timestamps = [10, 12, 12, 20].map((revision, index) => ({ timeMs: 1000 * index, position: { revision } }));
  const times = revisionTimes({ timestamps, end: { revision: 21 } }, [3, 10, 11, 12, 13, 21, 22], 9000);
  expect(times.map(({ revision, timeMs, isUpperBound }) => [revision, timeMs, isUpperBound])).toEqual([
    [3, 0, true],
    [10, 0, true],
    [11, 1000, false],
    [12, 1000, false],
    [13, 3000, false],
    [21, 9000, false],
  ]);
});
