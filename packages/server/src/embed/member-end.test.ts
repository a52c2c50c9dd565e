import { expect, test, vi } from "vitest";
import { LogLostError } from "../consensus/log-lost-error.js";
import { DiskError } from "../env.js";
import { FakeClock, settle } from "../peers/testing/fake-clock.js";
import { FakeLogger } from "../peers/testing/fake-network.js";
import { DatabaseDamagedError } from "../storage/checksums/damage.js";
import { WalError } from "../storage/wal/errors.js";
import { MemberEnd } from "./member-end.js";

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
  end.failed(new DatabaseDamagedError("data.mdb", "a row does not match its checksum"));
  await clock.advance(1000);
  expect(exit).not.toHaveBeenCalled();
  if (fate === "hangs") await clock.advance(1000);
  else written();
  await settle();
  expect(exit.mock.calls).toEqual([[1]]);
});

test.each([
  [new DiskError("write", "0.wal", "ENOSPC"), { advice: expect.stringContaining("make room") }],
  [new DiskError("write", "0.wal", "EIO"), { advice: expect.stringContaining("check the disk") }],
  [new WalError("truncated", "it was truncated", "0.wal"), { advice: expect.stringContaining("incidents/start.md") }],
  [new LogLostError("entries are lost. To recover: add it again"), {}],
  [new TypeError("a bug"), { stack: expect.stringContaining("member-end.test.ts") }],
])("only a bug is logged with its stack: %s", (error, fields) => {
  const logger = new FakeLogger();
  new MemberEnd({ logger }, { onFailure: () => {} }).failed(error);
  expect(logger.lines[0].fields).toEqual({ error: error.message, ...fields });
});
