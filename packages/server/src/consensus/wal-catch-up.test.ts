import { expect, test } from "vitest";
import { settle } from "../peers/testing/fake-clock.js";
import { FakeLogger } from "../peers/testing/fake-network.js";
import { MemoryDisk } from "../storage/memory/memory-disk.js";
import { segmentName } from "../storage/wal/names.js";
import { testEnv } from "../storage/wal/testing/directory.js";
import { Wal } from "../storage/wal/wal.js";
import { WalCatchUp } from "./wal-catch-up.js";

test.each([
  ["damaged", "scan", 1],
  ["damaged", "read", 1],
  ["purged", "read", 0],
])("a follower gets a snapshot when its entries are %s before the %s", async (fault, moment, warnings) => {
  const disk = new MemoryDisk({ forgets: () => false });
  const wal = await Wal.create({ ...testEnv(), disk }, "/wal", Uint8Array.of(8, 1), { segmentSizeBytes: 8192 });
  const entries = [1, 2, 3, 4, 5].map((index) => ({ index, term: 1, type: 0, data: new Uint8Array(500).fill(1) }));
  await wal.save({ term: 1, vote: 1n, commit: 5 }, entries);
  const logger = new FakeLogger();
  const resumed = [];
  const catchUp = new WalCatchUp({
    ...{ history: wal.history, log: { firstIndex: () => 6, term: () => 1 }, logger },
    ...{ bytesMax: () => 1e9, maySendSnapshot: () => true, resume: (id) => resumed.push(id) },
  });
  if (moment === "read") {
    catchUp.term(3n, 1);
    await settle();
    expect(catchUp.term(2n, 1)).toBe(1);
  }
  const path = `/wal/${segmentName(0, 0)}`;
  if (fault === "purged") await disk.remove(path);
  else await (await disk.open(path, "write")).write(900, [Uint8Array.of(2)]);
  expect(moment === "scan" ? catchUp.term(2n, 1) : catchUp.entries(2n, 2)).toBe("pending");
  await settle();
  expect(resumed).toContain(2n);
  expect(catchUp.term(2n, 1)).toBe("unavailable");
  expect(logger.at("warn")).toHaveLength(warnings);
  await wal.close();
});
