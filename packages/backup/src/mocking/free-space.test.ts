/** Each kind of file that a backup writes fails and is removed before it takes the disk's reserve. */

import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { decodeFileHeader, decodeKeyRecord } from "@etcd-ts/api/backuppb";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { fileNameOf, type NamedFile } from "../backup-file.js";
import { writeChangesFile } from "../changes-file.js";
import { Merger } from "../continuous/merger.js";
import { withPart } from "../directory.js";
import { DirectoryStore } from "../directory-store.js";
import { copyIfRoom } from "../free-space.js";
import { Repository } from "../repository.js";

const disk = vi.hoisted(() => ({ freeMebibytes: 0 }));
vi.mock("node:fs", async (original) => ({
  ...(await original<object>()),
  statfsSync: () => ({ blocks: 1000, bsize: 1 << 20, bavail: disk.freeMebibytes }),
}));
vi.mock("node:fs/promises", async (original) => ({
  ...(await original<object>()),
  statfs: async (path: string) => (await import("node:fs")).statfsSync(path),
}));

const large = new Uint8Array(3 << 20);
let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "etcd-room-"));
  disk.freeMebibytes = 15;
});
afterEach(() => rmSync(directory, { recursive: true }));

async function expectToNeedRoom(write: () => Promise<unknown>, files = () => readdirSync(directory)): Promise<void> {
  const before = files();
  await expect(write()).rejects.toThrow("a backup leaves");
  expect(files()).toEqual(before);
  disk.freeMebibytes = 100;
  await write();
}

test("a changes file", async () => {
  const record = { ...decodeKeyRecord(new Uint8Array(0)), value: large };
  await expectToNeedRoom(() =>
    withPart(directory, (path) =>
      writeChangesFile(path, decodeFileHeader(new Uint8Array(0)), [], async (visit) => visit(record)),
    ),
  );
});

test("a file of a store in a directory", async () => {
  await expectToNeedRoom(() => new DirectoryStore(directory).put("file", [large]));
});

test("a copy of a saved snapshot", async () => {
  writeFileSync(join(directory, "saved"), large);
  await expectToNeedRoom(() => copyIfRoom(join(directory, "saved"), join(directory, "copy")));
});

test("a download", async () => {
  const origin = { clusterId: 1n, history: "01234567", previousIndex: 0, index: 1 };
  const name = fileNameOf({ kind: "full", first: 1, last: 1, takenAt: new Date(0), origin });
  const store = {
    location: "remote",
    list: async () => [{ name, sizeBytes: large.length }],
    async *get() {
      yield large;
    },
  };
  const repository = await Repository.open(store as never, { scratchParent: directory });
  const [history] = await repository.histories();
  const file = history?.files[0];
  expect(file?.content).toBeDefined();
  const scratch = await repository.scratch();
  await expectToNeedRoom(
    async () => file?.content?.localPath(undefined),
    () => readdirSync(scratch),
  );
});

test.each([
  [15, 0],
  [60, 4 << 20],
])(
  "the local copies that wait to be merged, with %d MiB free and %d bytes in each",
  async (freeMebibytes, sizeBytes) => {
    const merger = new Merger(undefined as never, undefined as never, 10);
    const add = async (name: string): Promise<string> => {
      const file = { path: join(directory, name), sizeBytes } as NamedFile;
      writeFileSync(file.path, "");
      await merger.add({ local: file, stored: file });
      return file.path;
    };
    disk.freeMebibytes = 100;
    expect(existsSync(await add("first"))).toBe(true);
    disk.freeMebibytes = freeMebibytes;
    await add("second");
    expect(readdirSync(directory)).toEqual([]);
  },
);

test("a file system that does not tell its free space is written to", async () => {
  const statfs = vi.spyOn(disk, "freeMebibytes", "get").mockImplementation(() => {
    throw new Error("ENOSYS");
  });
  writeFileSync(join(directory, "from"), large);
  await copyIfRoom(join(directory, "from"), join(directory, "to")).finally(() => statfs.mockRestore());
  expect(existsSync(join(directory, "to"))).toBe(true);
});
