import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { nodeCodec } from "../platform/encoding/lz4.js";
import { createNodeEnv } from "../platform/env.js";
import { openLmdbDatabase } from "../platform/lmdb/lmdb-database.js";
import { BatchWriter } from "./backend/batch.js";
import { CommitRefusedError } from "./backend/commit-refused-error.js";
import { LiveDatabase } from "./backend/live-database.js";
import { openBlocks } from "./blocks/block-database.js";
import { DiskSpace } from "./disk-space.js";
import { Defragmentation } from "./snapshot/defragmentation.js";
import { ReceivedSnapshots } from "./snapshot/received-snapshots.js";

const mebibyte = 1 << 20;
const key = Uint8Array.of(1);

function batchOf(value) {
  const writer = new BatchWriter();
  writer.add(0, key, Uint8Array.of(value));
  return writer.upTo(writer.place);
}

function temporaryDirectory() {
  const directory = mkdtempSync(join(tmpdir(), "etcd-ts-space-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

test.each([
  { atFirst: 1000, left: 80 },
  { atFirst: 100, left: 25 },
  { atFirst: 20, left: 8 },
])("a second database leaves $left of $atFirst free MiB", ({ atFirst, left }) => {
  let free = atFirst;
  const claim = new DiskSpace({ clock: new FakeClock(), disk: { freeBytes: () => free * mebibyte } }, "/m").claim();
  free = left;
  claim.check();
  free--;
  expect(() => claim.check()).toThrow("no space left on the disk of /m");
});

test("a snapshot whose sender stalls is removed when something else fills the disk", async () => {
  const directory = temporaryDirectory();
  const env = createNodeEnv();
  let freeBytes = 2 ** 30;
  env.disk.freeBytes = () => freeBytes;
  async function* body() {
    yield new Uint8Array(100);
    freeBytes = mebibyte;
    await new Promise(() => {});
  }
  const receiving = new ReceivedSnapshots(env, directory).receive(body(), { term: 1, index: 1 });
  await expect(receiving).rejects.toThrow("no space left");
  expect(readdirSync(directory)).toEqual([]);
});

test("a commit that does not fit ends the copy of the database, and then succeeds", async () => {
  const directory = temporaryDirectory();
  const env = createNodeEnv();
  await env.disk.makeDirectory(join(directory, "lmdb-1"));
  const raw = await openLmdbDatabase(join(directory, "lmdb-1"), { format: 2 });
  // A slow machine would otherwise hand the commit to the thread.
  raw.commitOffLoop = () => undefined;
  const options = { ...nodeCodec, path: "data.mdb" };
  const live = new LiveDatabase(await openBlocks(raw, options));
  const space = new DiskSpace(env, directory);
  live.makeRoom = () => space.reclaim();
  await live.commit(batchOf(1));

  const commit = raw.commit.bind(raw);
  const isFull = () => readdirSync(directory).includes("lmdb-2");
  vi.spyOn(raw, "commit").mockImplementation((batch) =>
    isFull() ? Promise.reject(new CommitRefusedError(directory)) : commit(batch),
  );
  let committed = Promise.resolve();
  const openDatabase = (...args) => {
    committed = live.commit(batchOf(2));
    return env.openDatabase(...args);
  };
  const defragmenting = new Defragmentation({ ...env, openDatabase }, directory, space).run(live);
  await expect(defragmenting).rejects.toThrow("no space left");
  await committed;
  expect([...live.get(0, key)]).toEqual([2]);

  // The checksums are right, or the copy would be rejected.
  const defragmentation = new Defragmentation(env, directory, space);
  await defragmentation.run(live);
  expect([...live.get(0, key)]).toEqual([2]);
  await defragmentation.stop();
  await live.close();
});
