/** What earlier builds wrote: this one has all of it, and goes on with it. */

import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nodeIo, runProgram } from "@etcd-ts/cli";
import { startEtcd } from "@etcd-ts/server";
import { createNodeEnv, damagePorts } from "@etcd-ts/server/internal";
import { afterEach, beforeEach, expect, test } from "vitest";
import { contentsOf, unpackData } from "../../harness/data-files/kept-data.js";
import { Member } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";
import { isInside } from "../../packages/utl/src/platform/paths.js";
import { withSeekable } from "../../packages/utl/src/platform/piped-snapshot.js";
import { withScratch } from "../../packages/utl/src/platform/scratch.js";
import { snapshotCommand } from "../../packages/utl/src/snapshot.js";

const data = join(repository, "tests/e2e/kept-data");
const snapshots = join(repository, "tests/e2e/kept-snapshots");

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "etcd-kept-"));
});
afterEach(() => rmSync(directory, { recursive: true }));

/** A member in this process starts in a fraction of the time that a new process takes. */
async function contentsIn(dataDir: string): Promise<unknown> {
  const etcd = await startEtcd({ name: "kept", dataDir });
  return contentsOf(etcd.endpoints[0]).finally(() => etcd.close());
}

/** Runs `etcdutl snapshot` in this process, for the same reason. */
async function runSnapshotCommand(words: readonly string[]): Promise<void> {
  const env = { ...createNodeEnv({ logLevel: "error" }), ...damagePorts, withScratch, withSeekable, isInside };
  const root = { name: "etcdutl", short: "", commands: [snapshotCommand(env)] };
  const program = { root, execute: (run, invocation) => run(invocation) };
  expect(await runProgram(program, words, { ...nodeIo(), out: () => {} })).toBe(0);
}

test.each(readdirSync(data))("data of %s", async (name) => {
  const contents = unpackData(join(data, name), directory);
  const command = ["node", join(repository, "bin/etcd")];
  const member = await Member.start({ name: "kept", command, dataDirectory: directory });
  try {
    const url = `http://${member.endpoint}`;
    expect(await contentsOf(url)).toEqual(contents);
    expect(readFileSync(join(directory, "member/CURRENT"), "utf8")).toMatch(/ 2\n$/);
    // A sole member confirms its data itself, so no database of data format 1 stays.
    await expect
      .poll(() => readdirSync(join(directory, "member")).filter((each) => /^lmdb/.test(each)))
      .toHaveLength(1);
    const put = { key: btoa("new"), value: btoa("x") };
    expect((await fetch(`${url}/v3/kv/put`, { method: "POST", body: JSON.stringify(put) })).status).toBe(200);
    await member.stop({ force: true });
    expect(await contentsIn(directory)).not.toEqual(contents);
  } finally {
    await member.close();
  }
});

test("the blocks that a stored list names are removed by the first commit", async () => {
  unpackData(join(data, "format-2-retired-blocks.json.br"), directory);
  const path = join(directory, "member/lmdb-1");
  const rowCounts = (): number[] => {
    const file = damagePorts.openRawFile(path);
    const counts = ["blocks", "root"].map((table) => [...file.rows(table, new Uint8Array())].length);
    file.close();
    return counts;
  };
  const before = rowCounts();
  const database = await createNodeEnv({ logLevel: "error" }).openDatabase(path);
  await database.commit([]);
  await database.close();
  expect({ before, after: rowCounts() }).toEqual({ before: [12, 2], after: [9, 1] });
});

test.each(readdirSync(snapshots))("snapshot and backups of %s", async (name) => {
  const contents = unpackData(join(snapshots, name), directory) as object;
  for (const saved of ["saved.db", "backups"].filter((each) => existsSync(join(directory, each)))) {
    const restored = join(directory, "restored");
    const words = ["snapshot", "restore", join(directory, saved), `--data-dir=${restored}`, "--name=kept"];
    const cluster = ["--initial-cluster=kept=http://127.0.0.1:1", "--initial-advertise-peer-urls=http://127.0.0.1:1"];
    await runSnapshotCommand([...words, ...cluster, "--bump-revision=0"]);
    // It is another cluster's member now.
    expect(await contentsIn(restored)).toEqual({ ...contents, members: [expect.any(String)] });
    rmSync(restored, { recursive: true });
  }
});
