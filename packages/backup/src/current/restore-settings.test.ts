import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { Repository } from "../repository.js";
import { SettingsCheck } from "./restore-settings.js";

test("--restore-from may name a replica, but not a copy that stays behind", async () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  const [own, otherLocation] = [0, 1].map(() => mkdtempSync(join(tmpdir(), "etcd-restore-settings-")));
  onTestFinished(() => {
    vi.useRealTimers();
    for (const directory of [own, otherLocation]) rmSync(directory, { recursive: true });
  });
  const check = new SettingsCheck(await Repository.open(own), "aaaaaaaa", { otherLocation });
  const add = (directory, index) =>
    writeFileSync(join(directory, `20260101T00000${index}.000Z-aaaaaaaa-aaaaaaaa-${index}-full-${index}.db`), "");
  const faultAt = (ownIndex, otherIndex) => {
    add(own, ownIndex);
    add(otherLocation, otherIndex);
    vi.advanceTimersByTime(40_000);
    return check.fault();
  };
  for (const index of [2, 3, 4]) expect(await faultAt(index, index - 1)).toBeUndefined();
  expect([await faultAt(5, 3), await faultAt(5, 3)]).toEqual([undefined, "restore-store"]);
  for (let i = 0; i < 3; i++) expect(await faultAt(5, 5)).toBeUndefined();
});
