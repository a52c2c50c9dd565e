import { bytesFromLatin1, crc32c, emptyBytes } from "@etcd-ts/api";
import { encodeRevisionKey, Mvcc } from "@etcd-ts/store";
import { expect, test, vi } from "vitest";
import { nodeDigest } from "../../platform/encoding/digest.js";
import { BufferedBackend } from "../backend/buffered-backend.js";
import { noLeases } from "../snapshot/image-status.js";
import { Block } from "./block.js";
import { openBlocks } from "./block-database.js";
import { blocksTable } from "./root.js";
import { commit, keyOf, open, rowsOf, Store, scrub, table } from "./testing/block-fixture.js";
import { blockLimits } from "./tree-builder.js";

const rows = ["one", "", "three", "four", "five"].map((value, i) => [keyOf(i), value]);

/** Returns the bytes that the store holds. */
const largestLeaf = (store) =>
  [...store.tables[blocksTable].values()]
    .filter((bytes) => !new Block(bytes).isBranch)
    .sort((a, b) => b.length - a.length)[0];

test("a scan checks all values of an intact leaf with one CRC", async () => {
  const counted = vi.fn(crc32c);
  const database = await openBlocks(new Store(), { path: "/data.mdb", crc32c: counted });
  await commit(database, rows);
  counted.mockClear();
  expect(rowsOf(database, keyOf(1), keyOf(4))).toEqual(rows.slice(1, 4));
  // The others are for the header and the three keys.
  expect(counted).toHaveBeenCalledTimes(5);
});

test.each([0, 2, 4])("damage in the value of row %i is found, and costs only that row", async (position) => {
  const store = new Store();
  const database = await open(store);
  await commit(database, rows);
  new Block(largestLeaf(store)).value(position)[1] ^= 1;
  const finding = /does not match its checksum/;
  expect(() => rowsOf(database)).toThrow(finding);
  expect(() => database.leaves.scan(table, emptyBytes, () => true)).toThrow(finding);
  await expect(scrub(database)).rejects.toThrow(finding);
  const others = rows.toSpliced(position, 1);
  expect([...rowsOf(database, "", keyOf(position)), ...rowsOf(database, keyOf(position + 1))]).toEqual(others);
  await commit(database, [[keyOf(position)]]);
  expect(rowsOf(database)).toEqual(others);
});

test("two values that have changed places are found", async () => {
  const store = new Store();
  const database = await open(store);
  await commit(database, rows);
  const leaf = new Block(largestLeaf(store));
  leaf.value(3).set(bytesFromLatin1("five"));
  leaf.value(4).set(bytesFromLatin1("four"));
  expect(() => rowsOf(database)).toThrow(/does not match its checksum/);
});

test("the hash of the keys reads only uncommitted rows a second time, and still finds a damaged value", async () => {
  const store = new Store();
  const clock = { now: () => 0, wallTime: () => 0, setTimer: () => ({ cancel() {} }), defer: queueMicrotask };
  const database = await open(store, blockLimits);
  const backend = new BufferedBackend({ clock, digest: nodeDigest, database, onFailure: () => {} });
  const counted = vi.fn(crc32c);
  const mvcc = new Mvcc({ backend, leases: noLeases, crc32c: counted });
  const write = (key, sizeBytes?) => {
    const txn = mvcc.begin();
    if (sizeBytes === undefined) txn.deleteKey(key);
    else txn.put(key, new Uint8Array(sizeBytes).fill(7), 0n);
    mvcc.publish(txn);
    backend.sealEntry(mvcc.currentRevision(), 1);
  };
  for (const sizeBytes of [0, 1, 300, 5000, 70_000, undefined]) write("a", sizeBytes);
  await backend.flush();
  write("b", 10);
  write("b");

  let expected = crc32c(0, bytesFromLatin1("key"));
  backend.scanRecords(0, 0, 100, (main, sub, tombstone, value) => {
    expected = crc32c(crc32c(expected, encodeRevisionKey(main, sub, tombstone)), value);
    return true;
  });
  const hash = () => mvcc.startHash(0).step(Number.POSITIVE_INFINITY);
  expect(hash()).toEqual({ hash: expected, compactRevision: -1, hashRevision: 9 });
  expect(counted.mock.calls.reduce((sum, [, bytes]) => sum + bytes.length, 0)).toBeLessThan(100);

  const leaf = largestLeaf(store);
  leaf[leaf.length - 1] ^= 1;
  expect(hash).toThrow(/does not match its checksum/);
});
