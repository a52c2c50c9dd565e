import { expect, test, vi } from "vitest";
import { LogLostError } from "../consensus/log-lost-error.js";
import { DiskError } from "../env.js";
import { FakeClock, settle } from "../peers/testing/fake-clock.js";
import { FakeLogger } from "../peers/testing/fake-network.js";
import { RepairOverdueError } from "../repair/repairer.js";
import { DatabaseDamagedError } from "../storage/checksums/damage.js";
import { WalError } from "../storage/wal/errors.js";
import { MemberEnd } from "./member-end.js";

const damage = new DatabaseDamagedError("data.mdb", "a row does not match its checksum");

test("without onFailure, the first failure is logged and ends the process without a clean stop", () => {
  const [logger, exit] = [new FakeLogger(), vi.fn()];
  const end = new MemberEnd({ logger, process: { exit } }, { onFailure: undefined, close: expect.unreachable });
  for (const text of ["first", "second"]) end.failed(new Error(text));
  expect(logger.at("fatal")).toEqual(["member stopped: it cannot go on safely: first"]);
  expect(exit.mock.calls).toEqual([[1]]);
});

test.each(["is written", "hangs"])("the only voter exits after damage when the record of it %s", async (fate) => {
  const [clock, exit] = [new FakeClock(), vi.fn()];
  const end = new MemberEnd({ clock, logger: new FakeLogger(), process: { exit } }, { onFailure: undefined });
  let written = () => {};
  end.quarantine = { isOnlyVoter: true, data: { settled: () => new Promise((resolve) => (written = resolve)) } };
  end.failed(damage);
  await clock.advance(1000);
  expect(exit).not.toHaveBeenCalled();
  if (fate === "hangs") await clock.advance(1000);
  else written();
  await settle();
  expect(exit.mock.calls).toEqual([[1]]);
});

test.each([
  [new DiskError("write", "0.wal", "ENOSPC"), { advice: expect.stringContaining("make room") }],
  [new DiskError("write", "0.wal", "EDQUOT"), { advice: expect.stringContaining("make room") }],
  [damage, {}],
  [new RepairOverdueError("no copy has arrived"), { advice: expect.stringContaining("damaged-data.md") }],
  [new DiskError("write", "0.wal", "EIO"), { advice: expect.stringContaining("check the disk") }],
  [new WalError("truncated", "it was truncated", "0.wal"), { advice: expect.stringContaining("incidents/start.md") }],
  [new LogLostError("entries are lost. To recover: add it again"), {}],
  [new TypeError("a bug"), { stack: expect.stringContaining("member-end.test.ts") }],
])("only a bug is logged with its stack: %s", (error, fields) => {
  const logger = new FakeLogger();
  new MemberEnd({ logger }, { onFailure: () => {} }).failed(error);
  expect(logger.lines[0].fields).toEqual({ error: error.message, ...fields });
});

function runningMember(options = {}) {
  const [logger, exit, close] = [new FakeLogger(), vi.fn(), vi.fn(async () => {})];
  return { logger, exit, close, end: new MemberEnd({ logger, process: { exit } }, { close, ...options }) };
}

test.each([
  ["damage in one of several voters", damage, { isOnlyVoter: false }],
  ["damage before the data are open", damage, undefined],
  ["another failure of the only voter", new Error("a bug"), { isOnlyVoter: true }],
])("%s ends the process at once", (_, error, quarantine) => {
  const { end, exit } = runningMember();
  end.quarantine = quarantine;
  end.failed(error);
  expect(exit.mock.calls).toEqual([[1]]);
});

test.each([
  [undefined, 0],
  [{ rejoins: true }, 1],
])("a removed member (%o) stops cleanly, and then exits with status %i", async (removal, status) => {
  const { end, exit, close } = runningMember();
  end.removed(removal);
  end.failed(new Error("its ports are closed"));
  expect(close).toHaveBeenCalledOnce();
  expect(exit).not.toHaveBeenCalled();
  await settle();
  expect(exit.mock.calls).toEqual([[status]]);
});

test("with onFailure, a removal is left to the caller, and ends a start that is under way", () => {
  const onFailure = vi.fn();
  const { end, close } = runningMember({ onFailure });
  end.throwIfEnded();
  end.removed({ rejoins: false, reason: "it was replaced" });
  expect(onFailure.mock.calls).toEqual([[new Error("it was replaced")]]);
  expect(close).not.toHaveBeenCalled();
  expect(() => end.throwIfEnded()).toThrow("it was replaced");
});

test("a member that was asked to stop ignores failures and its removal", () => {
  const { end, exit, close } = runningMember();
  end.expect();
  end.failed(damage);
  end.removed();
  expect([end.hasEnded, exit.mock.calls, close.mock.calls]).toEqual([true, [], []]);
});

test.each([
  ["/wal", false, true],
  ["/wal", true, false],
  [undefined, false, false],
])("whether the operator is told to empty --wal-dir %s (rejoins: %s)", (walDir, rejoins, isTold) => {
  const { end, logger } = runningMember({ walDir });
  end.removed({ rejoins });
  expect(logger.at("warn").join().includes("--wal-dir")).toBe(isTold);
});
