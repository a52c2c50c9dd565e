import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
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

test.each(["log", "log/"])("the separate log %s replaces the one set aside before, and a repeat keeps it", (name) =>
  withDirectory(async (root) => {
    for (const path of ["data/member/CURRENT", "log/new", "log.set-aside/old"]) create(`${root}/${path}`);
    for (let i = 0; i < 2; i++) await setAside(env.disk, { dataDir: `${root}/data`, walDir: `${root}/${name}` });
    expect(readdirSync(root)).toEqual(["data", "log.set-aside"]);
    expect(readdirSync(`${root}/log.set-aside`)).toEqual(["new"]);
    expect(readdirSync(`${root}/data/set-aside/member`)).toContain("CURRENT");
  }),
);
