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
