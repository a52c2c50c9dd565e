import { expect, test } from "vitest";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { Callers } from "./callers.js";

test("a URL counts as leading to this process only while requests arrive at it", async () => {
  const clock = new FakeClock();
  const callers = new Callers(clock, 1000, "");
  callers.noteRequest({ recipientUrl: "http://a:2380" });
  await clock.advance(1000);
  expect(["http://a:2380", "http://b:2380"].map((url) => callers.wasRecentlyReachedAt(url))).toEqual([true, false]);
  await clock.advance(1);
  expect(callers.wasRecentlyReachedAt("http://a:2380")).toBe(false);
});
