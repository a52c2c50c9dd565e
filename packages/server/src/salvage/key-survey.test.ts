import { crc32c, latin1FromBytes } from "@etcd-ts/api";
import { encodeRevisionKey, KeyIndex } from "@etcd-ts/store";
import { expect, onTestFinished, test, vi } from "vitest";
import { KeySurvey, lostPutNamed } from "./key-survey.js";
import { withCrc } from "./testing/requests.js";
import { collector, damaged, deletionRow, destroyed, gap, putRow, row, unverified } from "./testing/rows.js";

function surveyOf(pieces, compacted = 0) {
  const findings = collector();
  const keys = new KeySurvey({ scheduled: compacted, finished: compacted }, crc32c, findings.report);
  for (const piece of pieces) {
    if (piece.kind === "gap") keys.addGap(piece, piece.remains().length);
    else keys.addRow(piece, piece.suspicion);
  }
  return { keys, ...findings };
}

/**
 * `live` has the keys that are salvaged, each with its revision. A "?" follows a lost key whose name may be wrong.
 * `unknown` says that there may be other keys, and `doubt` also makes all keys up to a revision uncertain.
 */
function resultOf(keys, pieces) {
  const records = pieces.flatMap((piece) => (piece.kind === "row" && keys.currentRecord(piece)) || []);
  const result = {
    live: records.map(({ key, modRevision }) => latin1FromBytes(key) + modRevision).join(" "),
    lost: [...keys.lost].map(([key, { main, isNameInDoubt }]) => key + main + (isNameInDoubt ? "?" : "")).join(" "),
    uncertain: [...keys.uncertain.keys()].sort().join(" "),
    doubt: keys.doubt?.main,
    unknown: keys.hasUnknownRows,
  };
  return Object.fromEntries(Object.entries(result).filter(([, value]) => value));
}

const [a, b, sibling] = [putRow("a", 2), putRow("b", 3), putRow("b", 2, { sub: 1 })];
const update = (main, version = 2) => putRow("a", main, { created: 2, version });
const uncertain = (stored) => ({ ...stored, isUncertain: true });
const bump = row(encodeRevisionKey(9, 0), "");
const unknown = true;
const doubt = (main = Number.MAX_SAFE_INTEGER) => ({ doubt: main, unknown });

test.each([
  ["intact rows", [a, sibling, update(4), deletionRow("b", 5), uncertain(bump)], { live: "a4" }],
  ["a damaged update", [a, b, damaged(update(4))], { live: "b3", lost: "a4" }],
  ["a damaged update that was replaced", [a, damaged(update(4)), update(5, 3)], { live: "a5" }],
  ["an update with a damaged name", [a, b, damaged(update(4), "a", "z")], { live: "b3", lost: "a4" }],
  ["an update with another key's name", [a, b, damaged(update(4), "a", "b")], { live: "a2 b3", uncertain: "a b" }],
  [
    "a damaged update of one of a transaction's keys",
    [a, sibling, damaged(update(4))],
    { live: "b2", lost: "a4", uncertain: "b" },
  ],
  [
    "a damaged name of one of a transaction's keys",
    [a, sibling, damaged(update(4), "a", "z")],
    { live: "a2 b2", uncertain: "a b" },
  ],
  ["a damaged update that continues no key", [a, damaged(update(4, 1))], { live: "a2", ...doubt(4) }],
  ["a damaged first put", [damaged(a)], { lost: "a2?", unknown }],
  ["a damaged first put with a later version", [damaged(update(2))], doubt(2)],
  ["a flipped bit behind a new name", [damaged(a, "v", "w")], { lost: "a2" }],
  ["a flipped bit in a new name", [damaged(a, "a", "c")], { lost: "c2?", unknown }],
  ["a new name that an update confirms", [damaged(a), update(4)], { live: "a4" }],
  ["a new name that a deletion confirms", [damaged(a), deletionRow("a", 4)], {}],
  ["a new name that is created again", [damaged(a), putRow("a", 4)], { live: "a4", unknown }],
  ["two damaged puts with one name", [damaged(a), damaged(update(4))], { lost: "a4", unknown }],
  ["two damaged puts with two names", [damaged(a), damaged(update(4), "a", "z")], { lost: "a4?", unknown }],
  ["a first put with an existing name", [a, damaged(b, "b", "a")], { live: "a2", unknown }],
  ["a damaged put of a deleted key", [a, deletionRow("a", 3), damaged(putRow("a", 4))], { lost: "a4?", unknown }],
  ["destroyed puts", [a, destroyed(b), destroyed(update(4))], { live: "a2", ...doubt(4) }],
  ["a destroyed deletion", [a, b, destroyed(deletionRow("a", 4))], { live: "b3" }],
  ["a destroyed deletion of an unknown key", [a, destroyed(deletionRow("z", 4))], { live: "a2", ...doubt(4) }],
  ["an uncertain put", [uncertain(a)], { live: "a2", uncertain: "a" }],
  ["an uncertain put that was replaced", [uncertain(a), update(4)], { live: "a4" }],
  ["an uncertain deletion", [a, uncertain(deletionRow("a", 4))], { uncertain: "a" }],
  ["a suspected put", [{ ...a, suspicion: "it differs" }], { live: "a2", uncertain: "a", ...doubt(2) }],
  ["a repeated version", [a, update(4, 1), update(5, 1)], { live: "a5", ...doubt(4) }],
  ["another create revision", [a, putRow("a", 4, { version: 2 })], { live: "a4", uncertain: "a", ...doubt(4) }],
  ["an update of a missing key", [update(4)], { live: "a4", uncertain: "a", ...doubt(4) }],
  ["a deletion of a missing key", [deletionRow("a", 4)], doubt(4)],
  ["an update that a lost row explains", [destroyed(a), update(4)], { live: "a4", ...doubt(2) }],
  ["an update that a damaged name explains", [damaged(a, "a", "z"), update(4)], { live: "a4", lost: "z2?", unknown }],
  ["an update that a gap explains", [gap([a], [], b.key), update(4)], { live: "a4", ...doubt(3) }],
  ["a gap at the end", [a, gap([b])], { live: "a2", ...doubt() }],
  ["rows out of order", [putRow("c", 3), sibling, update(4), destroyed(update(5))], { live: "c3 a4", ...doubt() }],
  ["a repeated revision", [a, putRow("b", 2)], { live: "a2", ...doubt() }],
  ["a revision that is cut short", [{ ...a, key: a.key.slice(0, 16) }], doubt()],
  ["a revision without its separator", [{ ...a, key: a.key.with(8, 0) }], doubt()],
  ["a wrong revision without a checksum", [unverified({ ...a, key: bump.key }), b], { live: "b3", ...doubt(9) }],
  [
    "a put that is marked as a deletion",
    [a, unverified({ ...update(4), key: deletionRow("a", 4).key })],
    { live: "a2", ...doubt(4) },
  ],
  ["a put without a name", [unverified(putRow("", 2))], { unknown }],
  [
    "a damaged update that names another revision",
    [a, damaged({ ...update(5), key: update(4).key })],
    { live: "a2", ...doubt(4) },
  ],
  ["a destroyed row without a checksum", [unverified(destroyed(a))], doubt(2)],
  ["a revision beyond the safe integers", [destroyed({ ...a, key: a.key.with(0, 1).with(7, 0) })], doubt()],
  ["a sub-revision beyond the safe integers", [{ ...a, key: a.key.with(9, 1) }], doubt()],
  ["a malformed revision beside the intact one", [a, { ...a, key: a.key.with(8, 0) }], { live: "a2", ...doubt() }],
  ["a destroyed deletion of a path", [putRow("/a", 2), destroyed(deletionRow("/a", 3))], {}],
  [
    "a lost put ahead of its key's next row",
    [unverified({ ...putRow("a", 9), value: putRow("a", 9).value.slice(0, -1) }), a],
    { lost: "a9?", ...doubt() },
  ],
])("the keys after %s", (_, pieces, expected) => {
  const { keys } = surveyOf(pieces);
  expect(resultOf(keys, pieces)).toEqual(expected);
  expect(keys.isExact).toBe(Object.keys(expected).every((name) => name === "live"));
});

test.each([
  ["an update needs no earlier row", [update(4)], { live: "a4" }],
  ["a damaged update has only its own name", [damaged(update(4))], { lost: "a4?", unknown }],
  ["a destroyed row casts no doubt on others", [b, destroyed(update(4))], { live: "b3", unknown }],
  ["a gap casts no doubt on others", [gap([b], [], update(4).key)], { unknown }],
  ["the remains of a gap may be deleted rows", [gap([b], [b], update(4).key)], doubt(4)],
  ["rows may be missing, but not after it", [update(5)], { live: "a5", uncertain: "a", ...doubt(5) }],
  ["versions must still rise", [update(3, 5), update(4, 5)], { live: "a4", uncertain: "a", ...doubt(4) }],
])("up to a finished compaction, %s", (_, pieces, expected) => {
  expect(resultOf(surveyOf(pieces, 4).keys, pieces)).toEqual(expected);
});

/** At revision 5, "a" was last put at revision 4, and "b" has been deleted. */
function checkpoint() {
  const index = new KeyIndex();
  index.restore("a", 4, 0, false, 2, 2);
  index.restore("b", 3, 0, false, 3, 1);
  index.restore("b", 5, 0, true, 0, 0);
  return index;
}

test.each([
  ["names a destroyed put", [a, destroyed(update(4))], { lost: "a4", unknown }],
  ["names a key without rows", [], { lost: "a4" }],
  ["shows what a gap has deleted", [a, b, update(4), gap([b], [], deletionRow("b", 5).key)], { live: "a4", unknown }],
  ["drops a wrong name", [a, update(4), damaged(putRow("z", 5))], { live: "a4", unknown }],
  ["confirms a name", [damaged(putRow("a", 4))], { lost: "a4" }],
  ["clears a row that seemed wrong", [update(4)], { live: "a4" }],
  ["clears no row without a checksum", [unverified(update(4))], { live: "a4", uncertain: "a", ...doubt(4) }],
  ["clears no uncertain replacement", [a, uncertain(update(4))], { live: "a4", uncertain: "a" }],
  ["leaves later puts", [a, update(6, 3), putRow("c", 7)], { live: "a6 c7" }],
  ["leaves later deletions", [a, deletionRow("a", 6)], {}],
  ["overrules an earlier deletion", [a, deletionRow("a", 3)], { lost: "a4" }],
  ["overrules a row of its own revision", [a, update(5)], { lost: "a4" }],
  ["overrules another row of the same transaction", [putRow("a", 4, { sub: 1 })], { lost: "a4" }],
  ["leaves later doubt", [a, update(4), destroyed(update(6))], { live: "a4", ...doubt(6) }],
  ["confirms no name of another row", [damaged(putRow("a", 4, { sub: 1 }))], { lost: "a4", unknown }],
])("the checkpoint %s", (_, pieces, expected) => {
  const { keys } = surveyOf(pieces);
  keys.compareWith(checkpoint(), 5);
  expect(resultOf(keys, pieces)).toEqual(expected);
});

test.each([
  [3, 2, 4, 1],
  [4, 0, 4, 1],
  [4, 2, 4, 2],
  [5, 0, 5, 0],
])("with a damaged row at %i.%i and a checkpoint's row at 4.1, the last revision is %i.%i", (main, sub, ...last) => {
  const { keys } = surveyOf([destroyed(putRow("b", main, { sub }))]);
  const index = new KeyIndex();
  index.restore("a", 4, 1, false, 4, 1);
  keys.compareWith(index, 5);
  expect([keys.last.main, keys.last.sub]).toEqual(last);
  expect(keys.lost.get("a").isVersionInDoubt).toBe(false);
});

test.each([
  ["creates its key", [damaged(a)], false],
  ["follows the version before it", [a, damaged(update(4))], false],
  ["skips a version", [a, damaged(update(4, 3))], true],
  ["follows compacted rows", [damaged(update(3, 1))], true],
  ["creates its key with a later version", [damaged(update(2))], true],
])("whether the version of a lost put that %s is in doubt", (_, pieces, expected) => {
  expect(surveyOf(pieces, 3).keys.lost.get("a").isVersionInDoubt).toBe(expected);
});

test.each([
  ["last values, which are reported later", [damaged(a), uncertain(b)], ""],
  ["a lost earlier value", [damaged(a), update(4)], "lost"],
  ["a key that cannot be named", [a, damaged(b, "b", "a")], "lost"],
  ["a value of one of two keys", [a, b, damaged(update(4), "a", "b")], "lost"],
  ["an uncertain deletion", [a, uncertain(deletionRow("a", 4))], "uncertain"],
  ["a deletion that fits one key", [a, destroyed(deletionRow("a", 4))], "recovered"],
  [
    "a deletion that fits two keys",
    [putRow(withCrc("a"), 2), putRow(withCrc("b"), 3), destroyed(deletionRow(withCrc("a"), 4))],
    "lost",
  ],
  ["a gap that lacks rows", [gap([a, b], [a])], "lost"],
  ["a gap that lacks no row", [gap([a], [a])], "warning"],
  ["a contradiction", [update(4)], "warning"],
])("the findings for %s", (_, pieces, expected) => {
  const { keys, kinds } = surveyOf(pieces);
  keys.reportAbsentRows();
  expect(kinds()).toBe(expected);
});

test("the checkpoint is compared with every key", () => {
  const pieces = [putRow("/gone", 2), putRow("gone", 3), putRow("b", 4), putRow("a", 9)];
  const index = new KeyIndex();
  for (const [key, main] of Object.entries({ "": 5, "/lost": 6, a: 9, b: 4, lost: 7 }))
    index.restore(key, main, 0, false, main, 1);
  const { keys } = surveyOf(pieces);
  keys.compareWith(index, 8);
  expect(resultOf(keys, pieces)).toEqual({ live: "b4 a9", lost: "/lost6 lost7" });
});

test.each([
  [false, ""],
  [true, "; the name may be wrong"],
])("the finding for a lost put says whether its name is in doubt: %s", (isNameInDoubt, caveat) => {
  const { lines, report } = collector();
  report("lost", ...lostPutNamed("a", { main: 4, sub: 1, isNameInDoubt }));
  expect(lines).toEqual([`lost: key a: the row of revision 4.1 is damaged${caveat}`]);
});

test("after 100 million keys were tried, further damaged rows count as unknown", () => {
  const size = vi.spyOn(KeyIndex.prototype, "size", "get").mockReturnValue(100_000_000);
  onTestFinished(() => size.mockRestore());
  const pieces = [a, b, destroyed(deletionRow("a", 4)), destroyed(deletionRow("b", 5))];
  expect(resultOf(surveyOf(pieces).keys, pieces)).toEqual({ live: "b3", ...doubt(5) });
});

test("a flipped bit in the first byte after a compacted key's name leaves the name certain", () => {
  const pieces = [damaged(a, "a\x10", "a\x18")];
  expect(resultOf(surveyOf(pieces, 2).keys, pieces)).toEqual({ lost: "a2" });
});
