import type { Entry, HardState } from "@etcd-ts/raft";
import { expect, test, vi } from "vitest";
import { Framer } from "./framer.js";
import { Replay } from "./replay.js";
import { testEnv, withDirectory } from "./testing/directory.js";
import { Wal } from "./wal.js";

const beginning = { index: 0, term: 0 };
const entry = (index: number, term = 2): Entry => ({ index, term, type: 0, data: Uint8Array.of(index) });
const known: HardState = { term: 2, vote: 1n, commit: 2 };
const saved = [entry(1), entry(2), entry(3)];

function withLog(use: (wal: Wal, open: () => ReturnType<typeof Wal.open>) => Promise<void>) {
  return withDirectory(async (root) => {
    const env = testEnv();
    const wal = await Wal.create(env, `${root}/wal`, Uint8Array.of(8, 1));
    await wal.save(known, saved);
    await use(wal, () => Wal.open(env, `${root}/wal`, beginning)).finally(() => vi.restoreAllMocks());
  });
}

// Without the assertions each of these saves succeeds, and the next start refuses the whole log.
test.each([
  ["leave no gap", known, [entry(5)]],
  ["consecutive indexes", known, [entry(4), entry(6)]],
  ["never replaced", known, [entry(2)]],
  ["terms of entries never fall", known, [entry(4), entry(5, 1)]],
  ["term never falls", { ...known, term: 1 }, []],
  ["one vote", { ...known, vote: 2n }, []],
  ["only entries of the log", { ...known, commit: 5 }, [entry(4)]],
])("a save that breaks the rule %j fails before it damages the log", (rule, state, entries) =>
  withLog(async (wal, open) => {
    await expect(wal.save(state, entries)).rejects.toThrow(rule);
    await wal.close();
    const opened = await open();
    await opened.wal.close();
    expect([opened.hardState, opened.entries]).toEqual([known, saved]);
  }),
);

test("a batch that loses bytes on its way to the file is not reported as saved", () =>
  withLog(async (wal) => {
    const { take } = Framer.prototype;
    vi.spyOn(Framer.prototype, "take").mockImplementationOnce(function (this: Framer) {
      return take.call(this).map((part) => part.subarray(0, -8));
    });
    await expect(wal.save(known, [entry(4)])).rejects.toThrow("every framed byte");
    await expect(wal.save(known, [entry(5)])).rejects.toThrow("every framed byte");
    await wal.close();
  }));

test("a reader that loses an entry fails before Raft gets the log", () =>
  withLog(async (wal, open) => {
    await wal.close();
    vi.spyOn(Replay.prototype, "entries", "get").mockReturnValue([entry(1), entry(3)]);
    await expect(open()).rejects.toThrow("consecutive indexes");
  }));
