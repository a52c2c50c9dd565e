import { expect, test } from "vitest";
import { createNodeEnv } from "../../platform/env.js";
import { memoryEnv } from "../memory/memory-env.js";
import { RepairFiles } from "./repair-files.js";

const mebibyte = 1 << 20;

test.each([
  { freeAtFirst: 1000, left: 80 },
  { freeAtFirst: 60, left: 30 },
  { freeAtFirst: 20, left: 16 },
])("a transfer onto a disk with $freeAtFirst MiB free leaves $left MiB for the log", async ({ freeAtFirst, left }) => {
  const env = memoryEnv(createNodeEnv());
  let free = freeAtFirst;
  env.disk.freeBytes = () => free * mebibyte;
  await env.disk.makeDirectory("/member/damaged");
  async function* copy() {
    for (; free > 0; free--) yield new Uint8Array(1);
  }
  await expect(new RepairFiles(env, "/member").receive(copy(), 1, undefined)).rejects.toThrow("has no room for a copy");
  expect(free).toBe(left - 1);
  expect(await env.disk.exists("/member/damaged")).toBe(false);
});
