import { expect, test } from "vitest";
import { FakeClock } from "../testing/fake-clock.js";
import { RevisionWaits } from "./revision-waits.js";

test("progress is requested after pauses that double up to a second, until the revision is reached", async () => {
  const clock = new FakeClock();
  const requestedAtMs: number[] = [];
  const waits = new RevisionWaits(clock, () => void requestedAtMs.push(clock.now()));
  const waiting = waits.until(5, new AbortController().signal);
  waits.reached(4);
  await clock.advance(3500);
  waits.reached(5);
  await waiting;
  await clock.advance(5000);
  expect(requestedAtMs).toEqual([0, 10, 30, 70, 150, 310, 630, 1270, 2270, 3270]);
});
