import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { afterAll, expect, test } from "vitest";
import { createNodeEnv } from "../platform/env.js";
import {
  acceptRecordedDamage,
  type DataRecord,
  readDataRecord,
  recordedDamage,
  unconfirmedRecord,
  writeDataRecord,
} from "./data-record.js";

const { disk } = createNodeEnv({ logLevel: "error" });
const directory = mkdtempSync(`${tmpdir()}/etcd-record-`);
afterAll(() => rmSync(directory, { recursive: true }));

const damaged: DataRecord = {
  state: "damaged",
  finding: { kind: "checksum", text: "database file /数据/é/data.mdb is damaged" },
  sharesVoteWith: ["8e9e05c52164694d"],
  isDisputed: true,
  kept: [{ name: "lmdb-3", differs: true }],
};

test("accepted damage leaves unconfirmed data that still share their vote", async () => {
  expect(await readDataRecord(disk, directory)).toBeUndefined();
  await writeDataRecord(disk, directory, damaged);
  expect(await recordedDamage(disk, directory)).toEqual(damaged.finding);
  await acceptRecordedDamage(disk, directory);
  expect(await readDataRecord(disk, directory)).toEqual({ ...damaged, state: "unconfirmed", finding: undefined });
});

test.each([
  "",
  "null",
  '{"state":"confirmed"}',
  JSON.stringify({ ...unconfirmedRecord, state: "damaged" }),
  JSON.stringify({ ...damaged, state: "confirmed" }),
  JSON.stringify({ ...damaged, kept: [{ name: "../wal", differs: false }] }),
])("%j is no record", async (text) => {
  writeFileSync(`${directory}/STATE`, text);
  expect(await readDataRecord(disk, directory)).toBe("unreadable");
});
