/** What `survey` reads of each candidate, and how they are tried. candidates.test.ts has drills and copies in a real store. */

import { expect, test } from "vitest";
import { isOpen, judgeOrder, positionOf, survey, tryInOrder } from "./candidates.js";

const file = (kind, last, header?) => ({ kind, last, header, origin: { index: 10 * last }, takenAt: new Date(0) });
const history = (id, files = [file("full", 5)], more = {}) => ({
  id,
  clusterId: 1n,
  files,
  newest: files.at(-1),
  ...more,
});
const idsOf = ({ candidates }) => candidates.map((each) => each.history.id).join("");

/** The history that was backed up last comes last, and "a" is the current one. */
function surveyOf(histories, writer = {}, notes = {}) {
  const listing = {
    histories,
    records: [{ number: 1, history: "a", name: "record" }],
    origins: new Map(),
    aside: new Set(),
    ...notes,
  };
  const store = { get: () => [Buffer.from(JSON.stringify({ known: ["a"], revisions: {}, replaced: [] }))] };
  const repository = { store, listing: async () => listing, headerOf: async ({ header }) => header };
  return survey(repository, async () => ({ source: { clusterId: 1n, memberId: 1n } }), writer);
}

const withoutKeys = (id) => history(id, [file("full", 1)]);

test.each([
  ["are the last eight histories and the current one", [..."abcdefghij"].map((id) => history(id)), "jihgfedca"],
  ["have the member's cluster id", [history("a"), history("b", undefined, { clusterId: 2n })], "a"],
  ["begin with a successor, even if it is older", [history("b", undefined, { predecessor: "a" }), history("a")], "ba"],
  ["end with a later history without keys", [history("a"), withoutKeys("b")], "ab"],
  ["lack an earlier history without keys", [withoutKeys("a"), history("b")], "b"],
  ["may all be without keys", [withoutKeys("a"), withoutKeys("b")], "ba"],
  ["need no current history", [history("b"), history("c")], "cb"],
])("the candidates %s", async (_, histories, ids) => {
  expect(idsOf(await surveyOf(histories))).toBe(ids);
});

test.each([
  [{}, "same-cluster"],
  [{ newHistory: "refuse", predecessor: "c" }, "refuse"],
  [{ newHistory: "refuse", predecessor: "b" }, "allow"],
])("the writer %j has the policy %s for a new history", async (writer, policy) => {
  expect(await surveyOf([history("a"), history("b")], writer)).toMatchObject({ policy });
});

test.each([
  [{ isRepeated: true }, true],
  [{ isForced: true }, false],
])("the writer %j may continue a current history that was once set aside: %s", async (writer, expected) => {
  const { candidates } = await surveyOf([history("a")], writer, { aside: new Set("a") });
  expect(candidates.map(isOpen)).toEqual([expected]);
});

test.each([
  ["proof", "early"],
  ["fork", "early"],
  ["force", "late"],
])("an idle history with the cause %s that is not in line is tried %s", async (cause, kind) => {
  const found = await surveyOf([history("b")], {}, { origins: new Map([["b", { cause }]]) });
  expect(judgeOrder(found, found.candidates[0]).kind).toBe(kind);
});

const [older, newer, unproven] = [{ proof: "older" }, { proof: "newer" }, {}];

test.each([
  ["the newest one", [older, newer], newer],
  ["one with a proof", [older, unproven], older],
  ["one without a proof, if no other can be read", [undefined, unproven, undefined], unproven],
  ["one of the last 16", [older, ...Array(16).fill(unproven)], unproven],
])("of several headers of the last state, a candidate has %s", async (_, headers, expected) => {
  const { candidates } = await surveyOf([
    history(
      "a",
      headers.map((header) => file("state", 5, header)),
    ),
  ]);
  expect(candidates[0].header).toBe(expected);
  expect(candidates[0].fullHeader).toBe(expected);
});

test("the headers of earlier backups do not stand in for those of the last ones", async () => {
  const files = [
    file("state", 3, older),
    file("full", 5),
    file("state", 5, unproven),
    file("changes", 6, newer),
    file("changes", 7),
  ];
  const [{ header, fullHeader, position }] = (await surveyOf([history("a", files)])).candidates;
  expect([header, fullHeader, position]).toEqual([undefined, unproven, { index: 70, term: 0, revision: 7 }]);
});

test("a file in backup format 1 has no index, and a missing file no revision", () => {
  expect([positionOf({ last: 5 }), positionOf(undefined)]).toMatchObject([
    { index: 0, revision: 5 },
    { index: 0, revision: 0 },
  ]);
});

test.each([
  ["differs", "differs", "unrelated", undefined],
  ["differs", "unknown", "unrelated", "b"],
  ["unknown", "related", "unrelated", "a"],
  ["related", "continues", "unrelated", "b"],
  ["related", "behind", "unrelated", "b"],
  ["continues", "continues", "unrelated", "a"],
  ["related", "continues", "its predecessor", "a"],
  ["related", "continues", "without keys", "a"],
  ["differs", "continues", "without keys", "b"],
])("with the verdicts %s for a and %s for b, which is %s, the best is %s", async (a, b, relation, expected) => {
  const candidates = [
    { history: { id: "a" }, position: { revision: 5 }, supersedes: relation === "its predecessor" ? ["b"] : [] },
    { history: { id: "b" }, position: { revision: relation === "without keys" ? 1 : 5 }, supersedes: [] },
  ];
  const { first, best } = await tryInOrder(candidates, async ({ history: { id } }) => ({ kind: { a, b }[id] }));
  expect([first.kind, best?.candidate.history.id]).toEqual([a, expected]);
});
