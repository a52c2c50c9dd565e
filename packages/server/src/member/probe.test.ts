import { expect, test } from "vitest";
import { memberProbe } from "./probe.js";

test("a member that can read is not ready before its client ports serve", async () => {
  let isServing = false;
  const probe = memberProbe({ learner: {}, linearizableRead: (done) => done(undefined) }, () => isServing);
  expect(await probe.linearizableRead()).toBe("the member does not serve clients yet");
  expect(await probe.serializableRead()).toBeUndefined();
  isServing = true;
  expect(await probe.linearizableRead()).toBeUndefined();
});
