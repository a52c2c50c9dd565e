/** The fixture holds the `JOIN` files and the responses of real processes of release 1.0.0. */

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { DiskError } from "../env.js";
import { MemoryDisk } from "../storage/memory/memory-disk.js";
import { isStranger } from "./cluster-name.js";
import { ForceHistory } from "./force-history.js";
import { readRecord, writeRecord } from "./join-record.js";
import { parseStatus } from "./messages.js";

const { records, statuses } = JSON.parse(readFileSync(new URL("testdata/1.0.0.json", import.meta.url), "utf8"));
const diskWith = (text) => ({ readFile: async () => Buffer.from(text), syncDirectory: async () => {} });

test.each(Object.keys(records))("the record `%s` of 1.0.0 opens whole", async (kind) => {
  expect(await readRecord(diskWith(records[kind]), "data")).toMatchObject(JSON.parse(records[kind]));
});

test("a record with a bad sector counts as a lost one", async () => {
  const error = Object.assign(Object.create(DiskError.prototype), { code: "EIO" });
  expect(await readRecord({ readFile: () => Promise.reject(error) }, "data")).toBeUndefined();
});

test("a finding of 1.0.0 about another cluster names the URL that can withdraw it", async () => {
  const record = await readRecord(diskWith(records.superseded), "data");
  expect(record).toMatchObject({ url: "http://127.0.0.1:26884", clusterId: "7e6d4a025044dbcb" });
});

test.each(Object.keys(statuses))("a `%s` process of 1.0.0 is understood, and is no stranger", (kind) => {
  const status = parseStatus(statuses[kind]);
  expect(status).toMatchObject(JSON.parse(statuses[kind]));
  expect(isStranger({ clusterName: "ours" }, status)).toBe(false);
});

test.each([
  [
    '{"forceId":"3fa1c07e55d2b904","overruledIds":["","0b"]}\n',
    { forceId: "3fa1c07e55d2b904", overruledIds: ["", "0b"] },
  ],
  ['{"forceId":7,"overruledIds":[null]}', { forceId: "", overruledIds: [] }],
  ["damaged", { forceId: "", overruledIds: [] }],
])("the history %j opens", async (text, ids) => {
  const history = new ForceHistory(diskWith(text), "data");
  await history.load();
  expect(history.ids).toEqual(ids);
});

test("a record keeps text that is not ASCII", async () => {
  const disk = new MemoryDisk({ forgets: () => false });
  const record = { ...JSON.parse(records.superseded), reason: "é 成员 🙂" };
  await writeRecord(disk, "data", record);
  expect(await readRecord(disk, "data")).toMatchObject(record);
});
