import { expect, test, vi } from "vitest";
import { checkStoppedMember, withStoppedMember } from "./stopped-member.js";
import {
  adding,
  defaults,
  emptyEntries,
  member,
  memberEnv,
  writeDatabase,
  writeFile,
  writeGoDatabase,
  writeLog,
} from "./testing/memory-member.js";

/** `ours` and `go` are the applied indexes of the databases that exist. */
async function envWith({ ours, go, log = {} }) {
  const env = memberEnv();
  if (ours !== undefined) await writeDatabase(env, "lmdb-1", { index: ours, isLive: true });
  if (go !== undefined) await writeGoDatabase(env, go);
  if (log) await writeLog(env, log);
  return env;
}

function read(env, options) {
  const stopped = { config: defaults, scratchDirectory: "/scratch", ...options };
  return withStoppedMember(env, stopped, async ({ index }, membership) => ({
    index,
    ids: membership.members().map(({ id }) => id),
  }));
}

const withoutLog = { ignoresLog: true, prepare: expect.unreachable };

test.each([
  ["our database", 3, { ours: 3, log: false }, withoutLog],
  ["our database and the committed entries", 7, { ours: 3, log: { commit: 7 } }, {}],
  ["our database and the whole log", 9, { ours: 3, log: { commit: 7 } }, { isReadOnly: true, appliesWholeLog: true }],
  ["Go's database and the whole log", 9, { go: 4, log: { commit: 7 } }, { isReadOnly: true, appliesWholeLog: true }],
  ["Go's database", 4, { go: 4 }, withoutLog],
  ["Go's database and the log", 9, { go: 4 }, {}],
  ["Go's database, which is ahead of ours", 4, { ours: 3, go: 4 }, withoutLog],
  ["our database, if the caller asks for that", 3, { ours: 3, go: 4 }, { ...withoutLog, scratchDirectory: "" }],
])("an image of %s has index %i", async (_, index, files, options) => {
  const env = await envWith(files);
  expect((await read(env, options)).index).toBe(index);
  expect([env.opened.size, await env.disk.exists("/scratch")]).toEqual([0, false]);
  expect(await env.disk.lock(`${member}/LOCK`)).toBeDefined();
});

test.each([
  ["a second voter", adding(2n), { index: 2, ids: [1n, 2n] }],
  ["a learner", adding(2n, { isLearner: true }), { index: 4, ids: [1n, 2n] }],
  ["a change that is refused", adding(1n, { isLearner: true }), { index: 4, ids: [1n] }],
])("entries after the commit index count only for a sole voter: the log has %s", async (_, entry, expected) => {
  const env = await envWith({ ours: 0, log: { entries: [adding(1n), entry, ...emptyEntries(2)], commit: 2 } });
  expect(await read(env)).toEqual(expected);
});

test("an entry that the database has is not applied again", async () => {
  expect(await read(await envWith({ ours: 1, log: { entries: [adding(2n)] } }))).toEqual({ index: 1, ids: [] });
});

test.each([
  ["has no write-ahead log", { ours: 3, log: false }, {}],
  ["has lost records", { ours: 10 }, {}],
  ["has no database", {}, withoutLog],
  ["has applied no entry", { ours: 0 }, withoutLog],
])("a directory that %s gives no image", async (message, files, options) => {
  await expect(read(await envWith(files), options)).rejects.toThrow(message);
});

test("a member that has lost its database gives the image of its complete log", async () => {
  expect((await read(await envWith({}))).index).toBe(9);
});

test("the database of a running Go member is not read", async () => {
  const env = await envWith({ go: 4 });
  await env.disk.lock(`${member}/wal/${(await env.disk.list(`${member}/wal`))[0]}`);
  await expect(read(env, withoutLog)).rejects.toThrow("in use by another process");
});

test.each([
  ["a check", "lmdb-1", (env) => checkStoppedMember(env, { config: defaults })],
  ["an image", "lmdb-2 2", read],
])("%s uses a received database that the log has recorded, and leaves %j in CURRENT", async (_, current, use) => {
  const env = await envWith({ ours: 3, log: { snapshot: { index: 8 } } });
  await writeDatabase(env, "lmdb-2", { index: 8 });
  await writeFile(env, `${member}/RECEIVED`, "lmdb-2 8");
  const open = vi.spyOn(env, "openDatabase");
  await use(env);
  expect(open).toHaveBeenLastCalledWith(`${member}/lmdb-2`, { mustExist: true, isReadOnly: use !== read });
  expect(Buffer.from(await env.disk.readFile(`${member}/CURRENT`)).toString()).toBe(`${current}\n`);
});

test("a check is of our database, even beside a later one of Go's", async () => {
  await expect(checkStoppedMember(await envWith({ ours: 3, go: 10 }), { config: defaults })).resolves.toBeUndefined();
});

test("the image is closed after its use", async () => {
  const stopped = { config: defaults, scratchDirectory: "" };
  const close = await withStoppedMember(await envWith({ ours: 3 }), stopped, async (image) => vi.spyOn(image, "close"));
  expect(close).toHaveBeenCalledOnce();
});
