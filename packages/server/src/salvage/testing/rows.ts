/** Stored rows in memory, for the tests that need no data directory. */

import { bytesFromLatin1 as bytes, compareBytes, crc32c, latin1FromBytes, messageBytes } from "@etcd-ts/api";
import { encodeInternalRaftRequest, sizeInternalRaftRequest } from "@etcd-ts/api/etcdserverpb";
import { encodeKeyValue, sizeKeyValue } from "@etcd-ts/api/mvccpb";
import { EntryType } from "@etcd-ts/raft";
import { encodeRevisionKey } from "@etcd-ts/store";
import { tableNames } from "../../database.js";
import { encodeDigests, TableDigest } from "../../storage/checksums/table-digest.js";
import { LogTail } from "../log-tail.js";
import { rowChecksum, rowsBetween } from "../stored-rows.js";

const asBytes = (data) => (typeof data === "string" ? bytes(data) : data);

export function row(name, content) {
  const [key, value] = [asBytes(name), asBytes(content)];
  return { kind: "row", key, value, checksum: rowChecksum(crc32c, key, value), isDamaged: false };
}

const recordOf = (fields) => messageBytes({ size: sizeKeyValue, encode: encodeKeyValue }, fields);

/** By default, the put creates the key. */
export function putRow(key, main, { sub = 0, created = main, version = 1, value = "value", ...more } = {}) {
  const fields = { key: bytes(key), value: bytes(value), createRevision: created, modRevision: main, version, ...more };
  return row(encodeRevisionKey(main, sub), recordOf(fields));
}

export const deletionRow = (key, main) => row(encodeRevisionKey(main, 0, true), recordOf({ key: bytes(key) }));

/** The row keeps its checksum, but has `replacement` in place of `text`. */
export function damaged(intact, text = "value", replacement = "?????") {
  return { ...intact, value: bytes(latin1FromBytes(intact.value).replace(text, replacement)), isDamaged: true };
}

export const destroyed = (intact) => ({ ...intact, value: intact.value.map(() => 0xff), isDamaged: true });
export const unverified = (stored) => ({ ...stored, checksum: undefined, isDamaged: false });

function digestOf(rows) {
  const digest = new TableDigest();
  for (const { key, checksum } of rows) digest.add(crc32c(0, key), checksum);
  return digest;
}

export function gap(written, remains = [], hi = undefined) {
  return { kind: "gap", lo: written[0].key, hi, digest: digestOf(written), remains: () => remains };
}

/** `tables` has the rows and gaps by the table's name. */
export function storedRows(tables) {
  const within = (piece, lo, hi) =>
    piece.kind === "row"
      ? [...rowsBetween([piece], lo, hi)]
      : { ...piece, remains: () => rowsBetween(piece.remains(), lo, hi) };
  return { pieces: (table, lo, hi) => (tables[tableNames[table]] ?? []).flatMap((piece) => within(piece, lo, hi)) };
}

/** A file in data format 1 with the rows of `tables`, and the digests of `written`. */
export function rawFile(tables, written = tables) {
  const digests = encodeDigests({ commitId: 1, tables: tableNames.map((name) => digestOf(written[name] ?? [])) });
  return {
    lastCommitId: 1,
    hasTable: () => true,
    get: (table) => (table === "checksums" ? digests : undefined),
    rows: (name, lo) =>
      (tables[name] ?? []).filter(({ key }) => compareBytes(key, lo) >= 0).map(({ key, value }) => [key, value]),
    rowCount: (name) => written[name]?.length,
    close() {},
  };
}

export function entriesOf(requests) {
  const encoder = { size: sizeInternalRaftRequest, encode: encodeInternalRaftRequest };
  return requests.map((request, i) => ({
    index: i + 1,
    type: EntryType.normal,
    data: messageBytes(encoder, { header: { id: BigInt(i + 1) }, ...request }),
  }));
}

/** Collects findings as lines such as "lost: user alice". */
export function collector() {
  const lines = [];
  const report = (kind, ...parts) =>
    lines.push(`${kind}: ${parts.map((part) => latin1FromBytes(asBytes(part))).join("")}`);
  return { lines, report, kinds: () => lines.map((line) => line.split(":")[0]).join(" ") };
}

/** `text` has the term of each entry from index 1 on, or "." for one that the log lacks. Those before the "|" are committed. */
export function logOf(text, { data, ...more } = {}) {
  const entries = [...text.replace("|", "")].flatMap((term, i) =>
    term === "." ? [] : { index: i + 1, term: Number(term), data },
  );
  return Object.assign(new LogTail(), { entries, commitIndex: text.indexOf("|") }, more);
}
