import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { expect, test } from "vitest";
import { memberEnv, writeFile, writeLog } from "../bootstrap/testing/memory-member.js";
import { segmentName } from "../storage/wal/names.js";
import { testEnv, withDirectory } from "../storage/wal/testing/directory.js";
import { loggedClusterId, memberFiles, setAside } from "./member-files.js";

const env = testEnv();
const fullDisk = Object.assign(testEnv().disk, { freeBytes: () => 0 });

function create(path: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, Buffer.alloc(2048, 1));
}

test("a lock is no member's file, and a damaged log is a log of no known cluster", () =>
  withDirectory(async (dataDir) => {
    const found = [];
    for (const name of ["LOCK", "CURRENT", `wal/${segmentName(0, 0)}`]) {
      create(`${dataDir}/member/${name}`);
      found.push(await memberFiles(env.disk, { dataDir }));
    }
    expect(found).toEqual(["none", "leftovers", "log"]);
    expect(await loggedClusterId(env, { dataDir })).toBeUndefined();
  }));

const segments = [segmentName(0, 0), segmentName(1, 5)];

test.each(["device", "link", "link/"])(
  "the log in %s replaces the one set aside before on a full disk, and stays on its device",
  (name) =>
    withDirectory(async (root) => {
      create(`${root}/data/member/CURRENT`);
      for (const path of [...segments, "lost+found/x", "notes.txt", "set-aside/old"]) create(`${root}/device/${path}`);
      symlinkSync(`${root}/device`, `${root}/link`);
      for (let i = 0; i < 2; i++) await setAside(fullDisk, { dataDir: `${root}/data`, walDir: `${root}/${name}` });
      expect(readdirSync(root)).toEqual(["data", "device", "link"]);
      expect(readdirSync(`${root}/link`)).toEqual(["lost+found", "notes.txt", "set-aside"]);
      expect(readdirSync(`${root}/device/set-aside`)).toEqual(segments);
      expect(readdirSync(`${root}/data/set-aside/member`)).toContain("CURRENT");
    }),
);

test.each([1, 2])("a move that was cut short after %i of two segments is completed", (count) =>
  withDirectory(async (root) => {
    for (const [index, name] of segments.entries())
      create(`${root}/log/${index < count ? "set-aside.tmp/" : ""}${name}`);
    await setAside(env.disk, { dataDir: `${root}/data`, walDir: `${root}/log` });
    expect([readdirSync(`${root}/log`), readdirSync(`${root}/log/set-aside`)]).toEqual([["set-aside"], segments]);
  }),
);

test("a --wal-dir without a log is left alone", () =>
  withDirectory(async (root) => {
    create(`${root}/log/notes.txt`);
    await setAside(env.disk, { dataDir: `${root}/data`, walDir: `${root}/log` });
    expect(readdirSync(`${root}/log`)).toEqual(["notes.txt"]);
  }));

test("the cluster id comes from the log in the data directory", async () => {
  const memory = memberEnv();
  await writeLog(memory);
  expect(await loggedClusterId(memory, { dataDir: "/data" })).toBe(7n);
});

test("a member's files are not set aside while a process uses them", async () => {
  const { disk } = memberEnv();
  for (const path of ["member/CURRENT", "set-aside/member/old"]) await writeFile({ disk }, `/data/${path}`);
  const lock = await disk.lock("/data/member/LOCK");
  await expect(setAside(disk, { dataDir: "/data" })).rejects.toThrow("in use by another process");
  expect(await disk.list("/data/set-aside/member")).toEqual(["old"]);
  await lock.release();
  await setAside(disk, { dataDir: "/data" });
  expect(await disk.list("/data/set-aside/member")).toEqual(["CURRENT"]);
});

test("earlier sets of files stay, and the oldest go only until half of the disk is free", async () => {
  const { disk } = memberEnv();
  const rejoin = async (name, ...freeBytes) => {
    Object.assign(disk, { totalBytes: () => 100, freeBytes: () => freeBytes.shift() ?? 51 });
    for (const path of [`/data/member/${name}`, `/log/${segments[0]}`]) await writeFile({ disk }, path);
    await setAside(disk, { dataDir: "/data", walDir: "/log" });
  };
  for (const name of ["a", "b", "c"]) await rejoin(name);
  const sets = ["set-aside", "set-aside.1", "set-aside.2"];
  expect(await Promise.all(sets.map((set) => disk.list(`/data/${set}/member`)))).toEqual([["c"], ["a"], ["b"]]);
  await rejoin("d", 51, 50);
  expect(await disk.list("/log")).toEqual([...sets, "set-aside.3"]);
  expect(await disk.list("/data")).toEqual(["set-aside", "set-aside.2", "set-aside.3"]);
});

test("files whose names only resemble those of a log stay in --wal-dir", async () => {
  const { disk } = memberEnv();
  const foreign = [`${segments[0]}.bak`, "report-1.tmp"];
  for (const name of [...segments, "10.tmp", ...foreign]) await writeFile({ disk }, `/log/${name}`);
  await setAside(disk, { dataDir: "/data", walDir: "/log//" });
  expect(await disk.list("/log")).toEqual([...foreign, "set-aside"]);
});
