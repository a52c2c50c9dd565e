import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { expect, test } from "vitest";
import { segmentName } from "../storage/wal/names.js";
import { testEnv, withDirectory } from "../storage/wal/testing/directory.js";
import { loggedClusterId, memberFiles, setAside } from "./member-files.js";

const env = testEnv();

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

test.each(["device", "link", "link/"])("the log in %s replaces the one set aside before, on its own device", (name) =>
  withDirectory(async (root) => {
    create(`${root}/data/member/CURRENT`);
    for (const path of [...segments, "lost+found/x", "notes.txt", "set-aside/old"]) create(`${root}/device/${path}`);
    symlinkSync(`${root}/device`, `${root}/link`);
    for (let i = 0; i < 2; i++) await setAside(env.disk, { dataDir: `${root}/data`, walDir: `${root}/${name}` });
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
