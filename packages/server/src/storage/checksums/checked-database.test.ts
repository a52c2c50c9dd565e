import { bytesFromLatin1, crc32c, emptyBytes, latin1FromBytes } from "@etcd-ts/api";
import type { RowTable } from "@etcd-ts/store/rows";
import { writeRevisionKey } from "@etcd-ts/store/rows";
import { describe, expect, test } from "vitest";
import { type Batch, checksumsTable, type Database, tableNames } from "../../database.js";
import { BatchWriter } from "../backend/batch.js";
import { LiveDatabase } from "../backend/live-database.js";
import { MemoryTables } from "../memory/memory-tables.js";
import { PinnedRows } from "../snapshot/pinned-rows.js";
import { openChecked } from "./checked-database.js";
import { RecordChecksums } from "./record-checksums.js";

const keyTable = tableNames.indexOf("key");
const metaTable = tableNames.indexOf("meta");
const usersTable = tableNames.indexOf("authUsers");

/** Tables that a test can damage. Like LMDB's, its reads may see a commit before the promise resolves. */
class RawDatabase {
  readonly keySizeMax = 100;
  readonly tables = new MemoryTables();
  commits = 0;
  /** Called within a commit, before and after its rows are written. */
  during = (): void => {};

  get = (table: number, key: Uint8Array) => this.tables.get(table, key);
  scan: Database["scan"] = (...args) => this.tables.scan(...args);
  pin = () => this.tables.pin();
  lastCommitId = () => this.commits;
  refresh = () => {};
  size = () => ({ sizeBytes: 0, sizeInUseBytes: 0 });
  close = async () => {};

  async commit(batch: Batch) {
    this.during();
    this.tables.apply(batch);
    this.commits++;
    this.during();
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

function open(raw: RawDatabase): Promise<Database> {
  return openChecked(raw, { path: "/data/data.mdb", crc32c, pause: async () => {} });
}

/** Revisions 1 to 9, two users and an applied index. */
async function filled(): Promise<{ raw: RawDatabase; database: Database }> {
  const raw = new RawDatabase();
  const database = await open(raw);
  for (let main = 1; main <= 9; main++) {
    await database.commit(
      batchOf([keyTable, revision(main), `value${main}`], [metaTable, "consistent_index", `${main}`]),
    );
  }
  await database.commit(batchOf([usersTable, "alice", "a"], [usersTable, "bob", "b"]));
  return { raw, database };
}

function readPinned(database: Database): void {
  const rows = new PinnedRows(database.pin());
  for (const bucket of rows.names) for (const _ of rows.visit(bucket, () => {}));
}

async function moveToCopy(database: Database, switchOver = async () => {}): Promise<void> {
  const pace = { isOver: false, next: async () => {} };
  await new LiveDatabase(database).moveTo(await open(new RawDatabase()), { pace, checkpoint: () => {}, switchOver });
}

function drawFrom(seed: number): (bound: number) => number {
  let state = seed;
  return (bound) => {
    state = (Math.imul(state, 1103515245) + 12345) >>> 0;
    return (state >>> 8) % bound;
  };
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

    test("is reported by each kind of read, and not handed out", async () => {
      const { raw, database } = await damaged();
      const reports: string[] = [];
      database.integrity!.onDamage = ({ path }) => reports.push(path);
      const seen: string[] = [];
      const scan = () => database.scan(table, emptyBytes, undefined, (each) => seen.push(latin1FromBytes(each)) > 0);
      for (const read of [() => database.get(table, key), scan, () => readPinned(database)]) {
        expect(read).toThrow("database file /data/data.mdb is damaged");
      }
      expect(reports).toHaveLength(3);
      expect(seen.every((each) => each < latin1FromBytes(key))).toBe(true);
      expect(database.get(keyTable, revision(4))).toEqual(bytesFromLatin1("value4"));
      await expect(open(raw)).rejects.toThrow(/is damaged.*etcdctl member replace/);
    });

    test("is not copied by a defragmentation", async () => {
      const { database } = await damaged();
      await expect(moveToCopy(database, () => expect.unreachable())).rejects.toThrow("is damaged");
    });

    test("is still found after later commits", async () => {
      const { raw, database } = await damaged();
      await database.commit(batchOf([keyTable, revision(20), "later"], [usersTable, "carol", "c"]));
      await expect(open(raw)).rejects.toThrow("is damaged");
    });
  });
});

test("the only changed value is located", async () => {
  const { raw } = await filled();
  raw.tables.table(keyTable).set(revision(7), bytesFromLatin1("other"));
  await expect(open(raw)).rejects.toThrow("the row of revision 7.0 does not match its checksum");
});

test("a row that has its former value again is damage", async () => {
  const { raw, database } = await filled();
  await database.commit(batchOf([usersTable, "bob", "new"]));
  raw.tables.table(usersTable).set(bytesFromLatin1("bob"), bytesFromLatin1("b"));
  expect(() => database.get(usersTable, bytesFromLatin1("bob"))).toThrow("is damaged");
  await expect(open(raw)).rejects.toThrow('a row of table "authUsers" does not match');
});

test("a defragmentation notices a missing row that no chunk can miss by itself", async () => {
  const raw = new RawDatabase();
  const database = await open(raw);
  await database.commit(batchOf(...Array.from({ length: 600 }, (_, i) => [usersTable, `user${i}`, "u"] as const)));
  raw.tables.table(usersTable).set(bytesFromLatin1("user299"), undefined);
  await expect(moveToCopy(database)).rejects.toThrow('table "authUsers" has 599 rows, but 600 were written');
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
  ])("%s, the database opens, and is protected again", async (_name, batch) => {
    const { raw } = await filled();
    await raw.commit(batch);
    const database = await open(raw);
    readPinned(database);
    await database.commit(batchOf([usersTable, "carol", "c"]));
    raw.tables.table(keyTable).set(revision(3), undefined);
    await expect(open(raw)).rejects.toThrow("is damaged");
  });

  test("a rewritten record is damage all the same", async () => {
    const { raw } = await filled();
    await raw.commit(batchOf([keyTable, revision(3), "other"]));
    await expect(open(raw)).rejects.toThrow("revision 3.0");
  });
});

test("an intact database passes all checks, also during a commit", async () => {
  const draw = drawFrom(1);
  const raw = new RawDatabase();
  let database = await open(raw);
  const someKey = () => revision(draw(40), draw(3), draw(4) === 0);
  raw.during = () => {
    for (const table of [keyTable, usersTable]) database.scan(table, emptyBytes, undefined, () => true);
    database.scan(keyTable, someKey(), someKey().subarray(0, 8), () => true);
    database.get(keyTable, someKey());
    readPinned(database);
  };
  for (let round = 0; round < 200; round++) {
    const operations = Array.from({ length: draw(12) }, () => {
      const row = draw(3) === 0 ? ([usersTable, `user${draw(9)}`] as const) : ([keyTable, someKey()] as const);
      return draw(3) === 0 ? row : ([...row, "v".repeat(draw(9))] as const);
    });
    await database.commit(batchOf(...operations));
    raw.during();
    if (round % 20 === 0) database = await open(raw);
  }
  await moveToCopy(database);
  expect(raw.tables.keys(keyTable).length).toBeGreaterThan(50);
});

test.each([1, 2, 5])("the checksums of records behave as a sorted map, with pages of %i rows", (pageRows) => {
  const draw = drawFrom(pageRows);
  const checksums = new RecordChecksums(pageRows);
  const model = new Map<string, number>();
  for (let round = 0; round < 300; round++) {
    for (let left = draw(10); left > 0; left--) {
      const key = revision(draw(20), draw(2), draw(3) === 0);
      const checksum = draw(round % 100 < 50 ? 4 : 1) === 0 ? undefined : draw(1000) - 500;
      expect(checksums.change(key, 0, key.length, checksum)).toBe(model.get(latin1FromBytes(key)));
      if (checksum === undefined) model.delete(latin1FromBytes(key));
      else model.set(latin1FromBytes(key), checksum);
    }
    checksums.settle();
    const [lo, hi] = [revision(draw(10), draw(2)), revision(10 + draw(12)).subarray(0, 8)];
    const scan = checksums.follow(lo, hi);
    const keys = [...model.keys()].sort().filter((key) => key >= latin1FromBytes(lo) && key < latin1FromBytes(hi));
    expect(checksums.follow(lo, hi).isComplete()).toBe(keys.length === 0);
    expect(keys.map((key) => scan.next(bytesFromLatin1(key)))).toEqual(keys.map((key) => model.get(key)));
    expect(scan.isComplete()).toBe(true);
    expect(checksums.expected(lo)).toBe(model.get(latin1FromBytes(lo)));
  }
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
