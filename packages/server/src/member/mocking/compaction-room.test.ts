import { expect, onTestFinished, test, vi } from "vitest";
import { startEtcd } from "../../index.js";
import { CompactionDelay } from "../../maintenance/compaction-delay.js";
import { cpuShortage } from "../../platform/process/cpu-shortage.js";
import { BufferedBackend } from "../../storage/backend/buffered-backend.js";

const mebibyte = 1 << 20;

test.each([
  [2048, true],
  [1100, false],
])("an overloaded member with 1 GiB of data and a quota of %i MiB delays a compaction: %s", async (quota, waits) => {
  const server = await startEtcd({ memory: true, "quota-backend-bytes": quota * mebibyte });
  onTestFinished(() => server.close());
  onTestFinished(() => void vi.restoreAllMocks());
  const post = (path, body) =>
    fetch(`${server.endpoints[0]}/v3/kv/${path}`, { method: "POST", body: JSON.stringify(body) });
  for (let i = 0; i < 2; i++) await post("put", { key: "a2V5" });

  vi.spyOn(BufferedBackend.prototype, "dataBytes").mockReturnValue(1024 * mebibyte);
  vi.spyOn(cpuShortage, "isShort").mockReturnValue(true);
  const decision = vi.spyOn(CompactionDelay.prototype, "shouldWait");
  expect((await post("compaction", { revision: 3 })).status).toBe(200);
  await expect.poll(() => decision.mock.results).not.toEqual([]);
  expect(decision.mock.results[0].value).toBe(waits);
});
