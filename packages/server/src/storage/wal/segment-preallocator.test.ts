import { expect, test } from "vitest";
import { SegmentPreallocator } from "./segment-preallocator.js";
import { testEnv, withDirectory } from "./testing/directory.js";

test("a segment that cannot be created fails the write that needs it, but not the closing", () =>
  withDirectory(async (root) => {
    const preallocator = new SegmentPreallocator(testEnv().disk, `${root}/missing`, 4096);
    await expect(preallocator.take()).rejects.toMatchObject({ code: "ENOENT" });
    await expect(preallocator.close()).resolves.toBeUndefined();
  }));
