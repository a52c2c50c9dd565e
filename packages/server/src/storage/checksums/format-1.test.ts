import { bytesFromLatin1, crc32c, emptyBytes } from "@etcd-ts/api";
import type { RowTable } from "@etcd-ts/store/rows";
import { writeRevisionKey } from "@etcd-ts/store/rows";
import { describe, expect, test } from "vitest";
import { type Batch, checksumsTable, type Database, tableNames } from "../../database.js";
import { BatchWriter } from "../backend/batch.js";
import { LiveDatabase } from "../backend/live-database.js";
import { openBlocks } from "../blocks/block-database.js";
import { MemoryTables } from "../memory/memory-tables.js";
import { openFormat1, storeDigests } from "./format-1.js";
import { verifyTables } from "./verify-tables.js";

const keyTable = tableNames.indexOf("key");
const metaTable = tableNames.indexOf("meta");
const usersTable = tableNames.indexOf("authUsers");

/** Tables that a test can damage. */
class RawDatabase {
  readonly keySizeMax = 100;
  readonly tables = new MemoryTables();
  commits = 0;

  get = (table: number, key: Uint8Array) => this.tables.get(table, key);
  scan: Database["scan"] = (...args) => this.tables.scan(...args);
  pin = () => this.tables.pin();
  lastCommitId = () => this.commits;
  refresh = () => {};
  size = () => ({ sizeBytes: 0, sizeInUseBytes: 0 });
  close = async () => {};

  async commit(batch: Batch) {
    this.tables.apply(batch);
    this.commits++;
    return this.size();
  }
}

function revision(main: number, sub = 0, tombstone = false): Uint8Array {
  const key = new Uint8Array(18);
  return key.subarray(0, writeRevisionKey(key, main, sub, tombstone));
}

function batchOf(...operations: (readonly [table: number, key: Uint8Array | string, value?: string])[]): Batch {
  const writer = new BatchWriter();
  for (const [table, key, value] of operations) {
    writer.add(
      table,
      typeof key === "string" ? bytesFromLatin1(key) : key,
      value === undefined ? value : bytesFromLatin1(value),
    );
  }
  return writer.upTo(writer.place);
}

const options = { path: "/data/data.mdb", crc32c, pause: async () => {}, isReadOnly: false };

function open(raw: RawDatabase): Promise<Database> {
  return openFormat1(raw, options);
}

/** Revisions 1 to 9, two users and an applied index, with their digests. */
async function filled(): Promise<{ raw: RawDatabase; database: Database }> {
  const raw = new RawDatabase();
  for (let main = 1; main <= 9; main++) {
    await raw.commit(batchOf([keyTable, revision(main), `value${main}`], [metaTable, "consistent_index", `${main}`]));
  }
  raw.tables.apply(batchOf([usersTable, "alice", "a"], [usersTable, "bob", "b"]));
  await storeDigests(raw, (await verifyTables(raw, options)).digests);
  return { raw, database: await open(raw) };
}

async function moveToCopy(database: Database, switchOver: () => Promise<void>): Promise<void> {
  const pace = { isOver: false, next: async () => {} };
  const copy = await openBlocks(new RawDatabase(), options);
  await new LiveDatabase(database).moveTo(copy, { pace, checkpoint: () => {}, switchOver });
}

describe.each([
  ["a record", keyTable, revision(5), revision(5, 1)],
  ["the last record", keyTable, revision(9), revision(10)],
  ["a user", usersTable, bytesFromLatin1("bob"), bytesFromLatin1("bod")],
] as const)("%s", (_name, table, key, otherKey) => {
  describe.each<[string, (rows: RowTable) => void]>([
    [
      "has a flipped bit",
      (rows) =>
        rows.set(
          key,
          rows.get(key)!.map((byte, i) => (i === 0 ? byte ^ 4 : byte)),
        ),
    ],
    ["is cut short", (rows) => rows.set(key, emptyBytes)],
    ["is missing", (rows) => rows.set(key, undefined)],
    [
      "has another key",
      (rows) => {
        rows.set(otherKey, rows.get(key));
        rows.set(key, undefined);
      },
    ],
  ])("that %s", (_fault, damage) => {
    async function damaged() {
      const made = await filled();
      damage(made.raw.tables.table(table));
      return made;
    }

    test("is found when the database is opened", async () => {
      await expect(open((await damaged()).raw)).rejects.toThrow(/data.mdb is damaged.*etcdctl member replace/);
    });

    test("is not converted if that happens after the opening", async () => {
      const { database } = await damaged();
      await expect(moveToCopy(database, () => expect.unreachable())).rejects.toThrow("is damaged");
    });
  });
});

test("the only changed value is located", async () => {
  const { raw } = await filled();
  raw.tables.table(keyTable).set(revision(7), bytesFromLatin1("other"));
  await expect(open(raw)).rejects.toThrow("the row of revision 7.0 does not match its checksum");
});

test("a key that is no revision is damage, even without digests", async () => {
  const raw = new RawDatabase();
  await raw.commit(batchOf([keyTable, "not a revision 17", "value"]));
  await expect(open(raw)).rejects.toThrow("has a row with an invalid key");
});

test("a database that is not read-only takes no commit", async () => {
  const { raw, database } = await filled();
  await expect(database.commit(batchOf([usersTable, "carol", "c"]))).rejects.toThrow("is converted before");
  expect(raw.commits).toBe(10);
});

test("damage in the stored checksums is damage", async () => {
  const { raw } = await filled();
  raw.tables.get(checksumsTable, bytesFromLatin1("tables"))![3]! ^= 1;
  await expect(open(raw)).rejects.toThrow("the stored checksums are damaged");
});

describe("after a release without checksums", () => {
  test.each([
    [
      "has applied entries",
      batchOf([keyTable, revision(10), "new"], [keyTable, revision(1)], [metaTable, "consistent_index", "10"]),
    ],
    ["has compacted at the same applied index", batchOf([keyTable, revision(2)])],
    ["has changed the storage version", batchOf([metaTable, "storageVersion", "3.6.0"])],
  ])("%s, the database opens", async (_name, batch) => {
    const { raw } = await filled();
    await raw.commit(batch);
    expect((await open(raw)).get(keyTable, revision(3))).toEqual(bytesFromLatin1("value3"));
  });

  test("a rewritten record is damage all the same", async () => {
    const { raw } = await filled();
    await raw.commit(batchOf([keyTable, revision(3), "other"]));
    await expect(open(raw)).rejects.toThrow("revision 3.0");
  });
});

test("the stored form of the digests stays as released", async () => {
  const { raw } = await filled();
  expect(Buffer.from(raw.tables.get(checksumsTable, bytesFromLatin1("tables"))!).toString("hex")).toMatchInlineSnapshot(
    `"01000000000000000a0000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000002b5cdb9a3458f16d100000000000000000000000000000000000000000000000988c08d114b53939100000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000011952ff88c95b6f180000000000000000000000000000000000000000000000000000000000000000ba0cd5c1"`,
  );
});

test("a row that its reader cannot decode is reported as damage", async () => {
  const live = new LiveDatabase((await filled()).database);
  const reported = [];
  live.onDamage = (error) => reported.push(error);
  const error = live.damaged("a row cannot be decoded");
  expect(reported).toEqual([error]);
  expect(error.message).toContain("/data/data.mdb");
});
