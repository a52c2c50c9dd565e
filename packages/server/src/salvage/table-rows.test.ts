import { crc32c } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { tableNames } from "../database.js";
import { TableRows } from "./table-rows.js";
import { withCrc } from "./testing/requests.js";
import { damaged, rawFile, row, unverified } from "./testing/rows.js";

const [a, b] = [row("a", "value"), row("b", "the value")];
const noDigests = { get: () => undefined };
const outdated = { lastCommitId: 2 };
const gapOf = (rows) => [{ kind: "gap", digest: { rows } }];

test.each([
  ["is intact", "key", [a, b], {}, [a, b]],
  ["has one damaged value", "lease", [a, damaged(b)], {}, [a, damaged(b)]],
  ["has two damaged values", "key", [damaged(a), damaged(b, "the")], {}, gapOf(2)],
  ["has no digest", "key", [a, b], noDigests, [a, b].map(unverified)],
  ["has no digest and lacks a row", "key", [a], noDigests, gapOf(2)],
  ["is missing", "key", [], { ...noDigests, rowCount: () => undefined }, gapOf(1)],
  ["is missing in an early release", "owner", [], { ...noDigests, rowCount: () => undefined }, []],
  [
    "a release without checksums may have rewritten",
    "lease",
    [a, damaged(b)],
    outdated,
    [a, damaged(b)].map(unverified),
  ],
  ["no release rewrites", "key", [a, damaged(b)], outdated, [a, damaged(b)]],
  ["a release without checksums has compacted", "key", [b], { ...outdated, rowCount: () => 1 }, [unverified(b)]],
])("the rows of a table that %s", (_, name, found, more, expected) => {
  const file = { ...rawFile({ [name]: found }, { [name]: [a, b] }), ...more };
  expect([...new TableRows(file, crc32c).pieces(tableNames.indexOf(name))]).toMatchObject(expected);
});

test("digests with a flipped bit still verify a range of rows", () => {
  const file = rawFile({ key: [a, b] });
  file.get("checksums")[3] ^= 1;
  expect([...new TableRows(file, crc32c).pieces(tableNames.indexOf("key"), a.key, b.key)]).toEqual([a]);
});

test("a table is a gap if either of two rows may be the damaged one", () => {
  const [one, other] = ["a", "b"].map((key) => row(withCrc(key), "value"));
  const file = rawFile({ key: [one, damaged(other)] });
  expect([...new TableRows(file, crc32c).pieces(tableNames.indexOf("key"))]).toMatchObject(gapOf(2));
});
