import { expect, test } from "vitest";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { memberProbe } from "./probe.js";

/** Its reads never end, as while apply is paused. */
const paused = () => ({
  learner: {},
  quarantine: {},
  clock: new FakeClock(),
  requestTimeoutMs: 7000,
  linearizableRead() {},
});

test("a member that can read is not ready before its client ports serve", async () => {
  let isServing = false;
  const probe = memberProbe({ ...paused(), linearizableRead: (done) => done(undefined) }, () => isServing);
  expect(await probe.linearizableRead()).toBe("the member does not serve clients yet");
  expect(await probe.serializableRead()).toBeUndefined();
  isServing = true;
  expect(await probe.linearizableRead()).toBeUndefined();
});

test("a quarantined member fails the check without waiting for its repair", async () => {
  const probe = memberProbe({ ...paused(), quarantine: { holdsUpApply: true } });
  expect(await probe.linearizableRead()).toBe("etcdserver: corrupt cluster");
});

// Only the check for corruption fails then, which an operator can exclude.
test("a quarantined member that applies entries passes the check", async () => {
  const quarantine = { refusesReads: true, holdsUpApply: false };
  const probe = memberProbe({ ...paused(), quarantine, linearizableRead: (done) => done(undefined) });
  expect(await probe.linearizableRead()).toBeUndefined();
});

test("a read that waits for apply fails the check at the request timeout", async () => {
  const member = paused();
  const result = memberProbe(member).linearizableRead();
  await member.clock.advance(7000);
  expect(await result).toBe("etcdserver: request timed out");
});
