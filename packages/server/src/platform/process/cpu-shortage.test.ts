import fs from "node:fs";
import { afterEach, expect, test, vi } from "vitest";
import { CpuShortage } from "./cpu-shortage.js";

afterEach(() => void vi.restoreAllMocks());

test("a thread is short of CPU time when it waits for a core, and not when it only runs", () => {
  let [nowMs, ranMs, waitedMs] = [0, 9000, 9000];
  vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  const read = vi.spyOn(fs, "readFileSync").mockImplementation(() => `${ranMs * 1e6} ${waitedMs * 1e6} 7\n`);
  const cpu = new CpuShortage();
  const isShortAfter = ({ ran = 0, waited = 0 }) => {
    [nowMs, ranMs, waitedMs] = [nowMs + ran + waited, ranMs + ran, waitedMs + waited];
    return cpu.isShort();
  };
  expect(isShortAfter({ waited: 100 })).toBe(false);
  expect(isShortAfter({ ran: 900 })).toBe(false);
  expect(isShortAfter({ ran: 700, waited: 300 })).toBe(true);
  expect(cpu.runningShare()).toBe(0.7);
  expect(isShortAfter({ ran: 10 })).toBe(true);
  read.mockImplementation(() => {
    throw new Error("ENOENT");
  });
  expect(isShortAfter({ waited: 1000 })).toBe(false);
  expect(cpu.runningShare()).toBe(1);
});
