/** Databases as images, from one member's LMDB to another's, with everything that can go wrong in between. */

import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { confStateOf, RestoringIndex, stringifyMember } from "@etcd-ts/store";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import type { Env } from "../../env.js";
import { MemberMetrics } from "../../metrics/member-metrics.js";
import { createNodeEnv } from "../../platform/env.js";
import { createNetwork } from "../../platform/network/peer-http.js";
import { BufferedBackend } from "../backend/buffered-backend.js";
import { currentDatabase, removeStrays, switchDatabase } from "../backend/directory.js";
import { LiveDatabase } from "../backend/live-database.js";
import { commit, keyOf, rowsOf, table } from "../blocks/testing/block-fixture.js";
import { unconfirmedRecord, writeDataRecord } from "../data-record.js";
import { Wal } from "../wal/wal.js";
import type { DatabaseImage } from "./database-image.js";
import { finishSwitch } from "./finish-switch.js";
import { ImageMaker } from "./image-maker.js";
import { type ReceivedMessage, ReceivedSnapshots } from "./received-snapshots.js";
import { restoreSnapshot } from "./restore-snapshot.js";
import { saveImage } from "./save-image.js";
import { recordOf } from "./testing/record.js";

const env: Env = { ...createNodeEnv(), logger: { log: () => {} }, network: createNetwork() };
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const member = { id: 5n, name: "a", peerUrls: ["http://a:1"], clientUrls: [], isLearner: false };
const confState = confStateOf([member]);
const wanted = (): boolean => true;
const longName = (last: string): Uint8Array => bytes("u".repeat(3000) + last);

let root: string;
let source: BufferedBackend;

async function openBackend(directory: string): Promise<BufferedBackend> {
  mkdirSync(directory, { recursive: true });
  const onFailure = (error: Error): never => {
    throw error;
  };
  return new BufferedBackend({
    clock: env.clock,
    digest: env.digest,
    database: await env.openDatabase(directory),
    onFailure,
  });
}

function fill(backend: BufferedBackend, index: number): void {
  for (let main = 1; main <= 500; main++)
    backend.putRecord(main, 0, main % 7 === 0, recordOf(main, `${main}`, bytes(`${index}`)));
  backend.putRecord(501, 3, false, recordOf(501, "long", new Uint8Array(300_000).fill(9)));
  backend.put("authUsers", bytes("bob"), bytes(`${index}`));
  for (const last of ["z", "a"]) backend.put("authUsers", longName(last), bytes(last));
  backend.put("authUsers", bytes("v"), bytes("v"));
  backend.put("alarm", bytes("m"), new Uint8Array(0));
  backend.put("members", bytes("5"), bytes(stringifyMember(member)));
  backend.sealEntry(index, 3);
}

function contentOf(backend: BufferedBackend): string[] {
  const rows: string[] = [];
  for (const bucket of ["alarm", "authUsers", "key", "members", "meta"] as const) {
    backend.scan(bucket, new Uint8Array(0), undefined, (key, value) => {
      rows.push(`${bucket} ${Buffer.from(key).toString("hex")} ${env.digest.crc32c(0, value)}`);
      return true;
    });
  }
  return rows;
}

function message(index: number, offer: () => boolean, term = 3): ReceivedMessage {
  return { term, index, rows: new RestoringIndex(), offer };
}

async function* once(...chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks;
}

function maker(backend: BufferedBackend): ImageMaker {
  const counts = new MemberMetrics({ extensive: false });
  return new ImageMaker({
    fileSpace: () => undefined,
    clock: env.clock,
    digest: env.digest,
    counts,
    backend: () => backend,
    appliedIndex: () => 10,
  });
}

async function imageOf(backend: BufferedBackend): Promise<Uint8Array> {
  return maker(backend).withImage("client", async (image) => {
    const pieces: Uint8Array[] = [];
    for await (const piece of image.pieces()) pieces.push(piece);
    expect(image).toMatchObject({ index: 10, term: 3, confState });
    return new Uint8Array(Buffer.concat(pieces));
  });
}

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), "etcd-ts-snapshot-"));
  source = await openBackend(`${root}/source`);
  fill(source, 10);
});

afterEach(async () => {
  await source.close();
  rmSync(root, { recursive: true, force: true });
});

test("a database arrives whole, as it was when its image was begun", async () => {
  const expected = contentOf(source);
  const target = `${root}/member`;
  mkdirSync(target);
  const received = new ReceivedSnapshots(env, target);
  await maker(source).withImage("member", async (image: DatabaseImage) => {
    fill(source, 11);
    await source.whenDurable(11);
    await received.receive(image.pieces(), message(10, wanted));
  });
  expect(received.isWaiting).toBe(true);
  const { database, rows, removePrevious } = await received.take(10);
  await removePrevious();
  expect(rows).toMatchObject({ isComplete: true, newestMain: 501 });
  expect(rows.index.size).toBe(501);
  expect(rows.index.isDeleted(rows.index.slotOf("7"))).toBe(true);
  rows.index.validate();
  const onFailure = (): void => {};
  const backend = new BufferedBackend({ clock: env.clock, digest: env.digest, database, onFailure });
  expect(contentOf(backend)).toEqual(expected);
  expect(backend.durableIndex).toBe(10);
  await backend.close();
  expect(readdirSync(target).sort()).toEqual(["CURRENT", "lmdb-1"]);
});

test.each([
  [true, "application/vnd.etcd-ts.rows.v2"],
  [false, "application/vnd.etcd-ts.rows.v1"],
])("a stream arrives as it was begun, and a cut one leaves nothing (leaves: %s)", async (takesLeaves, expectedType) => {
  const expected = contentOf(source);
  const pieces: Uint8Array[] = [];
  await maker(source).withStream({ compression: env.compression!, takesLeaves }, async (image, type) => {
    expect(type).toBe(expectedType);
    fill(source, 11);
    await source.whenDurable(11);
    for await (const piece of image.pieces()) pieces.push(piece);
  });
  mkdirSync(`${root}/member`);
  const received = new ReceivedSnapshots(env, `${root}/member`);
  for (let count = 1; count < pieces.length; count++) {
    await expect(received.receive(once(...pieces.slice(0, count)), message(10, wanted))).rejects.toThrow("ends early");
    expect(readdirSync(`${root}/member`)).toEqual([]);
  }
  await received.receive(once(...pieces), message(10, wanted));
  const backend = await openBackend(`${root}/member/lmdb-1`);
  expect(contentOf(backend)).toEqual(expected);
  await backend.close();
});

test("a reader does not make the file grow by all that is written meanwhile", async () => {
  const database = await env.openDatabase(mkdtempSync(`${root}/held`), { mayBlockLoop: () => false });
  const write = () =>
    commit(
      database,
      Array.from({ length: 30 }, (_, i) => [keyOf(i), randomBytes(15_000).toString("latin1")]),
    );
  await write();
  const [rows, pinned] = [rowsOf(database), database.pin()];
  for (let round = 0; round < 20; round++) await write();
  expect(rowsOf(pinned)).toEqual(rows);
  expect(database.size().fileBytes! / database.size().dataBytes!).toBeLessThan(8);
  pinned.release();
  await database.close();
});

test("rows that the store cannot read are refused before raft hears of them", async () => {
  source.putRecord(600, 0, false, bytes("no record"));
  source.sealEntry(11, 3);
  await source.whenDurable(11);
  const image = await maker(source).withImage("client", async (made) => {
    const pieces: Uint8Array[] = [];
    for await (const piece of made.pieces()) pieces.push(piece);
    return new Uint8Array(Buffer.concat(pieces));
  });
  const target = `${root}/member`;
  mkdirSync(target);
  const received = new ReceivedSnapshots(env, target);
  await expect(received.receive(once(image), message(11, wanted))).rejects.toThrow("a value is no record");
  expect(readdirSync(target)).toEqual([]);
});

test("what is cut off, damaged or of another index is refused and leaves nothing", async () => {
  const image = await imageOf(source);
  const target = `${root}/member`;
  mkdirSync(target);
  const received = new ReceivedSnapshots(env, target);
  const refused = async (body: AsyncIterable<Uint8Array>, index = 10): Promise<void> => {
    await expect(received.receive(body, message(index, wanted))).rejects.toThrow();
    expect(readdirSync(target)).toEqual([]);
  };
  await refused(once(image), 9);
  await refused(once());
  for (const length of [100, 4096, 8192, image.length >> 1, image.length - 4096]) {
    await refused(once(image.subarray(0, length)));
  }
  async function* broken(): AsyncGenerator<Uint8Array> {
    yield image.subarray(0, 50_000);
    throw new Error("connection reset");
  }
  await refused(broken());
  for (const pageAt of [2 * 4096, 5 * 4096, image.length - 4096]) {
    const damaged = image.slice();
    // The page's id.
    damaged[pageAt] = (damaged[pageAt] ?? 0) ^ 1;
    await refused(once(damaged));
  }
  await received.receive(once(image), message(10, wanted));
  expect(received.isWaiting).toBe(true);
});

test("a received database that raft does not want is removed", async () => {
  const target = `${root}/member`;
  mkdirSync(target);
  const received = new ReceivedSnapshots(env, target);
  await received.receive(
    once(await imageOf(source)),
    message(10, () => false),
  );
  expect(received.isWaiting).toBe(false);
  expect(readdirSync(target)).toEqual([]);
});

test("an offer that fails leaves room for the next snapshot", async () => {
  const image = await imageOf(source);
  const target = `${root}/member`;
  mkdirSync(target);
  const received = new ReceivedSnapshots(env, target);
  const failing = () => {
    throw new Error("not now");
  };
  await expect(received.receive(once(image), message(10, failing))).rejects.toThrow("not now");
  expect(readdirSync(target)).toEqual([]);
  await received.receive(once(image), message(10, wanted));
  expect(received.isWaiting).toBe(true);
});

test("while raft's word for one is carried out, no other is received", async () => {
  const image = await imageOf(source);
  const target = `${root}/member`;
  mkdirSync(target);
  const received = new ReceivedSnapshots(env, target);
  const refused = (): Promise<void> =>
    expect(received.receive(once(image), message(10, wanted))).rejects.toThrow("another snapshot is being installed");
  await received.receive(once(image), message(10, wanted));
  await refused();
  const taking = received.take(10);
  await refused();
  const { database } = await taking;
  expect(database.size().sizeInUseBytes).toBeGreaterThan(300_000);
  await database.close();
  await received.receive(once(image), message(10, wanted));
});

/** A body that says nothing more behind its first bytes, and never ends. */
async function* silent(image: Uint8Array): AsyncGenerator<Uint8Array> {
  yield image.subarray(0, 50_000);
  await new Promise<never>(() => {});
}

test("a newer snapshot replaces one whose sender is gone without a word; one of an older leader does not", async () => {
  const image = await imageOf(source);
  const target = `${root}/member`;
  mkdirSync(target);
  const received = new ReceivedSnapshots(env, target);
  const replaced = [1, 2].map(() =>
    expect(received.receive(silent(image), message(10, wanted))).rejects.toThrow("a newer snapshot replaces it"),
  );
  await expect(received.receive(once(image), message(10, wanted, 2))).rejects.toThrow("of a newer leader");
  await received.receive(once(image), message(10, wanted));
  await Promise.all(replaced);
  expect(received.isWaiting).toBe(true);
  const { database, removePrevious } = await received.take(10);
  await database.close();
  await removePrevious();
  expect(readdirSync(target).sort()).toEqual(["CURRENT", readdirSync(target).find((name) => name !== "CURRENT")]);
});

test("a snapshot is replaced, or ended by a stop, while the member waits for its next piece", async () => {
  const image = await imageOf(source);
  const target = `${root}/member`;
  mkdirSync(target);
  const received = new ReceivedSnapshots(env, target);
  /** Resolves when all that was sent has been read. */
  const stall = (): Promise<{ outcome: Promise<unknown> }> =>
    new Promise((resolve) => {
      async function* body(): AsyncGenerator<Uint8Array> {
        yield image.subarray(0, 50_000);
        resolve({ outcome });
        await new Promise<never>(() => {});
      }
      const outcome = received.receive(body(), message(10, wanted)).catch((error: Error) => error.message);
    });
  const first = await stall();
  const second = await stall();
  expect(await first.outcome).toContain("a newer snapshot replaces it");
  await received.stop();
  expect(await second.outcome).toContain("stopped");
  expect(readdirSync(target)).toEqual([]);
});

test("a member that stops waits for no sender", async () => {
  const target = `${root}/member`;
  mkdirSync(target);
  const received = new ReceivedSnapshots(env, target);
  const ended = expect(received.receive(silent(await imageOf(source)), message(10, wanted))).rejects.toThrow("stopped");
  await received.stop();
  await ended;
  expect(readdirSync(target)).toEqual([]);
});

test.each([
  ["not marked in the log is thrown away", undefined, "lmdb-1"],
  ["marked in the log, but not covered by its commit, is thrown away", 4, "lmdb-1"],
  ["marked in the log becomes the live one", 10, "lmdb-2"],
])("after a crash, a received database %s", async (_name, commit, live) => {
  const target = `${root}/member`;
  const old = await openBackend(`${target}/lmdb-1`);
  await old.close();
  await switchDatabase(env.disk, target, `${target}/lmdb-1`);
  const wal = await Wal.create(env, `${target}/wal`, bytes("metadata"));
  const entry = (index: number) => ({ type: 0, term: 2, index, data: undefined }) as const;
  await wal.save({ term: 2, vote: 5n, commit: 4 }, [1, 2, 3, 4, 5].map(entry));
  await new ReceivedSnapshots(env, target).receive(once(await imageOf(source)), message(10, wanted));
  if (commit !== undefined) await wal.saveReceivedSnapshot({ index: 10, term: 3, confState });
  if (commit !== undefined) await wal.save({ term: 3, vote: 0n, commit }, []);
  await wal.close();

  await finishSwitch(env, target, `${target}/wal`);
  await removeStrays(env.disk, target);
  expect(await currentDatabase(env.disk, target)).toBe(`${target}/${live}`);
  expect(readdirSync(target).sort()).toEqual(["CURRENT", live, "wal"]);
  expect(readFileSync(`${target}/CURRENT`, "utf8")).toBe(`${live} 2\n`);
});

test("images are made four at a time, and given up when the database goes", async () => {
  const images = maker(source);
  let begun = 0;
  const waiting = Array.from({ length: 6 }, () =>
    images.withImage("client", async (image) => {
      begun++;
      await new Promise<never>((_resolve, reject) => image.onGivenUp(reject));
    }),
  );
  const ended = Promise.allSettled(waiting);
  await maker(source).withImage("member", () => Promise.resolve());
  while (begun < 1) await new Promise((resolve) => setImmediate(resolve));
  for (const expected of [4, 6]) {
    while (begun < expected) await new Promise((resolve) => setImmediate(resolve));
    expect(begun).toBe(expected);
    images.abort();
  }
  expect((await ended).map(({ status }) => status)).toEqual(Array(6).fill("rejected"));
});

/** Makes writes to the matching files fail. Returns those of them that are open. */
function fillDiskFor(paths: RegExp): Set<unknown> {
  const openFiles = new Set();
  const open = env.disk.open.bind(env.disk);
  const fail = () => Promise.reject(new Error("ENOSPC"));
  const spy = vi.spyOn(env.disk, "open").mockImplementation(async (path, mode) => {
    const file = await open(path, mode);
    if (!paths.test(path)) return file;
    openFiles.add(file);
    const close = () => file.close().then(() => openFiles.delete(file));
    return { write: fail, writeAndSync: fail, truncate: (length) => file.truncate(length), close };
  });
  onTestFinished(() => spy.mockRestore());
  return openFiles;
}

const save = (path) => maker(source).withImage("client", (image) => saveImage(env, image, path, { hasChecksum: true }));

test.each([/STATE/, /RECEIVED/])("a received database is removed when the disk has no room for %s", async (paths) => {
  mkdirSync(`${root}/member`);
  const received = new ReceivedSnapshots(env, `${root}/member`);
  const openFiles = fillDiskFor(paths);
  const recordState = (directory) => writeDataRecord(env.disk, directory, unconfirmedRecord);
  const receiving = received.receive(once(await imageOf(source)), { ...message(10, expect.unreachable), recordState });
  await expect(receiving).rejects.toThrow("ENOSPC");
  expect(readdirSync(`${root}/member`).filter((name) => !name.endsWith(".tmp"))).toEqual([]);
  expect(openFiles.size).toBe(0);
});

test("an image that does not fit leaves the earlier file of its name, and nothing else", async () => {
  const size = await save(`${root}/saved.db`);
  fillDiskFor(/saved/);
  await expect(save(`${root}/saved.db`)).rejects.toThrow("ENOSPC");
  expect([readdirSync(root), readFileSync(`${root}/saved.db`).length]).toEqual([["saved.db", "source"], size]);
});

test.each([/log\/0/, /CURRENT/])("a restore without room for %s leaves nothing that stops the next", async (paths) => {
  await save(`${root}/saved.db`);
  const openFiles = fillDiskFor(paths);
  const url = "http://127.0.0.1:2380";
  const restoring = restoreSnapshot(env, {
    ...{ file: `${root}/saved.db`, dataDir: `${root}/data`, walDir: `${root}/log`, bumpRevision: 0 },
    ...{ name: "a", initialCluster: `a=${url}`, initialClusterToken: "", advertisedPeerUrls: [url] },
  });
  await expect(restoring).rejects.toThrow("ENOSPC");
  expect([await env.disk.list(`${root}/data`), await env.disk.list(`${root}/log`), openFiles.size]).toEqual([
    [],
    [],
    0,
  ]);
});

test("a restore keeps a log that another process has put into its --wal-dir meanwhile", async () => {
  await save(`${root}/saved.db`);
  const url = "http://127.0.0.1:2380";
  const options = {
    ...{ file: `${root}/saved.db`, dataDir: `${root}/data`, walDir: `${root}/log`, bumpRevision: 0 },
    ...{ name: "a", initialCluster: `a=${url}`, initialClusterToken: "", advertisedPeerUrls: [url] },
  };
  const openDatabase = (path) =>
    restoreSnapshot(env, { ...options, dataDir: `${root}/other` }).then(() => env.openDatabase(path));
  await expect(restoreSnapshot({ ...env, openDatabase }, options)).rejects.toThrow("there is a log already");
  expect(readdirSync(`${root}/log`).filter((name) => name.endsWith(".wal"))).toHaveLength(1);
});

test("withRowStream makes a stream that a member takes", async () => {
  mkdirSync(`${root}/member`);
  const received = new ReceivedSnapshots(env, `${root}/member`);
  await maker(source).withRowStream(env.compression, (image) => received.receive(image.pieces(), message(10, wanted)));
  const backend = await openBackend(`${root}/member/lmdb-1`);
  expect(contentOf(backend)).toEqual(contentOf(source));
  await backend.close();
});

test("a pinned database keeps the digest of its moment", async () => {
  const database = new LiveDatabase(await env.openDatabase(mkdtempSync(`${root}/pinned`)));
  const digestOf = (rows) => rows.digest(table, new Uint8Array(0), undefined);
  await commit(database, [["a", "1"]]);
  const [before, pinned] = [digestOf(database), database.pin()];
  await commit(database, [["a", "2"]]);
  expect(digestOf(pinned)).toEqual(before);
  expect(digestOf(database)).not.toEqual(before);
  pinned.release();
  await database.close();
});
