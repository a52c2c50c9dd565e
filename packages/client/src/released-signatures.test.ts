/** Signatures that a release has promised, and that the client itself no longer uses. */

import { expect, test, vi } from "vitest";
import { EtcdWatchStreamEnded } from "./compat/etcd3/errors.js";
import { KeepAlive } from "./keep-alive.js";

test("EtcdWatchStreamEnded has the message of etcd3", () => {
  expect(new EtcdWatchStreamEnded().message).toBe("The etcd watch stream was unexpectedly ended");
});

test("a KeepAlive without a deadline check holds until it is stopped", () => {
  const keepAlive = new KeepAlive(1n, vi.fn());
  expect(keepAlive.isAlive()).toBe(true);
  keepAlive.stop();
  expect(keepAlive.isAlive()).toBe(false);
});
