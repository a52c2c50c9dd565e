import { expect, test } from "vitest";
import { postLocally } from "./local-post.js";
import { FakeClock } from "./testing/fake-clock.js";

const request = {
  url: "",
  path: "/version",
  method: "GET",
  headers: {},
  timeoutMs: 500,
  responseBytesMax: 10,
} as const;

test("a local request fails at its time limit if the handler does not respond", async () => {
  const clock = new FakeClock();
  const failures: string[] = [];
  postLocally(clock, request, () => {}).catch(({ message }) => failures.push(message));
  await clock.advance(499);
  expect(failures).toEqual([]);
  await clock.advance(1);
  expect(failures).toEqual(["no response in 500 ms"]);
});
