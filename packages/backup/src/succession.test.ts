import { expect, test } from "vitest";
import { hasPassed } from "./succession.js";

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
