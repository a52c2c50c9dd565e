import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { emptyBytes } from "@etcd-ts/api";
import { expect, onTestFinished, test } from "vitest";
import { retireOtherDatabases } from "../../bootstrap/other-databases.js";
import { tableNames } from "../../database.js";
import { DiskError } from "../../env.js";
import { DataStateKeeper, loadRecordedDatabase } from "../../quarantine/data-state-keeper.js";
import { BatchWriter } from "../../storage/backend/batch.js";
import { currentDatabase } from "../../storage/backend/directory.js";
import { knownDataRecord, unconfirmedRecord, writeDataRecord } from "../../storage/data-record.js";
import { openConverted } from "../../storage/snapshot/format-conversion.js";
import { createNodeEnv } from "../env.js";
import { rewriteInFormat1 } from "./testing/format-1.js";

const env = createNodeEnv({ logLevel: "error" });
const lease = tableNames.indexOf("lease");
const written = Array.from({ length: 300 }, (_, i) => `value ${i}.`);

async function formatOne(): Promise<string> {
  const member = mkdtempSync(`${tmpdir()}/conversion-`);
  onTestFinished(() => rmSync(member, { recursive: true }));
  mkdirSync(`${member}/lmdb-1`);
  const database = await env.openDatabase(`${member}/lmdb-1`);
  const batch = new BatchWriter();
  for (const [i, value] of written.entries()) batch.add(lease, Uint8Array.of(i >> 8, i), Buffer.from(value));
  await database.commit(batch.upTo(batch.place));
  await database.close();
  await rewriteInFormat1(`${member}/lmdb-1`);
  return member;
}

/** Opens the directory as a start does, and checks the rows. Resolves with the live database's directory. */
async function start(member: string, ports = env): Promise<string> {
  const { database, directory } = await openConverted(ports, member, (await currentDatabase(env.disk, member))!);
  const values: string[] = [];
  database.scan(lease, emptyBytes, undefined, (_key, value) => values.push(Buffer.from(value).toString()) > 0);
  await database.close();
  expect([database.format, values]).toEqual([2, written]);
  await retireOtherDatabases(env, { memberDirectory: member, directory, hadOwner: false, lastIndex: 0 });
  return directory;
}

const namesIn = (member: string) => readdirSync(member).sort();
const oldFile = (member: string) => readFileSync(`${member}/lmdb-1/data.mdb`);
const filesIn = (member: string) => [namesIn(member), readFileSync(`${member}/CURRENT`, "utf8"), oldFile(member)];

/** `target` with `step` called before each of the named methods. */
function stepping<Target extends object>(target: Target, names: readonly string[], step: () => void): Target {
  return new Proxy(target, {
    get(_, name) {
      const value = Reflect.get(target, name, target);
      if (typeof value !== "function") return value;
      if (!names.includes(String(name))) return value.bind(target);
      return async (...args: unknown[]) => {
        step();
        return value.apply(target, args);
      };
    },
  });
}

test("after a crash at any step, the next start has all rows, the old file and no other copy", async () => {
  let lastStep = 0;
  for (let hasFailed = true; hasFailed; lastStep++) {
    const member = await formatOne();
    const before = oldFile(member);
    let steps = 0;
    const step = () => {
      if (++steps > lastStep) throw new DiskError("write", member, "EIO");
    };
    const failing = {
      ...env,
      disk: stepping(env.disk, ["open", "makeDirectory", "rename", "remove", "syncDirectory"], step),
      openDatabase: async (...args: Parameters<typeof env.openDatabase>) => {
        step();
        return stepping(await env.openDatabase(...args), ["commit"], step);
      },
    };
    await start(member, failing).catch((error) => expect(error.code).toBe("EIO"));
    hasFailed = steps > lastStep;

    await start(member);
    expect(filesIn(member)).toEqual([["CURRENT", "lmdb-1", "lmdb-2"], "lmdb-2 2\n", before]);
  }
  expect(lastStep).toBeGreaterThan(12);
});

test.each([0, 1, 2])(
  "a disk that is full after %i looks at it refuses the start and leaves the files",
  async (looks) => {
    const member = await formatOne();
    const before = filesIn(member);
    let left = looks + 1;
    const { disk } = createNodeEnv();
    disk.freeBytes = () => (left-- > 0 ? 1 << 30 : 1 << 20);
    await expect(start(member, { ...env, disk })).rejects.toThrow(/no room to convert it.*Make 81 MiB free/);
    expect(filesIn(member)).toEqual(before);
  },
);

test("a row that fails its digest is not converted", async () => {
  const member = await formatOne();
  writeFileSync(
    `${member}/lmdb-1/data.mdb`,
    oldFile(member).toString("latin1").replaceAll("value 7.", "value 8."),
    "latin1",
  );
  const before = filesIn(member);
  await expect(start(member)).rejects.toThrow('a row of table "lease" does not match its checksum');
  expect(filesIn(member)).toEqual(before);
});

test.each([
  ["confirmed", undefined, "unconfirmed"],
  ["damaged", { kind: "outvoted", text: "it differs" }, "damaged"],
])("data that were %s are not confirmed by their conversion", async (state, finding, expected) => {
  const member = await formatOne();
  await writeDataRecord(env.disk, `${member}/lmdb-1`, { ...unconfirmedRecord, state, finding });
  expect(await knownDataRecord(env.disk, await start(member))).toMatchObject({ state: expected, finding });
});

test("the old database stays over restarts and checks without a verdict, and goes with the confirmation", async () => {
  const member = await formatOne();
  for (const isConfirmed of [false, false, true]) {
    const keeper = new DataStateKeeper(env, member, await loadRecordedDatabase(env, await start(member)));
    expect(keeper.isConverted).toBe(true);
    if (isConfirmed) keeper.confirm({ isIndependent: true });
    else keeper.doubt({ isDisputed: true });
    await keeper.stop();
    expect(namesIn(member).includes("lmdb-1")).toBe(!isConfirmed);
  }
});

test("the tables decide the format, whatever CURRENT says", async () => {
  const member = await formatOne();
  writeFileSync(`${member}/CURRENT`, "lmdb-1 2\n");
  await start(member);
  writeFileSync(`${member}/CURRENT`, "lmdb-2\n");
  const { database, directory } = await openConverted(env, member, `${member}/lmdb-2`);
  const batch = new BatchWriter();
  batch.add(lease, Uint8Array.of(0, 0), undefined);
  await database.commit(batch.upTo(batch.place));
  await database.close();
  const reopened = await env.openDatabase(directory);
  expect([directory, reopened.get(lease, Uint8Array.of(0, 0))]).toEqual([`${member}/lmdb-2`, undefined]);
  await reopened.close();
});
