import { expect, test } from "vitest";
import { ReadProgress } from "./read-progress.js";

test.each([
  ["nothing", 0, 1e9, 3],
  ["a trickle", 100_000, 1e9, 20],
  ["steadily", 2_000_000, 1e9, -1],
  ["nothing because nothing is held for it", 0, 0, -1],
])("the sample at which a client has stalled that reads %s", (_name, bytesPerSample, heldBytes, sample) => {
  const progress = new ReadProgress();
  const verdicts = Array.from({ length: 50 }, (_, i) =>
    progress.hasStalled({ takenBytes: i * bytesPerSample, heldBytes }),
  );
  expect(verdicts.indexOf(true)).toBe(sample);
});
