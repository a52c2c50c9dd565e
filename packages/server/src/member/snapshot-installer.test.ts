import { describe, expect, test, vi } from "vitest";
import { settle } from "../peers/testing/fake-clock.js";
import { SnapshotInstaller } from "./snapshot-installer.js";

/** A member that has applied entry 5. `steps` lists what is done to its data, and `during` has a callback for any step. */
function member(change = {}) {
  const [steps, during, deferred] = [[], {}, []];
  const step = (name, result) => () => {
    steps.push(name);
    during[name]?.();
    return result;
  };
  const old = { backend: { close: step("close old") } };
  const applier = {
    ...{ index: 5, isIdle: true, isPaused: false, halt: step("halt"), dropWaiting: step("drop"), jumpTo: step("jump") },
    pause: () => (applier.isPaused = true),
    resume: () => (applier.isPaused = false),
  };
  const ports = {
    clock: { now: () => 1000, defer: (work) => deferred.push(work) },
    logger: { log() {} },
    received: { isWaiting: false, receive: vi.fn(), take: step("switch", { removePrevious: step("remove old") }) },
    files: { prepareToKeep: step("prepare", step("keep old")), switchToCopy: step("switch") },
    data: { loadReplacement() {}, releaseReplaced() {} },
    defragmentation: { abort() {} },
    machine: { applied: { index: 5 }, abandon: step("abandon"), restoreTask: step("load", []) },
    mvcc: { startRestore: () => ({}) },
    applier,
    counts: { snapDbSaveSeconds: { observe: vi.fn() }, snapDbFsyncSeconds: { observe: vi.fn() } },
    makeLive: () => ({ backend: { close: step("close new") } }),
    installed: step("serve", old),
    repaired: step("serve", old),
    isDamaged: () => false,
    logHolds: () => true,
    failed: vi.fn(),
    ...change,
  };
  const installer = new SnapshotInstaller(ports);
  const runDeferred = () => {
    for (const work of deferred.splice(0)) work();
    return settle();
  };
  const install = (index = 10) => {
    installer.install({ metadata: { index, term: 2 } }, step("done"));
    return settle();
  };
  return { installer, ports, applier, steps, during, install, runDeferred };
}

describe("a snapshot of the leader", () => {
  const isDamaged = () => true;

  test.each([
    ["a healthy database, which is removed last", {}, "switch, load, jump, serve, close old, remove old, done"],
    [
      "a damaged database, which is kept",
      { isDamaged },
      "prepare, switch, abandon, load, jump, serve, close old, keep old, done",
    ],
    [
      "a damaged database in memory",
      { isDamaged, files: undefined },
      "switch, abandon, load, jump, serve, close old, remove old, done",
    ],
  ])("replaces %s", async (_, change, expected) => {
    const { steps, install } = member(change);
    await install();
    expect(steps.join(", ")).toBe(expected);
  });

  test("is reported to the listeners once it is served", async () => {
    const { installer, steps, install } = member();
    const seen = [];
    const unsubscribe = installer.onInstalled(() => seen.push(steps.at(-1)));
    await install();
    unsubscribe();
    await install(20);
    expect(seen).toEqual(["serve"]);
  });

  test("waits for the entries that are being applied", async () => {
    const { applier, steps, install, runDeferred } = member();
    applier.isIdle = false;
    await install();
    expect(steps).toEqual([]);
    applier.isIdle = true;
    await runDeferred();
    expect(steps).toContain("serve");
  });

  test("drops the entries that wait for a repair", async () => {
    const { applier, steps, during, install } = member();
    Object.assign(applier, { isIdle: false, isPaused: true });
    during.drop = () => (applier.isIdle = true);
    await install();
    expect(steps.slice(0, 3)).toEqual(["halt", "drop", "switch"]);
  });

  test("touches nothing if the member stops while it waits", async () => {
    const { installer, applier, steps, install, runDeferred } = member();
    applier.isIdle = false;
    await install();
    installer.stop();
    await runDeferred();
    expect(steps).toEqual(["done"]);
  });

  test("leaves the old database if the member stops during the switch", async () => {
    const { installer, steps, during, install } = member();
    during.switch = () => installer.stop();
    await install();
    expect(steps).toEqual(["switch", "close new", "done"]);
  });

  test("stops the member if it is not ahead of the database", async () => {
    const { ports, steps, install } = member();
    await install(5);
    expect([steps, ports.failed.mock.calls]).toEqual([[], [[expect.any(Error)]]]);
  });

  test("is received into an empty key index, and timed in seconds", async () => {
    const { installer, ports } = member();
    const observer = {};
    const receiving = installer.receive([], { index: 10, observer });
    ports.clock.now = () => 3000;
    ports.received.onKept(500);
    await receiving;
    expect(ports.received.receive).toHaveBeenCalledWith([], { index: 10, observer, rows: { observer } });
    expect(ports.counts.snapDbSaveSeconds.observe).toHaveBeenCalledWith(2);
    expect(ports.counts.snapDbFsyncSeconds.observe).toHaveBeenCalledWith(0.5);
  });
});

test.each([
  ["another snapshot", ({ install }) => install()],
  ["a copy of the database", ({ installer }) => installer.installCopy(10, {})],
])("no snapshot is received from the switch to %s until the end of its installation", async (what, install) => {
  const subject = member();
  const { installer, ports, during } = subject;
  const offers = [];
  for (const name of ["load", "remove old", "keep old"]) {
    during[name] = () => offers.push(installer.receive([], {}).catch(({ message }) => message));
  }
  await install(subject);
  expect(await Promise.all(offers)).toEqual(Array(2).fill(expect.stringContaining(`${what} is being installed`)));
  await installer.receive([], {});
  expect(ports.received.receive).toHaveBeenCalledOnce();
});

describe("a copy that repairs the database", () => {
  test("must hold all that was applied before the pause", () => {
    const { installer, applier } = member();
    applier.index = 7;
    expect([installer.pauseForCopy().indexMin, installer.isPaused]).toEqual([7, true]);
    installer.resume();
    expect(installer.isPaused).toBe(false);
  });

  test.each([
    [4, {}, "this member has applied more than the copy holds"],
    [9, { logHolds: () => false }, "the log has not reached index 9 of term 2"],
    [9, { received: { isWaiting: true } }, "a snapshot of the leader is being received"],
  ])("is refused if it is old, ahead of the log, or overtaken by a snapshot (%#)", (index, change, obstacle) => {
    expect(member(change).installer.obstacleTo({ index, term: 2 })).toBe(obstacle);
  });

  test("waits for a snapshot that is arriving, until that fails", async () => {
    const { installer, ports } = member();
    ports.received.receive.mockRejectedValue(new Error("connection reset"));
    const receiving = installer.receive([], {});
    expect(installer.obstacleTo({ index: 5 })).toBe("a snapshot of the leader is being received");
    await expect(receiving).rejects.toThrow("connection reset");
    expect(installer.obstacleTo({ index: 5 })).toBeUndefined();
  });

  test("replaces the damaged database, which is kept", async () => {
    const { installer, steps } = member({ isDamaged: () => true });
    await installer.installCopy(10, {});
    expect(steps).toEqual(["halt", "prepare", "switch", "abandon", "load", "serve", "close old", "keep old"]);
  });

  test("is not served if the member stops during the switch", async () => {
    const { installer, steps, during } = member();
    during.switch = () => installer.stop();
    await installer.installCopy(10, {});
    expect(steps).toEqual(["halt", "prepare", "switch", "close new"]);
  });
});
