import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { MemberMetrics } from "../metrics/member-metrics.js";
import { createNodeEnv } from "../platform/env.js";
import { liveDatabase } from "./open-database.js";

test("the backend of a member counts the blocks that it reads, and not those in its cache", async () => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-block-reads-"));
  const env = createNodeEnv();
  const ports = { metrics: new MemberMetrics({ extensive: false }), failed: expect.unreachable };
  const { backend } = liveDatabase(env, {} as never, await env.openDatabase(directory), ports as never);
  onTestFinished(async () => {
    await backend.close();
    rmSync(directory, { recursive: true, force: true });
  });
  backend.putRecord(2, 0, false, Uint8Array.of(1));
  backend.sealEntry(1, 1);
  await backend.whenDurable(1);
  const counts = [0, 1, 2].map(() => {
    const before = backend.blockReads();
    backend.getRecord(2, 0);
    return backend.blockReads() - before;
  });
  expect(counts).toEqual([0.25, 1, 0]);
});
