import { crc32c } from "@etcd-ts/api";
import { expect, test, vi } from "vitest";
import {
  defaults,
  failWith,
  member,
  memberEnv,
  writeDatabase,
  writeFile,
  writeLog,
} from "../bootstrap/testing/memory-member.js";
import { encodeRoot, rootKey } from "../storage/blocks/root.js";
import { unconfirmedRecord } from "../storage/data-record.js";
import { openSource } from "./source.js";
import { rawFile } from "./testing/rows.js";

/** `files` are written beside the live database lmdb-1. */
async function directoryWith(files = {}, rawParts = {}) {
  const file = { ...rawFile({}), close: vi.fn(), ...rawParts };
  const env = { ...memberEnv(), codec: { crc32c }, openRawFile: vi.fn(() => file) };
  await writeDatabase(env, "lmdb-1", { isLive: true });
  await writeLog(env, { snapshot: { index: 9, voters: [1n] } });
  for (const [name, text] of Object.entries(files)) await writeFile(env, `${member}/${name}`, text);
  return { env, file, open: () => openSource(env, defaults) };
}

const state = (fields) => ({ "lmdb-1/STATE": JSON.stringify({ ...unconfirmedRecord, ...fields }) });
const finding = (kind) => state({ state: "damaged", finding: { kind, text: "wrong" } });
const received = { RECEIVED: "lmdb-2 9\n", "lmdb-2/data.mdb": "" };
const withoutRoot = { hasTable: () => false, get: () => undefined, strayValues: () => [] };

test.each([
  ["is intact", {}, /^$/, false],
  ["has recorded a wrong checksum", finding("checksum"), /^$/, false],
  ["was outvoted", finding("outvoted"), /outvoted/, true],
  ["is disputed", state({ isDisputed: true }), /no version had a majority/, false],
  ["keeps different data", state({ kept: [{ name: "lmdb-7", differs: true }] }), /set aside lmdb-7/, false],
  ["keeps equal data", state({ kept: [{ name: "lmdb-7", differs: false }] }), /^$/, false],
  ["has a damaged CURRENT file", { CURRENT: "?" }, /its only database lmdb-1/, false],
])("the drawbacks of a directory that %s", async (_, files, drawbacks, isOutvoted) => {
  const { env, open } = await directoryWith(files);
  const source = await open();
  expect([source.drawbacks.join(), source.isOutvoted]).toEqual([expect.stringMatching(drawbacks), isOutvoted]);
  expect(env.openRawFile.mock.calls).toEqual([[`${member}/lmdb-1`]]);
});

test.each([
  ["STATE", "STATE cannot be read"],
  ["RECEIVED", "may have received a newer database"],
])("an unreadable %s file is only a drawback", async (name, drawback) => {
  const { env, open } = await directoryWith();
  const read = env.disk.readFile.bind(env.disk);
  env.disk.readFile = (path) => (path.endsWith(name) ? failWith("EACCES")(path) : read(path));
  expect((await open()).drawbacks).toEqual([expect.stringContaining(drawback)]);
});

test("a received database is used if the log has its snapshot record", async () => {
  const { env, open } = await directoryWith(received);
  await open();
  expect(env.openRawFile.mock.calls).toEqual([[`${member}/lmdb-2`]]);
});

test("a damaged CURRENT file is refused beside two databases, or none", async () => {
  const { env, open } = await directoryWith({ CURRENT: "?", "lmdb-2/data.mdb": "" });
  await expect(open()).rejects.toThrow("CURRENT");
  for (const name of ["lmdb-1", "lmdb-2"]) await env.disk.remove(`${member}/${name}`);
  await expect(open()).rejects.toThrow("CURRENT");
});

test("an empty directory is refused", async () => {
  await expect(openSource(memberEnv(), defaults)).rejects.toThrow("has no database of etcd-ts");
});

test.each(["key", "meta"])("the table %s is enough to recognise data format 1", async (table) => {
  const { open } = await directoryWith({}, { hasTable: (name) => name === table });
  expect((await open()).drawbacks).toEqual([]);
});

test("a file without any root is refused and closed", async () => {
  const { file, open } = await directoryWith({}, withoutRoot);
  await expect(open()).rejects.toThrow("has nothing that can be read");
  expect(file.close).toHaveBeenCalledOnce();
});

test("an earlier root is a drawback", async () => {
  const root = { key: rootKey, read: () => encodeRoot({ nextId: 1, peakBytes: 0, trees: [] }) };
  const { open } = await directoryWith({}, { ...withoutRoot, strayValues: () => [root] });
  expect((await open()).drawbacks).toEqual([expect.stringContaining("an earlier one stands in")]);
});

test("a bug is not taken for an unreadable file", async () => {
  const { env, open } = await directoryWith();
  vi.spyOn(env.disk, "readFile").mockRejectedValueOnce(new TypeError("a bug"));
  await expect(open()).rejects.toThrow("a bug");
});
