import { readdirSync, truncateSync } from "node:fs";
import { expect, test } from "vitest";
import { configFromFlags } from "../config/load-config.js";
import { createNodeEnv } from "../platform/env.js";
import { segmentName } from "../storage/wal/names.js";
import { withDirectory } from "../storage/wal/testing/directory.js";
import { openLog } from "./open-log.js";

const env = createNodeEnv({ logLevel: "error" });
const state = { facts: { description: "the database", applied: { index: 0, term: 0 }, knowsMember: () => false } };

function open(memberDirectory: string, walDirectory: string, memberId: bigint) {
  const options = { segmentSizeBytes: 4096, admission: { memberId, clusterId: 9n, members: [] } };
  const membership = { members: () => [], member: () => undefined };
  return openLog(env, { memberDirectory, walDirectory }, configFromFlags({}).config, { ...state, membership }, options);
}

test.each(["before", "during"])("a first start that ended %s its first write is repeated under another id", (when) =>
  withDirectory(async (root) => {
    const { wal } = await open(root, `${root}/wal`, 1n);
    const { offset } = wal.syncedEnd;
    await wal.save({ term: 1, vote: 0n, commit: 1 }, [
      { index: 1, term: 1, type: 0, data: new Uint8Array(2000).fill(1) },
    ]);
    await wal.close();
    const path = `${root}/wal/${segmentName(0, 0)}`;
    truncateSync(path, when === "before" ? offset : 1024);
    truncateSync(path, 4096);
    await (await env.disk.open(`${root}/wal/0.tmp`, "write")).close();
    const again = await open(root, `${root}/wal`, 2n);
    await again.wal.close();
    expect([again.memberId, again.log.lastIndex()]).toEqual([2n, 0]);
    expect(readdirSync(`${root}/wal`)).toEqual([segmentName(0, 0)]);
  }),
);

test("the directory of a new log may be given with a trailing slash", () =>
  withDirectory(async (root) => {
    await (await open(root, `${root}/wal/`, 1n)).wal.close();
    expect(readdirSync(`${root}/wal`)).toEqual([segmentName(0, 0)]);
  }));
