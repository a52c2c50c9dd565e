import { expect, test, vi } from "vitest";
import { SnapshotInstaller } from "./snapshot-installer.js";

test("no snapshot is received between the switch of the databases and the end of the installation", async () => {
  const receive = vi.fn();
  const live = { backend: { close() {} } };
  const offerAnother = () => expect(installer.receive([], {})).rejects.toThrow("another snapshot is being installed");
  const failed = vi.fn();
  const installer = new SnapshotInstaller({
    clock: { now: () => 0, defer: setImmediate },
    logger: { log() {} },
    received: { isWaiting: false, receive, take: () => ({ removePrevious: offerAnother }) },
    data: { loadReplacement: offerAnother, releaseReplaced() {} },
    defragmentation: { abort() {} },
    machine: { restoreTask: () => [] },
    mvcc: { startRestore: () => ({}) },
    applier: { isIdle: true, index: 1, jumpTo() {} },
    counts: { snapDbSaveSeconds: { observe() {} } },
    makeLive: () => live,
    installed: () => live,
    isDamaged: () => false,
    failed,
  });
  await new Promise((resolve, reject) => {
    failed.mockImplementation(reject);
    installer.install({ metadata: { index: 10, term: 2 } }, resolve);
  });
  await installer.receive([], {});
  expect(receive).toHaveBeenCalledOnce();
  expect.assertions(3);
});
