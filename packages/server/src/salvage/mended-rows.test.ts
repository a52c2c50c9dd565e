import { crc32c } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { keyTable } from "../storage/checksums/verify-tables.js";
import { MendedRows } from "./mended-rows.js";
import { withCrc } from "./testing/requests.js";
import { collector, damaged, destroyed, gap, row, storedRows, unverified } from "./testing/rows.js";

const [a, b, c] = [..."abc"].map((key) => row(key, withCrc(`value of ${key}`)));
/** It has the checksum of `a`. */
const twin = row("a", withCrc("other text"));
const wrong = row("a", "wrong");
const flipped = damaged(a, "v", "w");
const reliable = (...key) => ({ name: "peer", rows: storedRows({ key }) });
const outvoted = (...key) => ({ ...reliable(...key), isUnreliable: true });

/** Returns the name of the row with this value, and a "?" if it is uncertain. */
function nameOf({ kind, value, isDamaged, isUncertain }) {
  if (kind === "gap" || isDamaged) return "lost";
  const [name] = Object.entries({ a, b, c, twin }).find(([, each]) => Buffer.compare(each.value, value) === 0);
  return isUncertain ? `${name}?` : name;
}

test.each([
  ["an intact row stays", [a], [reliable(twin)], "a", 0],
  ["damaged rows come from a peer", [destroyed(a), destroyed(b)], [reliable(), reliable(a, b)], "a b", 2],
  ["a row with another checksum is no replacement", [destroyed(a), b], [reliable(wrong)], "lost b", 0],
  ["the first outvoted peer gives an uncertain row", [destroyed(a)], [outvoted(a), outvoted(twin)], "a?", 0],
  ["a reliable peer comes before an outvoted one", [destroyed(a)], [outvoted(twin), reliable(a)], "a", 1],
  ["a difference of one byte makes any replacement certain", [damaged(a, "v", "?")], [outvoted(a)], "a", 1],
  ["a difference of two bytes does not", [damaged(a, "va", "??")], [outvoted(a)], "a?", 0],
  ["a corrected bit comes before an outvoted peer", [flipped], [outvoted(twin)], "a", 1],
  ["a gap is filled by a peer that is ahead", [gap([a, b])], [reliable(a, b, c)], "a b", 1],
  ["each gap gets its own rows", [gap([a]), gap([b])], [reliable(a, b)], "a b", 2],
  ["a gap is filled by its own remains", [gap([a, b], [a, b].map(unverified))], [], "a b", 1],
  ["a gap stays if no listing has its digest", [gap([a, b])], [reliable(a), reliable(wrong, b)], "lost", 0],
  ["the remains mend a peer's listing", [gap([a, b], [a])], [reliable(destroyed(a), b)], "a b", 2],
  ["a reliable listing comes before an outvoted one", [gap([a])], [outvoted(twin), reliable(a)], "a", 1],
  ["an outvoted listing is uncertain", [gap([a, b], [wrong])], [outvoted(a, b)], "a? b?", 0],
  [
    "reliable rows replace those of an outvoted listing",
    [gap([a, b, c], [a])],
    [outvoted(twin, b, c), reliable(wrong, c)],
    "a b? c",
    0,
  ],
  ["a corrected row of an outvoted listing stays uncertain", [gap([a])], [outvoted(flipped)], "a?", 0],
  ["outvoted peers do not confirm each other", [gap([a])], [outvoted(damaged(a, "v", "?")), outvoted(a)], "a?", 0],
])("%s", (_, own, others, expected, recoveredCount) => {
  const { kinds, report } = collector();
  const rows = new MendedRows(reliable(...own), others, crc32c, report);
  // The second reading must not report anything again.
  for (let i = 0; i < 2; i++) expect([...rows.pieces(keyTable)].map(nameOf).join(" ")).toBe(expected);
  expect(rows.hasLosses).toBe(/lost|\?/.test(expected));
  expect(kinds()).toBe(Array(recoveredCount).fill("recovered").join(" "));
});

test.each([
  ["lacks it", b, undefined],
  ["has the same bytes", a, undefined],
  ["has other bytes with the same checksum", twin, "peer"],
  ["has a damaged row with its checksum", destroyed(a), undefined],
  ["has a damaged row with another checksum", destroyed(wrong), "peer"],
])("whether a row without a checksum is contradicted by a peer that %s", (_, other, expected) => {
  expect(new MendedRows(reliable(), [reliable(other)], crc32c).contradictedBy(keyTable, unverified(a))).toBe(expected);
});
