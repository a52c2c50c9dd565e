import { bytesFromLatin1, latin1FromBytes } from "@etcd-ts/api";
import { MemoryBackend } from "@etcd-ts/store";
import { expect, test } from "vitest";
import { StateJournal } from "./state-journal.js";

function setUp(limits = {}) {
  const backend = new MemoryBackend();
  const store = { revision: 1, index: 0 };
  const journal = new StateJournal({
    random: { bytes: (length) => new Uint8Array(length) },
    position: { index: 0, term: 0, revision: 1 },
    currentRevision: () => store.revision,
    ...limits,
  });
  const write = (bucket, key, value) => {
    const row = bytesFromLatin1(key);
    journal.beforeWrite(backend, bucket, row, value === undefined ? undefined : bytesFromLatin1(value));
    if (value === undefined) backend.delete(bucket, row);
    else backend.put(bucket, row, bytesFromLatin1(value));
  };
  const read = (after) => {
    const { changes, more } = journal.pageAfter(after);
    const lines = changes.map(({ index, revision, key, existed, oldValue, exists, value }) => {
      const text = (isThere, bytes) => (isThere ? latin1FromBytes(bytes) : "none");
      return `${index}@${revision} ${latin1FromBytes(key)}: ${text(existed, oldValue)} -> ${text(exists, value)}`;
    });
    return more ? [...lines, ...read(changes.at(-1).index)] : lines;
  };
  return { journal, store, write, read, seal: () => journal.sealed(++store.index, 2) };
}

test("a change has its old value and the revision after its entry; a member's own rows are left out", () => {
  const { journal, store, write, read, seal } = setUp();
  write("lease", "a", "60");
  write("meta", "finishedCompactRev", "1");
  write("members", "m", "{}");
  seal();
  write("lease", "a", undefined);
  store.revision++;
  expect(read(0)).toEqual(["1@1 a: none -> 60"]);
  seal();
  write("meta", "scheduledCompactRev", "2");
  seal();
  expect(read(1)).toEqual(["2@2 a: 60 -> none", "3@2 scheduledCompactRev: none -> 2"]);
  expect(journal.end).toEqual({ index: 3, term: 2, revision: 2 });
  expect(journal.id).not.toBe(0n);
});

test("at its size limit it drops whole entries, and has every change after its start", () => {
  const { journal, store, write, read, seal } = setUp({ bytesMax: 400, pageBytes: 100 });
  const all = [];
  for (let i = 1; i <= 50; i++) {
    store.revision++;
    for (let row = 0; row <= i % 7; row++) {
      write("authUsers", `${i}.${row}`, "x");
      all.push([i, `${i}@${i + 1} ${i}.${row}: none -> x`]);
    }
    seal();
    const { index, revision } = journal.start;
    expect(revision).toBe(index + 1);
    expect(read(0)).toEqual(all.filter(([at]) => at > index).map(([, line]) => line));
  }
  expect(journal.start.index).toBeGreaterThan(40);
  expect(journal.start.index).toBeLessThan(50);
});

test("it starts again where a snapshot has replaced the database", () => {
  const { journal, write, read, seal } = setUp();
  write("alarm", "a", "");
  seal();
  const position = { index: 90, term: 3, revision: 40 };
  journal.restartAt(position);
  expect([journal.start, journal.end, read(0), journal.openedIndex]).toEqual([position, position, [], 0]);
});

test("it notes the time at most once a second, and only after a change; pages have all timestamps", () => {
  const { journal, store, write, seal } = setUp({ pageBytes: 100 });
  journal.noteTime(0);
  seal();
  journal.noteTime(4000);
  journal.noteTime(5000);
  write("lease", "a", "60");
  seal();
  journal.noteTime(6000);
  store.revision++;
  seal();
  journal.noteTime(6500);
  journal.noteTime(7000);
  expect(journal.timestamps.map(({ timeMs, position }) => [timeMs, position.index])).toEqual([
    [4000, 1],
    [6000, 2],
    [7000, 3],
  ]);
  for (let i = 8; i < 5000; i++) {
    store.revision++;
    if (i < 30 || i % 2100 === 0) write("lease", "a", `${i}`);
    seal();
    journal.noteTime(i * 1000);
  }
  const seen = { changes: [], timestamps: [] };
  for (let after = 0, more = true; more;) {
    const page = journal.pageAfter(after);
    seen.changes.push(...page.changes);
    seen.timestamps.push(...page.timestamps);
    after = Math.max(page.changes.at(-1)?.index ?? 0, page.timestamps.at(-1)?.position.index ?? 0);
    more = page.more;
  }
  expect(seen.timestamps).toEqual(journal.timestamps);
  expect(seen.changes).toHaveLength(1 + 22 + 2);
});

test("it continues a saved journal only where that ends", () => {
  const { journal, write, read, seal } = setUp();
  write("lease", "a", "60");
  seal();
  const saved = { start: journal.start, end: journal.end, ...journal.pageAfter(0) };
  const same = setUp({ position: journal.end });
  same.journal.continueFrom(saved);
  expect([same.journal.start, same.read(0), same.journal.openedIndex]).toEqual([journal.start, read(0), 1]);
  const later = setUp({ position: { ...journal.end, index: 2 } });
  later.journal.continueFrom(saved);
  expect([later.journal.start.index, later.read(0)]).toEqual([2, []]);
});

test("beyond 100,000 timestamps the older half is thinned, and the first one stays", () => {
  const { journal, store, seal } = setUp();
  for (let second = 0; second <= 100_000; second++) {
    store.revision++;
    seal();
    journal.noteTime(second * 1000);
  }
  const seconds = journal.timestamps.map(({ timeMs }) => timeMs / 1000);
  expect([seconds.length, ...seconds.slice(0, 2), ...seconds.slice(-2)]).toEqual([75_001, 0, 2, 99_999, 100_000]);
});
