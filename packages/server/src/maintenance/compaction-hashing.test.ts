import { crc32c } from "@etcd-ts/api";
import { Lessor, MemoryBackend, Mvcc } from "@etcd-ts/store";
import { expect, test, vi } from "vitest";
import { compactionHashing } from "./compaction-hashing.js";

test("a large database is read by one compaction an hour, and by none that a client waits for", () => {
  let minutes = 30;
  const backend = new MemoryBackend();
  const hashesCompaction = compactionHashing({ wallTime: () => minutes * 60_000 }, () => mvcc.revisionCount);
  const mvcc: Mvcc = new Mvcc({ backend, leases: new Lessor(backend, { ttlSecondsMin: 2 }), crc32c, hashesCompaction });
  const scan = vi.spyOn(backend, "scanRecords");
  const put = (count: number): void => {
    const txn = mvcc.begin();
    for (let at = 0; at < count; at++) txn.put(`k${at}`, Uint8Array.of(1), 0n);
    mvcc.publish(txn);
  };
  const compactAt = (minute: number, ...physicals: boolean[]): string => {
    minutes = minute;
    for (const physical of physicals) {
      put(3);
      mvcc.compact(mvcc.currentRevision(), { physical });
    }
    scan.mockClear();
    let steps = 1;
    while (mvcc.compactionStep(1000)) steps++;
    const isHashed = mvcc.compactionHashes()[0]?.hashRevision === mvcc.currentRevision();
    expect(scan.mock.calls.length > 0).toBe(isHashed);
    return isHashed ? "hashed" : `${steps} steps`;
  };
  expect([compactAt(31, true), compactAt(32, false)]).toEqual(["hashed", "hashed"]);
  put(21_000);
  expect([compactAt(40, false), compactAt(60, true)]).toEqual(["2 steps", "2 steps"]);
  expect([compactAt(65, false), compactAt(70, false)]).toEqual(["hashed", "2 steps"]);
  expect(compactAt(120, false, true)).toBe("4 steps");
  expect(mvcc.counts.compactedRows).toBe(24);
});
