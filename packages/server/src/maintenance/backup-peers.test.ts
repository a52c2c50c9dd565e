import { expect, test, vi } from "vitest";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { BackupPeers } from "./backup-peers.js";

const idle = { isFailing: false, lagSeconds: 0, settings: { store: "a" }, outvotedCount: 0 };
const shipping = { ...idle, writer: { history: "0000000a", journalId: "7" } };

/** Member 1 of the voters 1 and 2. */
function peersOf({ leader, viewOf, signOf, voterIds = [1n, 2n] }) {
  const clock = new FakeClock();
  const member = { clock, memberId: 1n, leader, membership: { voters: () => voterIds.map((id) => ({ id })) } };
  const ports = { member, missed: vi.fn(), takeFull: vi.fn() };
  const second = () => clock.now() / 1000;
  const peers = new BackupPeers({
    ...ports,
    viewOf: async (id) => viewOf(id, second()),
    signOf: async () => signOf(second()),
  });
  peers.start();
  const run = async (seconds) => {
    for (let i = 0; i < seconds; i++) await clock.advance(1000);
  };
  return { ...ports, peers, run };
}

const none = () => undefined;

test.each([
  ["another disk", {}, true],
  ["a copy of the store", { signOf: () => ({ token: "1" }) }, true],
  ["a shared store", { signOf: (second) => ({ token: `${second}` }) }, false],
  [
    "a mount that caches for a minute",
    { signOf: (second) => second > 70 && { token: `${Math.floor(second / 70)}` } },
    false,
  ],
  ["a store that fails", { signOf: () => Promise.reject(new Error("EIO")) }, false],
  ["a leader whose backup fails", { leading: () => ({ ...shipping, isFailing: true }) }, false],
  ["a leader that is behind", { leading: (second) => ({ ...shipping, lagSeconds: second }) }, false],
  ["a leader that has just recovered", { leading: (second) => ({ ...shipping, isFailing: second < 250 }) }, false],
  ["a leader of an earlier release", { leading: () => idle }, false],
  ["a leader with another --backup-url", { leading: () => ({ ...shipping, settings: { store: "b" } }) }, false],
  ["a learner", { voterIds: [2n] }, false],
])("whether a follower reports its store with %s", async (_, { leading = () => shipping, ...more }, expected) => {
  const viewOf = (id, second) => (id === 2n ? leading(second) : idle);
  const { missed, run } = peersOf({ leader: 2n, viewOf, signOf: none, ...more });
  await run(300);
  expect(missed.mock.calls.some(([miss]) => miss?.history === "0000000a")).toBe(expected);
});

test("the report ends when the directory is mounted", async () => {
  const signOf = (second) => (second > 200 ? { token: `${second}` } : undefined);
  const { missed, run, peers } = peersOf({ leader: 2n, viewOf: (id) => (id === 2n ? shipping : idle), signOf });
  await run(200);
  expect(missed.mock.lastCall).toMatchObject([{ ms: 190_000 }]);
  await run(10);
  expect([missed.mock.lastCall, peers.leaderJournalId]).toEqual([[undefined], 7n]);
});

test("the leader takes one full backup each time that a voter is outvoted, also across a restart of that voter", async () => {
  const counts = [0, 0, 1, 1, undefined, 1, 0, 1, 2, 2];
  const viewOf = (id, second) => (id === 1n ? shipping : { ...idle, outvotedCount: counts[second / 10] });
  const { takeFull, run } = peersOf({ leader: 1n, viewOf, signOf: none });
  await run(90);
  expect(takeFull).toHaveBeenCalledTimes(3);
});
