import { crc32c } from "@etcd-ts/api";
import { encodeLeaseRow, leaseRowKey } from "@etcd-ts/store";
import { expect, test, vi } from "vitest";
import { defaults, memberEnv, writeLog } from "../bootstrap/testing/memory-member.js";
import { tableNames } from "../database.js";
import { open, Store } from "../storage/blocks/testing/block-fixture.js";
import { rowsOfAppliedLog } from "./applied-log.js";
import { put } from "./testing/requests.js";
import { damaged, entriesOf, gap, putRow, row, storedRows, unverified } from "./testing/rows.js";

const [a, b, c, d] = [..."abcd"].map((key, at) => putRow(key, at + 2));

/** The log has a put of each of the `keys`. Each offer is a function that lists the rows of a table. */
async function offersFor(tables, keys) {
  const env = memberEnv();
  await writeLog(env, { entries: entriesOf([...keys].map((key) => put(key, "value"))) });
  const ports = { ...env, codec: { crc32c }, openDatabase: () => open(new Store()) };
  const candidate = { source: { config: defaults, rows: storedRows(tables) }, tables: {} };
  const offers = [];
  for await (const { rows } of rowsOfAppliedLog(ports, candidate, defaults, "/scratch", expect.unreachable)) {
    offers.push((table, hi) =>
      [...rows.pieces(tableNames.indexOf(table), undefined, hi)].filter(({ kind }) => kind === "row"),
    );
  }
  return offers;
}

test("a logged put is offered only as a row of the keys", async () => {
  const [rowsOf] = await offersFor({ key: [damaged(a)] }, "a");
  expect([rowsOf("key"), rowsOf("lease")]).toEqual([[a], []]);
});

test("a log without the put before the gap is applied only from its beginning", async () => {
  expect(await offersFor({ key: [a, gap([b])] }, "b")).toHaveLength(1);
});

test("a replay from the put before the gap offers each row once, up to the bound", async () => {
  const lease = row(leaseRowKey(1n), encodeLeaseRow({ id: 1n, ttl: 5, remainingTtl: 0 }));
  const [, rowsOf] = await offersFor({ key: [a, b, c, gap([d])], lease: [lease] }, "abcd");
  expect([rowsOf("key", b.key), rowsOf("key", d.key)]).toEqual([[a], [a, b, unverified(c)]]);
  expect(rowsOf("lease")).toEqual([unverified(lease)]);
});

test("a replay does not begin at a put without a checksum", async () => {
  const [, rowsOf] = await offersFor({ key: [a, unverified(putRow("x", 3)), gap([c])] }, "abc");
  expect(rowsOf("key")).toEqual([a, b, c].map(unverified));
});

test("a bug is not taken for a log that cannot be listed", async () => {
  const list = vi.fn(async () => []).mockRejectedValueOnce(new TypeError("a bug"));
  await expect(rowsOfAppliedLog({ disk: { list } }, { tables: {} }, defaults).next()).rejects.toThrow("a bug");
});
