import { expect, test } from "vitest";
import { hasPassed, judgeBeginning, recordOrigin, refuseSecondBeginning, SecondBeginningError } from "./succession.js";

const history = { newest: { origin: { index: 100 }, last: 50, takenAt: new Date(1000) } };
const at = (index, revision) => ({ index, revision });

test.each([
  ["has a revision for every entry", { start: at(90, 40), end: at(110, 60) }, true],
  ["has no revision for any entry", { start: at(90, 50), end: at(110, 50) }, true],
  ["begins too many revisions before the backup", { start: at(90, 39) }, false],
  ["begins at a later revision than the backup", { start: at(90, 51) }, false],
  ["ends too many revisions after the backup", { end: at(110, 61) }, false],
  ["ends at an earlier revision than the backup", { end: at(110, 49) }, false],
  ["has another revision at the backup's index", { position: at(100, 51) }, false],
])("whether a member has passed the last backup if its journal %s", (_, given, expected) => {
  const { start = at(90, 45), end = at(110, 55), position = at(100, 50) } = given;
  expect(hasPassed(history, { start, end, timestamps: [{ timeMs: 1000, position }] })).toBe(expected);
});

const journal = { start: at(90, 45), end: at(110, 55), timestamps: [{ timeMs: 1000 }] };
const stamped = (timeMs, position) => ({ timestamps: [{ timeMs: 0 }, { timeMs, position }] });

test.each([
  ["has only the backup's entry", { start: at(100, 50), end: at(100, 50) }, true],
  ["begins after the backup's entry", { start: at(101, 50) }, false],
  ["ends before the backup's entry", { end: at(99, 50) }, false],
  ["begins after the backup's time", { timestamps: [{ timeMs: 1001 }] }, false],
  ["has no times", { timestamps: [] }, false],
  ["lags by less than five seconds", stamped(5999, at(99, 49)), true],
  ["lags by five seconds", stamped(6000, at(99, 49)), false],
  ["stays at the backup's revision", stamped(6000, at(101, 50)), true],
])("whether a journal that %s covers the last backup", (_, given, expected) => {
  expect(hasPassed(history, { ...journal, ...given })).toBe(expected);
});

test("no journal covers a backup without an index", () => {
  expect(hasPassed({ newest: { ...history.newest, origin: undefined } }, journal)).toBe(false);
});

const [current, old] = ["a", "b"].map((id) => ({ ...history, id, clusterId: 1n }));
const member = { source: { clusterId: 1n } };

/** Returns the objects that a member stores for history "n". History "a" is current, and "b" is not in line. */
async function originOf({
  unproven,
  journal,
  histories = [old, current],
  tried = histories,
  id = "n",
  origins = [],
  ...writer
}) {
  const objects = {};
  const store = {
    get: () => [Buffer.from(JSON.stringify({ token: "0b", writer: "m", revision: 50, timeMs: 0 }))],
    put: async (name, [content]) => (objects[name] = JSON.parse(content)),
  };
  const recordSuccession = (own, predecessor) => (objects[`${own}-succeeds-${predecessor}`] = {});
  const found = {
    histories,
    standing: { histories, current, records: [{}], origins: new Map(origins), newcomers: [] },
    candidates: tried.map((each) => ({ history: each })),
    member: { journalAfter: async () => journal },
    writer: { member: "m", ...writer },
  };
  await recordOrigin({ store, recordSuccession }, { history: id, unproven }, found);
  return objects;
}

const mark = { ...at(100, 50), token: "0b" };
const earlier = { ...at(80, 40), token: "0a" };
const restored = { predecessor: "a", predecessorRevision: 30 };
const restoreWith = (mark) => ({ ".n-origin-restore-a": { revision: 30, mark } });
const unproven = { history: "a", isRelated: false };

test.each([
  ["continues a history", { id: "a" }, {}],
  ["begins in an empty store", { histories: [] }, {}],
  ["was restored and begins in an empty store", { ...restored, histories: [] }, { "n-succeeds-a": {} }],
  ["was emptied", {}, { ".n-origin-other": {} }],
  ["was forced", { isForced: true, unproven }, { ".n-origin-force-a": { mark } }],
  ["was forced, with no candidate in line", { isForced: true, tried: [old] }, { ".n-origin-unknown": {} }],
  ["was forced, with no candidate at all", { isForced: true, tried: [] }, { ".n-origin-other": {} }],
  ["was restored", { ...restored, predecessorMark: earlier }, restoreWith(earlier)],
  [
    "was restored without a sign of life",
    { ...restored, predecessorMark: { ...earlier, token: "" } },
    restoreWith({ ...earlier, token: "0b" }),
  ],
  ["was restored from the history that it cannot prove", { ...restored, unproven }, restoreWith(mark)],
  [
    "was restored from an older history",
    { ...restored, predecessor: "b" },
    { ".n-origin-unknown-b": { revision: 30 } },
  ],
  ["has lost the proof", { ...restored, predecessor: "b", unproven }, { ".n-origin-unknown": {} }],
  [
    "has lost the proof, but has older keys",
    { unproven: { ...unproven, isRelated: true } },
    { ".n-origin-proof-a": {} },
  ],
  ["has lost the proof of its last history", { unproven, lastHistory: "a" }, { ".n-origin-proof-a": {} }],
  ["has lost the proof, but has the journal", { unproven, journal }, { ".n-origin-proof-a": {} }],
  ["has lost the proof of an older history", { unproven: { history: "b" }, journal }, { ".n-origin-unknown": {} }],
  [
    "was restored and then forced",
    { ...restored, predecessorMark: earlier, isForced: true },
    { ".n-origin-force-a": { mark } },
  ],
  [
    "was emptied and then forced",
    { isForced: true, origins: [["b", { cause: "other" }]] },
    { ".n-origin-unknown": {} },
  ],
])("the recorded origin of a cluster that %s", async (_, facts, expected) => {
  expect(await originOf(facts)).toEqual(expected);
});

test("a writer starts over only if its own cluster has begun a history meanwhile", async () => {
  const histories = [old, current];
  const beside = (clusterId) =>
    refuseSecondBeginning({ histories: async () => [...histories, { id: "n", clusterId }] }, { histories, member });
  await expect(beside(1n)).rejects.toThrow(SecondBeginningError);
  await expect(beside(2n)).resolves.toBeUndefined();
});

test("a history may begin beside one in backup format 1, which has no cluster id", () => {
  expect(judgeBeginning({ histories: [history], member, policy: "same-cluster" }, { kind: "differs" }).kind).toBe(
    "begin",
  );
});
