/** Signatures that a release has promised, and that the client itself no longer uses. */

import { expect, test, vi } from "vitest";
import { Caller } from "./caller.js";
import { EtcdWatchStreamEnded } from "./compat/etcd3/errors.js";
import { KeepAlive } from "./keep-alive.js";
import { ScriptedServer } from "./testing/scripted-server.js";

test("EtcdWatchStreamEnded has the message of etcd3", () => {
  expect(new EtcdWatchStreamEnded().message).toBe("The etcd watch stream was unexpectedly ended");
});

test("a KeepAlive without a deadline check holds until it is stopped", () => {
  const keepAlive = new KeepAlive(1n, vi.fn());
  expect(keepAlive.isAlive()).toBe(true);
  keepAlive.stop();
  expect(keepAlive.isAlive()).toBe(false);
});

test("Caller.authenticate gives up at its timeout", async () => {
  const { transport, clock } = new ScriptedServer();
  const caller = new Caller({ transport, clock, authenticate: () => new Promise(() => {}) });
  const failed = vi.fn();
  caller.authenticate(300).catch(failed);
  await clock.advance(299);
  expect(failed).not.toHaveBeenCalled();
  await clock.advance(1);
  expect(failed.mock.calls).toMatchObject([[{ code: 4 }]]);
});
