import { expect, test } from "vitest";
import { Logs } from "./logs.js";
import { collector, logOf } from "./testing/rows.js";

const at = (index, term) => ({ index, term });
const logsOf = (texts, applied = []) =>
  new Logs(
    texts.map((text) => ({ runs: [logOf(text)] })),
    applied,
  );
const termsOf = (entries) => entries?.map(({ term }) => String(term)).join("");

test.each([
  ["the longest log of a term", ["2|2", "2|222", "2|22"], [], "222"],
  ["a later term before a longer log", ["2|222", "2|3", "2|22"], [], "3"],
  ["no log that contradicts a commit", ["2|33", "22|"], [], "2"],
  ["only the committed part of a log that contradicts a database", ["22|22"], [at(3, 3)], "2"],
  ["one log after the other", ["....4|5", "..34|", "223|3"], [], "23445"],
  ["nothing behind a gap", ["22|", "...33|3"], [], "2"],
])("the entries after index 1 come from %s", (_, texts, applied, terms) => {
  expect(termsOf(logsOf(texts, applied).after(at(1, 2)))).toBe(terms);
});

test.each([
  [at(4, 4), "234"],
  [at(4, 3), undefined],
  [at(6, 4), undefined],
  [at(1, 2), undefined],
])("the entries from index 1 to %j have the terms %s", (to, terms) => {
  expect(termsOf(logsOf(["22344|"]).between(at(1, 2), to))).toBe(terms);
});

test("the entries beyond an index include each version once, in order", () => {
  expect(termsOf(logsOf(["..|45", "22|4", "2|3"]).beyond(1))).toBe("2345");
});

const [whole, short, broken] = [logOf("22|"), logOf("2|"), logOf("22|", { fault: "a bad record" })];

test.each([
  ["one whole log reaches the end", [[whole], [short]], ""],
  ["most logs are whole", [[whole], [whole], [broken]], "warning"],
  ["half of the logs are whole", [[whole], [broken]], "lost"],
  ["no log reaches the end", [[short]], "lost"],
  ["only an earlier segment is damaged", [[broken, whole]], "warning"],
  ["the last write is torn", [[logOf("22|", { isTorn: true })]], "warning"],
])("the findings if %s", (_, logs, expected) => {
  const { kinds, report } = collector();
  new Logs(
    logs.map((runs) => ({ runs })),
    [],
  ).reportFaults(2, report);
  expect(kinds()).toBe(expected);
});
