import { blockBytes } from "@etcd-ts/bbolt";
import { expect, test, vi } from "vitest";
import { DiskError } from "../env.js";
import { isImportOutdated } from "./outdated-import.js";
import {
  directories,
  failWith,
  goDatabase,
  member,
  memberEnv,
  writeDatabase,
  writeFile,
  writeGoDatabase,
  writeLog,
} from "./testing/memory-member.js";

/** The disk does not know `/.`, so a directory in the place of Go's database looks like a file until it is opened. */
function whenOpenFails(code) {
  const disk = {
    exists: async (path) => !path.endsWith("/."),
    readFile: async () => Buffer.from("lmdb-1 2\n"),
    open: (path) => Promise.reject(new DiskError("open", path, code)),
  };
  return isImportOutdated({ disk }, { memberDirectory: "/data/member", walDirectory: undefined });
}

test.each(["EISDIR", "ENOENT"])("our database counts if Go's is no file (%s)", async (code) => {
  expect(await whenOpenFails(code)).toBe(false);
});

test("a database of Go's that cannot be read is not passed over", async () => {
  await expect(whenOpenFails("EACCES")).rejects.toThrow("open /data/member/snap/db: EACCES");
});

test.each([
  ["is ahead of ours", true, { go: 8 }],
  ["was just imported", false, { go: 7, snapshot: 5 }],
  ["was put back, and reaches the last snapshot record", true, { go: 5, snapshot: 5, isPutBack: true }],
  ["was put back, and is older than that record", false, { go: 4, snapshot: 5, isPutBack: true }],
  ["was put back where there is no log", false, { go: 5, isPutBack: true }],
  ["was put back without an applied index", false, { go: 0, snapshot: 0, isPutBack: true }],
  ["was put back damaged", false, { snapshot: 0, isPutBack: true }],
  ["was never imported", false, { go: 8, snapshot: 5, isPutBack: true, isLive: false }],
])("a database of Go's that %s replaces ours: %s", async (_, expected, { go, snapshot, isPutBack, isLive = true }) => {
  const env = memberEnv();
  await writeDatabase(env, "lmdb-1", { index: 7, isLive });
  await (go === undefined ? writeFile(env, `${member}/snap/db`, "damaged") : writeGoDatabase(env, go));
  if (snapshot !== undefined) await writeLog(env, snapshot > 0 ? { snapshot: { index: snapshot } } : {});
  if (isPutBack) await writeFile(env, "/data/RUN_etcdutl_convert_BEFORE_GO_ETCD");
  const open = vi.spyOn(env, "openDatabase");
  expect(await isImportOutdated(env, directories)).toBe(expected);
  expect(open.mock.calls.filter(([, { isReadOnly }]) => !isReadOnly)).toEqual([]);
  expect(env.opened.size).toBe(0);
});

test("an I/O error in Go's database is not taken for damage", async () => {
  const env = memberEnv();
  await writeDatabase(env, "lmdb-1", { index: 7, isLive: true });
  await writeGoDatabase(env, 8);
  env.disk.open = async () => ({ size: failWith("EIO"), close: async () => {} });
  await expect(isImportOutdated(env, directories)).rejects.toThrow("EIO");
});

test("the applied index is found in a database of Go's that takes several reads", async () => {
  const env = memberEnv();
  await writeDatabase(env, "lmdb-1", { index: 7, isLive: true });
  await writeFile(
    env,
    `${member}/snap/db`,
    goDatabase({ index: 8, revision: 2, value: new Uint8Array(2 * blockBytes) }),
  );
  expect(await isImportOutdated(env, directories)).toBe(true);
});
