/** Files of a data directory that are lost, cut or from elsewhere: a sample of `npm run soak -- data-files`, and more. */

import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { contentsOf, startMember, stopAll } from "../../harness/data-files/cluster.js";
import { FaultTable, usedBytes } from "../../harness/data-files/table.js";

const segment = "member/wal/0000000000000000-0000000000000000.wal";
const refuses = (text: string): unknown => ({ kind: "refuses", message: expect.stringContaining(text) });

function useTable(...args: Parameters<typeof FaultTable.create>): () => FaultTable {
  let table: FaultTable;
  beforeAll(async () => {
    table = await FaultTable.create(...args);
  });
  afterAll(() => table.remove());
  return () => table;
}

/** Applies `change` to a copy of m0's directory `member`, and starts on that. */
async function startAfter(
  table: FaultTable,
  change: (member: string) => void,
): Promise<{ outcome: unknown; member: string }> {
  const root = await table.prepare();
  change(`${root}/m0/member`);
  return { outcome: await table.judge(root), member: `${root}/m0/member` };
}

function removeDatabase(member: string): void {
  for (const name of ["CURRENT", "lmdb-2"]) rmSync(`${member}/${name}`, { recursive: true });
}

describe("a restored member that is alone", () => {
  const table = useTable("restored", 1);

  test("serves the right data or refuses, whatever happened to its database or its log", async () => {
    const cells = table()
      .cells()
      .filter(({ path }) => /CURRENT|lmdb-2$|lmdb-2\/data\.mdb|wal/.test(path));
    const served: string[] = [];
    for (const cell of cells) {
      const outcome = await table().run(cell);
      expect(outcome, `${cell.path}, ${cell.fault}`).not.toMatchObject({ kind: "wrong" });
      if (outcome.kind === "serves") served.push(`${cell.path}, ${cell.fault}`);
    }
    expect(cells).toHaveLength(28);
    expect(served).toEqual([
      "member/CURRENT, other cluster",
      "member/CURRENT, same ids",
      "member/lmdb-2, older",
      "member/lmdb-2/data.mdb, older",
    ]);
  });

  test("does not replay its log onto a new database", async () => {
    const { outcome, member } = await startAfter(table(), removeDatabase);
    expect(outcome).toEqual(refuses("the missing database of member"));
    expect(readdirSync(member).filter((name) => /lmdb|CURRENT/.test(name))).toEqual([]);
  });

  test("starts once CURRENT is written as the refusal says", async () => {
    const { outcome, member } = await startAfter(table(), (member) =>
      renameSync(`${member}/CURRENT`, `${member}/CURRENT.tmp`),
    );
    expect(outcome).toEqual(refuses("write lmdb-2 into member/CURRENT"));
    writeFileSync(`${member}/CURRENT`, "lmdb-2");
    expect(await table().judge(`${member}/../..`)).toEqual({ kind: "serves" });
  });

  test("keeps a database without CURRENT and without a log, and starts no new cluster beside it", async () => {
    const { outcome } = await startAfter(table(), (member) => {
      for (const name of ["CURRENT", "wal", "snap"]) rmSync(`${member}/${name}`, { recursive: true });
    });
    expect(outcome).toEqual(refuses("member/CURRENT is missing; the directory holds lmdb-2"));
  });

  test("removes the databases that it can prove obsolete, and sets the others aside", async () => {
    const foreign = await table().prepare({ path: "member/lmdb-2", fault: "other cluster" });
    cpSync(`${foreign}/m0/member/lmdb-2`, `${foreign}-database`, { recursive: true });
    const { outcome, member } = await startAfter(table(), (member) => {
      cpSync(`${table().history.older}/m0/member/lmdb-1`, `${member}/lmdb-1`, { recursive: true });
      mkdirSync(`${member}/lmdb-3`);
      renameSync(`${foreign}-database`, `${member}/lmdb-4`);
      cpSync(`${member}/lmdb-2`, `${member}/lmdb-5`, { recursive: true });
      truncateSync(`${member}/lmdb-5/data.mdb`, 20_000);
      mkdirSync(`${member}/lmdb-6`);
      writeFileSync(`${member}/lmdb-6/data.mdb`, "");
      writeFileSync(`${member}/RECEIVED`, "lmdb-9 21\n");
    });
    expect(outcome).toEqual({ kind: "serves" });
    expect(readdirSync(member).filter((name) => /lmdb|RECEIVED/.test(name))).toEqual([
      "lmdb-2",
      "lmdb-4.kept",
      "lmdb-5.kept",
    ]);
  });

  test("keeps the newer database when an older copy is laid over its directory", async () => {
    const { member } = await startAfter(table(), (member) =>
      cpSync(`${table().history.older}/m0/member`, member, { recursive: true }),
    );
    const kept = readFileSync(`${member}/lmdb-2.kept/data.mdb`);
    expect(kept.equals(readFileSync(`${table().history.latest}/m0/member/lmdb-2/data.mdb`))).toBe(true);
  });
});

describe("a directory of Go etcd", () => {
  const table = useTable("go", 1);

  test("is imported only if its database and its log belong together", async () => {
    expect(await table().run({ path: "member/snap/db", fault: "other cluster" })).toEqual(refuses("does not know"));
    expect(await table().run({ path: "member/snap/db", fault: "truncated" })).toEqual(refuses("snap/db is damaged"));
    expect(await table().run({ path: "member/wal", fault: "missing" })).toEqual(refuses("has no write-ahead log"));
  });

  test("is rebuilt from a log that holds its whole history", async () => {
    expect(await table().run({ path: "member/snap/db", fault: "missing" })).toEqual({ kind: "serves" });
  });

  test("is imported again after an import that was cut short", async () => {
    const { outcome, member } = await startAfter(table(), (member) => {
      mkdirSync(`${member}/lmdb-1`);
      writeFileSync(`${member}/lmdb-1/data.mdb`, Buffer.alloc(8192));
      writeFileSync(`${member}/lmdb-1.building`, "");
    });
    expect(outcome).toEqual({ kind: "serves" });
    expect(readdirSync(member).filter((name) => name.startsWith("lmdb"))).toEqual(["lmdb-1"]);
  });
});

describe("one member of three", () => {
  const table = useTable("fresh", 3);

  test("refuses the files of another member, also all of them together", async () => {
    for (const path of ["member/lmdb-2/data.mdb", "member/wal"]) {
      expect(await table().run({ path, fault: "other member" })).toEqual(refuses("the database belongs to member"));
    }
    expect(await table().run({ path: "member", fault: "other member" })).toEqual(refuses("(m1), but --name"));
  });

  test("catches up from an older database", async () => {
    expect(await table().run({ path: "member/lmdb-2", fault: "older" })).toEqual({ kind: "serves" });
  });

  test("refuses a log that has lost its end, even if the database does not need it", async () => {
    const root = await table().prepare({ path: "member/lmdb-2", fault: "older" });
    truncateSync(`${root}/m0/${segment}`, usedBytes(`${root}/m0/${segment}`) >> 1);
    expect(await table().judge(root)).toEqual(refuses("has lost synced records"));
  });

  test("stays out for good once a leader has found that it lost acknowledged entries", async () => {
    const { layout, history } = table();
    const root = await table().prepare();
    // The others must not hold an election of their own: only the leader knows what m0 has acknowledged.
    const flags = { "heartbeat-interval": 100, "election-timeout": 10_000 };
    const [m0, m1, m2] = await Promise.all(
      [0, 1, 2].map((i) => startMember(layout, root, i, i === 0 ? {} : { flags })),
    );
    const leader = [m0!, m2!].find(({ member }) => member.isLeader);
    await leader?.client.client.maintenance.moveLeader(m1!.member.memberId);
    for (const value of ["1", "2"]) await m0!.client.client.kv.put("acknowledged", value);
    await m0!.close();
    rmSync(`${root}/m0`, { recursive: true });
    cpSync(`${history.older}/m0`, `${root}/m0`, { recursive: true });
    let failure: Error | undefined;
    const onFailure = (error: Error): void => {
      failure = error;
    };
    await expect(startMember(layout, root, 0, { onFailure })).rejects.toThrow("tocommit");
    await stopAll([m1!, m2!]);
    expect(failure?.message).toMatch(/^tocommit\(\d+\) is out of range.*etcdctl member replace/);
    expect(await table().judge(root)).toEqual(refuses("lacks entries that were acknowledged (member/WAL_LOST)"));

    const forced = await startMember(layout, root, 0, { flags: { "force-new-cluster": true } });
    expect(await contentsOf(forced)).toContain("early/2=early-own");
    await forced.close();
    expect(existsSync(`${root}/m0/member/WAL_LOST`)).toBe(false);
  });
});
