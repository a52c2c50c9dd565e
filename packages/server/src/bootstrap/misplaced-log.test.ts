import { expect, test } from "vitest";
import { segmentName } from "../storage/wal/names.js";
import { refuseMisplacedLog } from "./misplaced-log.js";
import {
  change,
  emptyEntries,
  failWith,
  member,
  memberEnv,
  otherMetadata,
  ownMetadata,
  writeFile,
  writeLog,
} from "./testing/memory-member.js";

const config = { dataDir: "/data", walDir: "/wal" };
const restored = { term: 1, entries: [change("addNode", 1n)], snapshot: { index: 1 } };

/** `inside` is the log in the data directory, and `outside` the one in `--wal-dir`. */
async function check({ inside = restored, outside, owner, file, flags }) {
  const env = memberEnv();
  if (inside) await writeLog(env, inside);
  if (outside) await writeLog(env, { ...outside, directory: "/wal" });
  if (file) await writeFile(env, `${member}/${file}`, Buffer.alloc(2048, 1));
  return refuseMisplacedLog(env, { ...config, ...flags }, owner);
}

test.each([
  ["is empty", { owner: ownMetadata }],
  ["has an old log with the same ids", { outside: {} }],
  ["has the log of another restore", { outside: { ...restored, metadata: otherMetadata }, owner: ownMetadata }],
])("a restored log in the data directory is refused if --wal-dir %s", async (_, given) => {
  await expect(check(given)).rejects.toThrow("/data was restored without --wal-dir");
});

test.each([
  ["it has no --wal-dir", { flags: { walDir: undefined } }],
  ["--wal-dir has a copy of the restored log", { outside: restored }],
  ["--wal-dir has the log that the database names", { outside: {}, owner: ownMetadata }],
  ["it has served since the restore", { file: "snap/db/file" }],
  ["the data directory has no log", { inside: false }],
  ["the log there is not from a restore", { inside: { ...restored, term: 2 } }],
  ["the log there has later entries", { inside: { ...restored, entries: emptyEntries(2) } }],
  ["the log there is damaged", { file: `wal/${segmentName(0, 0)}` }],
])("a member starts if %s", async (_, given) => {
  await expect(check(given)).resolves.toBeUndefined();
});

test("a log that cannot be opened is not passed over", async () => {
  const env = memberEnv();
  await writeLog(env, restored);
  env.disk.open = failWith("EACCES");
  await expect(refuseMisplacedLog(env, config)).rejects.toThrow("EACCES");
});

test("a log with a second segment is not as a restore leaves it", async () => {
  const env = memberEnv();
  await writeLog(env, { ...restored, entries: [{ type: 0, data: new Uint8Array(8192) }] });
  await expect(refuseMisplacedLog(env, config)).resolves.toBeUndefined();
});
