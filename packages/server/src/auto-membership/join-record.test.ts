/** The fixture holds the `JOIN` files and the responses of real processes of release 1.0.0. */

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { DiskError } from "../env.js";
import { MemoryDisk } from "../storage/memory/memory-disk.js";
import { isStranger } from "./cluster-name.js";
import { ForceHistory } from "./force-history.js";
import { readRecord, recordOf, removeRecord, writeRecord } from "./join-record.js";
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

const founding = { initialCluster: "m1=http://m1:1", ids: ["1"] };
const examples = {
  agreed: { id: "1", founding },
  founded: { founding, hasStarted: false },
  admitted: { id: "1", clusterId: "a", members: "[]", forceId: "f", hasStarted: false, mustSetAside: true },
  removed: { id: "1", contacts: ["http://m2:1"], forceId: "f" },
  duplicate: { reason: "why", urls: ["http://m2:1"], index: 5 },
  superseded: { reason: "why", url: "http://m2:1", clusterId: "b" },
};
const parsed = (fields) => readRecord(diskWith(JSON.stringify(fields)), "data");

test.each(Object.entries(examples))("a record of kind %s is kept until it is removed", async (kind, fields) => {
  const disk = new MemoryDisk({ forgets: () => false });
  await writeRecord(disk, "data", { kind, ...fields });
  expect([await disk.exists("data/JOIN"), await readRecord(disk, "data")]).toEqual([true, { kind, ...fields }]);
  await removeRecord(disk, "data");
  expect(await readRecord(disk, "data")).toBeUndefined();
});

test.each([
  ["agreed", ["id", "founding"]],
  ["founded", ["founding"]],
  ["admitted", ["id", "clusterId", "members"]],
  ["removed", ["id", "contacts"]],
  ["duplicate", ["urls", "index"]],
])("a record of kind %s counts as lost without its kind or one of %j", async (kind, names) => {
  for (const name of ["kind", ...names])
    expect(await parsed({ kind, ...examples[kind], [name]: null })).toBeUndefined();
});

test("a finding that is no text does not prove a removal", async () => {
  expect((await parsed({ kind: "removed", ...examples.removed, finding: 7 })).finding).toBeUndefined();
});

const member = { memberId: 1n, membership: { members: () => [{ peerUrls: ["listed", "both"] }] } };

test.each(["duplicate", "superseded"])("the verdict %s is recorded as it is", (kind) => {
  const verdict = { kind, ...examples[kind] };
  expect(recordOf(verdict, member, [])).toEqual(verdict);
});

test.each([
  ["obsolete", { finding: "why", forceId: "f" }],
  ["contradicted", {}],
  ["reported", {}],
])("the verdict %s is recorded as a removal with the evidence %j", (kind, evidence) => {
  const record = recordOf({ kind, reason: "why", forceId: "f" }, member, ["given", "both"]);
  expect(record).toEqual({ kind: "removed", id: "1", contacts: ["given", "both", "listed"], ...evidence });
});
