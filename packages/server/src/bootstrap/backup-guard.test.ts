import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { BackupGuard, needsBackupGuard } from "./backup-guard.js";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function guardOf(listHistories, abandoned = []) {
  const setTimer = (ms, fire) => {
    const timer = setTimeout(fire, ms);
    return { cancel: () => clearTimeout(timer) };
  };
  const [log, onHeld] = [vi.fn(), vi.fn()];
  const env = { clock: { now: () => Date.now(), setTimer }, logger: { log } };
  return { guard: new BackupGuard(env, abandoned, { listHistories, onHeld }), log, onHeld };
}

test.each([
  [[], [], true],
  [["a"], [], false],
  [["a"], ["a"], true],
  [["a"], ["b"], false],
  [["a", "b"], ["a"], false],
  [["a", "b"], ["b", "a"], true],
])("a store with %j and --abandon-history=%j allows an empty cluster: %s", async (ids, abandoned, allows) => {
  expect(await guardOf(async () => ids, abandoned).guard.allowsFounding()).toBe(allows);
});

test("a listing that hangs is not repeated, holds the founder up, and is aborted at the end", async () => {
  const list = vi.fn(() => new Promise(() => {}));
  const { guard } = guardOf(list, ["a"]);
  for (let i = 0; i < 2; i++) {
    const allows = guard.allowsFounding();
    await vi.advanceTimersByTimeAsync(3000);
    expect(await allows).toBe(false);
  }
  expect(guard.reportWait()).toContain("does not respond");
  guard.close();
  expect(list.mock.calls.map(([signal]) => signal.aborted)).toEqual([true]);
});

test("the store's error goes only to the log, and the store is asked again", async () => {
  const list = vi.fn().mockRejectedValueOnce(new Error("s3://private")).mockResolvedValue([]);
  const { guard, log, onHeld } = guardOf(list);
  for (let i = 0; i < 2; i++) {
    expect(await guard.allowsFounding()).toBe(false);
    guard.reportWait();
  }
  expect(log.mock.calls.map(([, , { error }]) => error)).toEqual(["Error: s3://private"]);
  expect(String(onHeld.mock.calls)).not.toContain("private");
  await vi.advanceTimersByTimeAsync(3000);
  expect(await guard.allowsFounding()).toBe(true);
});

test.each([
  [{ backupUrl: "/b" }, true],
  [{ backupDir: "/b" }, true],
  [{}, false],
  [{ backupUrl: "/b", restoreFrom: "/b" }, false],
  [{ backupUrl: "/b", memory: true }, false],
  [{ backupUrl: "/b", replica: true }, false],
])("a founder with %j looks into its store: %s", (config, looks) => {
  expect(needsBackupGuard(config)).toBe(looks);
});
