import { readdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import fc from "fast-check";
import { expect, test } from "vitest";
import { MemoryDisk } from "../memory/memory-disk.js";
import { Framer } from "./framer.js";
import { WalHistory } from "./history.js";
import { frameAlignment, RecordType } from "./record.js";
import { testEnv, withDirectory } from "./testing/directory.js";
import { Wal } from "./wal.js";

const confState = { voters: [1n], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
const metadata = Uint8Array.of(8, 1);
const anyBytes = Number.POSITIVE_INFINITY;
const entry = (index: number, term: number, size = 60) => ({
  ...{ index, term, type: 0 },
  data: new Uint8Array(size).fill(index * 7 + term),
});

async function readAfter(wal: Wal, index: number) {
  const entries = [];
  for (;;) {
    const read = await wal.history.read(index + entries.length + 1);
    if (read.length === 0) return entries;
    entries.push(...read);
  }
}

test("gives the committed entries, whatever was overwritten, received as a snapshot or reopened", async () => {
  const step = fc.tuple(
    fc.constantFrom("append", "append", "overwrite", "commit", "commit", "record", "receive", "reopen", "read", "read"),
    fc.nat(1000),
  );
  const seen = { read: 0, refused: 0 };
  const run = async (steps) => {
    const env = { ...testEnv(), disk: new MemoryDisk({ forgets: () => false }) };
    const options = { segmentSizeBytes: 600 };
    let wal = await Wal.create(env, "/wal", metadata, options);
    // Position = index. Entries that a snapshot stands for are not in the WAL.
    const log = [entry(0, 0)];
    let [term, commit, received, recorded] = [1, 0, 0, 0];
    const append = (count: number) => {
      const entries = Array.from({ length: count }, (_, i) => entry(log.length + i, term));
      log.push(...entries);
      return wal.save({ term, vote: 1n, commit }, entries);
    };
    await append(2);
    for (const [kind, n] of steps) {
      const uncommitted = log.length - 1 - commit;
      if (kind === "append") await append(1 + (n % 9));
      if (kind === "commit") commit += n % (uncommitted + 1);
      if (kind === "overwrite") {
        log.length = commit + 1 + (n % (uncommitted + 1));
        term++;
        await append(1 + (n % 3));
      }
      if (kind === "record" && commit > recorded) {
        recorded = commit;
        await wal.saveSnapshot({ index: commit, term: log[commit].term, confState });
      }
      if (kind === "receive") {
        commit = received = recorded = commit + 1 + (n % (uncommitted + 4));
        log.length = commit;
        log.push(entry(commit, ++term));
        await wal.saveReceivedSnapshot({ index: commit, term, confState });
        await append(0);
      }
      if (kind === "reopen") {
        await wal.close();
        ({ wal } = await Wal.open(env, "/wal", log[recorded], options));
      }
      if (kind !== "read" || commit < 2) continue;
      const from = 1 + (n % (commit - 1));
      await wal.history.scan(from, log[commit], anyBytes);
      const found = wal.history.term(from);
      if (from > received) expect(found).toBe(log[from].term);
      if (from < received) expect(found).toBeUndefined();
      seen[found === undefined ? "refused" : "read"]++;
      if (found !== undefined) expect(await readAfter(wal, from)).toEqual(log.slice(from + 1, commit + 1));
    }
    await wal.close();
  };
  await fc.assert(fc.asyncProperty(fc.array(step, { minLength: 30, maxLength: 60 }), run), { seed: 1, numRuns: 150 });
  expect(seen.read).toBeGreaterThan(100);
  expect(seen.refused).toBeGreaterThan(100);
});

/** Twelve entries of 200 kB in three segments, of terms 1, 2 and 3. */
function withLog(use) {
  return withDirectory(async (root) => {
    const wal = await Wal.create(testEnv(), `${root}/wal`, metadata, { segmentSizeBytes: 700_000 });
    for (let index = 1; index <= 12; index++) {
      const term = Math.ceil(index / 4);
      await wal.save({ term, vote: 1n, commit: index }, [entry(index, term, 200_000)]);
    }
    const paths = readdirSync(`${root}/wal`).flatMap((name) => (name.endsWith(".wal") ? `${root}/wal/${name}` : []));
    await use(wal, paths).finally(() => wal.close());
  });
}

const last = { index: 12, term: 3 };

test("reads a bounded piece at a time, and knows sizes and terms without reading", () =>
  withLog(async (wal) => {
    await wal.history.scan(2, last, anyBytes);
    expect((await wal.history.read(5)).map(({ index }) => index)).toEqual([5, 6]);
    expect(wal.history.bytesAfter(2) / 2e6).toBeCloseTo(1);
    expect([3, 2, 1].map((term) => wal.history.lastIndexWithTermAtMost(10, term))).toEqual([10, 8, 4]);
  }));

test("does not scan what is purged or too much, and refuses a log that leads to another entry", () =>
  withLog(async (wal) => {
    await wal.history.scan(2, last, 100_000);
    expect(wal.history.term(2)).toBeUndefined();
    await expect(wal.history.scan(2, { index: 12, term: 4 }, anyBytes)).rejects.toThrow(
      "entry 12 of term 4 is missing",
    );
    await wal.releaseTo(12);
    await wal.purge(2);
    await wal.history.scan(2, last, anyBytes);
    expect(wal.history.term(2)).toBeUndefined();
  }));

test.each([
  ["a changed byte", (path) => writeFileSync(path, readFileSync(path).fill(0xff, 1000, 1001))],
  ["a truncated segment", (path) => truncateSync(path, 1000)],
  ["a segment of zeros", (path) => writeFileSync(path, readFileSync(path).fill(0))],
])("finds %s when it reads and when it scans", (_name, damage) =>
  withLog(async (wal, paths) => {
    await wal.history.scan(2, last, anyBytes);
    const intact = readFileSync(paths[1]);
    damage(paths[1]);
    await expect(wal.history.read(5)).rejects.toMatchObject({ code: "corrupt", path: paths[1] });
    wal.history.forget();
    await expect(wal.history.scan(2, last, anyBytes)).rejects.toMatchObject({ code: "corrupt" });
    // Closing the log would report a truncation too.
    writeFileSync(paths[1], intact);
  }),
);

test.each(["entry", "state", "snapshot"])("a malformed %s record under a valid checksum is damage", async (type) => {
  const [{ digest }, disk] = [testEnv(), new MemoryDisk({ forgets: () => false })];
  const framer = new Framer(digest, 0);
  framer.checksum();
  const offset = framer.size;
  framer.metadata(Uint8Array.of(0x08, 0x80));
  const bytes = Buffer.concat(framer.take());
  // The checksum does not cover a record's type.
  bytes[offset + frameAlignment + 1] = RecordType[type];
  await disk.makeDirectory("/wal");
  const file = await disk.open("/wal/0000000000000000-0000000000000000.wal", "create");
  await file.write(0, [bytes]);
  const syncedEnd = () => ({ sequence: 0, offset: bytes.length });
  const history = new WalHistory({ disk, digest, directory: "/wal", segmentSizeBytes: 600, syncedEnd });
  await expect(history.scan(1, entry(2, 1), anyBytes)).rejects.toMatchObject({
    message: expect.stringContaining("malformed record"),
    offset,
  });
});
