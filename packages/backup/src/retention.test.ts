import fc from "fast-check";
import { expect, test } from "vitest";
import { fileNameOf } from "./backup-file.js";
import { filesOf, historiesOf, lastFileOf } from "./catalogue.js";
import { decideRetention, expiriesOf, hasOverdueFiles, retentionTime, retentionUnder } from "./retention.js";

const day = 86_400_000;
const [defaultMs, memberMs] = [7 * day, 30 * day];

/** One history in a store, and the writers that add to it. */
class Store {
  files = [];
  record = {};
  index = 0;
  nowMs = 1000 * day;

  get history() {
    return historiesOf(this.files.toSorted((a, b) => (a.path < b.path ? -1 : 1)))[0];
  }

  /** An earlier release records nothing. Returns the files that the backup has removed. */
  backUp({ writer, isFull }) {
    const markBefore = this.index === 0 ? undefined : `${this.index}`;
    const fitsDefault = this.index > 0 && !hasOverdueFiles(this.history, defaultMs);
    const index = ++this.index;
    for (const kind of isFull || index === 1 ? ["full", "state"] : ["changes"]) {
      const origin = {
        clusterId: 1n,
        history: "0000000a",
        previousIndex: kind === "changes" ? index - 1 : index,
        index,
      };
      const file = { kind, takenAt: new Date(this.nowMs), first: kind === "changes" ? index : 0, last: index, origin };
      this.files.push({ ...file, path: fileNameOf(file), sizeBytes: 1 });
    }
    if (writer === "earlier release") return [];
    const chosen = writer === "member" ? { keptMs: memberMs } : { keptMs: defaultMs, isKeptMsDefault: true };
    const facts = { record: this.record, othersKeptMs: [], markBefore, markAfter: `${index}`, nowMs: this.nowMs };
    this.record = decideRetention({ ...chosen, ...facts, fitsDefault, revision: index });
    const keptMs = retentionUnder(this.record, { ...chosen, ...facts, revision: index });
    const [{ files = [] } = {}] = expiriesOf(this.history, keptMs ?? 0, this.nowMs);
    this.files = this.files.filter((file) => !files.includes(file));
    return files;
  }
}

const stepsOf = (...writers) =>
  fc.array(
    fc.record({
      writer: fc.constantFrom(...writers),
      isFull: fc.boolean(),
      // Mostly forward, and now and then a step of the clock.
      passedMs: fc.oneof(
        { weight: 9, arbitrary: fc.nat(4 * day) },
        { weight: 1, arbitrary: fc.integer({ min: -60 * day, max: 60 * day }) },
      ),
    }),
    { minLength: 20, maxLength: 60 },
  );

test("manual commands and clock steps remove nothing that the member's retention keeps, and leave whole chains", () => {
  let removedCount = 0;
  const property = fc.property(stepsOf("member", "manual"), (steps) => {
    const store = new Store();
    store.backUp({ writer: "member" });
    for (const step of steps) {
      store.nowMs += step.passedMs;
      const removed = store.backUp(step);
      removedCount += removed.length;
      expect(removed.filter(({ takenAt }) => +takenAt >= store.nowMs - memberMs)).toEqual([]);
      const { chains, files, gaps } = store.history;
      expect([gaps, chains.flatMap(filesOf).length, lastFileOf(chains.at(-1)).last]).toEqual([
        [],
        files.length,
        store.index,
      ]);
      // The state at the start of the retention period is still there.
      if (removed.length > 0) expect(+chains[0].full.takenAt).toBeLessThan(store.nowMs - memberMs);
    }
  });
  fc.assert(property, { seed: 1, numRuns: 100 });
  expect(removedCount).toBeGreaterThan(100);
});

test("a manual command removes nothing beside a member of an earlier release", () => {
  const property = fc.property(stepsOf("manual"), (steps) => {
    const store = new Store();
    for (const step of steps) {
      store.backUp({ writer: "earlier release" });
      store.nowMs += step.passedMs;
      expect(store.backUp(step)).toEqual([]);
    }
  });
  fc.assert(property, { seed: 1, numRuns: 30 });
});

test.each([
  ["it", "manual"],
  ["an earlier release", "earlier release"],
])("the only writer of a history that %s has begun expires it", (_, writer) => {
  const store = new Store();
  store.backUp({ writer });
  for (let i = 0; i < 20; i++) {
    store.nowMs += day;
    store.backUp({ writer: "manual", isFull: true });
  }
  expect([store.record, store.history.chains.length]).toEqual([{ keptMs: defaultMs }, 9]);
});

const manual = {
  keptMs: defaultMs,
  isKeptMsDefault: true,
  record: {},
  othersKeptMs: [],
  markAfter: "1",
  nowMs: 99 * day,
  revision: 5,
};

test("an idle cluster does not show that a command is the only writer", () => {
  const record = { soleWriter: { mark: "1", sinceMs: 0, sinceRevision: 5 } };
  expect(decideRetention({ ...manual, markBefore: "1", record })).toEqual(record);
});

test.each([
  [[memberMs, day], memberMs],
  [[memberMs, 0], 0],
])("a new history beside retentions of %j keeps %d", (othersKeptMs, keptMs) => {
  expect(decideRetention({ ...manual, markBefore: undefined, othersKeptMs })).toEqual({ keptMs });
});

const soleWriter = { mark: "1", sinceMs: manual.nowMs, sinceRevision: 5 };
const aloneFor = (ms, more = {}) => ({
  soleWriter: { mark: "1", sinceMs: manual.nowMs - ms, sinceRevision: 4, ...more },
});

test.each([
  ["has chosen a retention", { isKeptMsDefault: false, record: { keptMs: memberMs } }, { keptMs: defaultMs }],
  ["begins the only history", {}, { keptMs: defaultMs }],
  ["begins a history beside one without a record", { hasUnrecordedSibling: true }, { soleWriter }],
  ["was alone for a whole period", { markBefore: "1", record: aloneFor(defaultMs) }, { keptMs: defaultMs }],
  ["was alone for less", { markBefore: "1", record: aloneFor(defaultMs - 1) }, aloneFor(defaultMs - 1)],
  ["finds another writer's backup", { markBefore: "2", record: aloneFor(defaultMs) }, { soleWriter }],
])("the record of a command that %s", (_, facts, record) => {
  expect(decideRetention({ ...manual, ...facts })).toEqual(record);
});

test.each([
  [day / 12, { fitsDefault: true }, defaultMs],
  [day / 12 - 1, { fitsDefault: true }, undefined],
  [day, { fitsDefault: true, sinceRevision: 5 }, undefined],
  [day, { fitsDefault: false }, undefined],
])("a command that was alone for %i ms with %j applies the retention %s", (ms, more, keptMs) => {
  expect(retentionUnder(aloneFor(ms, more), manual)).toBe(keptMs);
});

test("a full backup whose clock was behind does not expire a recent file before it", () => {
  const store = new Store();
  for (const [days, isFull] of [
    [1, true],
    [99, false],
    [2, true],
  ]) {
    store.nowMs = days * day;
    store.backUp({ writer: "earlier release", isFull });
  }
  expect([...expiriesOf(store.history, defaultMs, 100 * day)]).toEqual([]);
});

test("a chain is overdue once its successor is older than the retention, and its newest file goes first", () => {
  const store = new Store();
  for (const isFull of [true, false, true, false]) {
    store.nowMs += day;
    store.backUp({ writer: "earlier release", isFull });
  }
  expect([day - 1, day, 0].map((keptMs) => hasOverdueFiles(store.history, keptMs))).toEqual([true, false, false]);
  const expiries = [...expiriesOf(store.history, day - 1, store.nowMs)];
  expect(expiries.map(({ files }) => files.map(({ kind }) => kind))).toEqual([["changes", "state", "full"]]);
});

test.each([
  ["a right clock", 0, 0, 22],
  ["a clock that was set three days ahead", 3, 0, 21],
  ["a clock that was set a year ahead", 365, 0, 21],
  ["that clock, five days later", 365, 5, 26],
  ["that clock, once the step is older than the retention", 365, 9, 396],
])("the day of the oldest backup that a week's retention keeps with %s", (_, stepDays, laterDays, expected) => {
  const store = new Store();
  for (let days = 1; days <= 30 + laterDays; days++) {
    store.nowMs += (days === 30 ? 1 + stepDays : 1) * day;
    store.backUp({ writer: "earlier release", isFull: true });
  }
  const [{ successor }] = expiriesOf(store.history, defaultMs, retentionTime([store.history], defaultMs, store.nowMs));
  expect(+successor.full.takenAt / day - 1000).toBe(expected);
});
