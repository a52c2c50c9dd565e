import { crc32c } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { loggedRows } from "./logged-rows.js";
import { put, withCrc } from "./testing/requests.js";
import { damaged, deletionRow, destroyed, entriesOf, putRow, storedRows } from "./testing/rows.js";

const [first, second, other] = [putRow("a", 2), putRow("a", 5, { created: 2, version: 2 }), putRow("b", 4)];
const [a, b] = [put("a", "value"), put("b", "value")];
const refused = (count, key = "x") => Array(count).fill(put(key, "wrong"));
const [right, twin] = [withCrc("the value"), withCrc("different")];
const [withCrcValue, withCrcName] = [putRow("a", 2, { value: right }), putRow(withCrc("name"), 2)];

test.each([
  ["rebuilds a key's first and next put", [destroyed(first), destroyed(second)], [a, a], [first, second]],
  [
    "rebuilds the put of a key that was deleted",
    [first, deletionRow("a", 3), destroyed(putRow("a", 4))],
    [a, a],
    [putRow("a", 4)],
  ],
  ["takes the version from the damaged row after a compaction", [damaged(second)], [a], [second]],
  ["gives nothing without the right put", [damaged(first)], refused(1, "a"), []],
  ["is searched by the row's name", [damaged(first)], [...refused(500, "a"), a], [first]],
  [
    "is searched for 500 puts after the previous row's",
    [first, deletionRow("c", 3), destroyed(other)],
    [a, ...refused(499), b],
    [other],
  ],
  ["is searched no further", [first, destroyed(other)], [a, ...refused(500), b], []],
  [
    "is searched up to candidate 1,500",
    [first, destroyed(other)],
    [a, ...refused(499), b, a, a, ...refused(500)],
    [other],
  ],
  [
    "gives the nearer of two equally similar values for a row without a name",
    [destroyed(withCrcValue)],
    [right, twin].map((value) => put("a", value)),
    [withCrcValue],
  ],
  ["is searched for 1,500 candidates at most", [first, destroyed(other)], [a, a, a, a, ...refused(375), b], []],
  [
    "gives the most similar of the values with one checksum",
    [damaged(withCrcValue, "the", "???")],
    [twin, right, twin].map((value) => put("a", value)),
    [withCrcValue],
  ],
  [
    "gives the row's own name before another with its checksum",
    [damaged(withCrcName)],
    [put(withCrc("twin"), "value")],
    [withCrcName],
  ],
  ["does not keep a damaged name", [damaged(first, "a", "z")], [a], [first]],
  [
    "gives the later of two equally similar values",
    [damaged(withCrcValue, right, "?".repeat(right.length))],
    [twin, right].map((value) => put("a", value)),
    [withCrcValue],
  ],
])("the log %s", (_, key, requests, expected) => {
  expect(loggedRows(storedRows({ key }), entriesOf(requests), crc32c)).toEqual(expected);
});
