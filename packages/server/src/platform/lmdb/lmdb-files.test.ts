import { mkdirSync, symlinkSync } from "node:fs";
import { expect, test } from "vitest";
import { withDirectory } from "../../storage/wal/testing/directory.js";
import { checkLmdbFiles, checkReadableLmdb } from "./lmdb-files.js";

test("a data file that cannot be opened is not reported as damaged, which would have it replaced", () =>
  withDirectory(async (root) => {
    symlinkSync("data.mdb", `${root}/data.mdb`);
    const error = { name: "DiskError", code: "ELOOP" };
    await expect(checkLmdbFiles(root, { mustExist: true })).rejects.toMatchObject(error);
    await expect(checkReadableLmdb(root, {})).rejects.toMatchObject(error);
    mkdirSync(`${root}/empty`);
    await expect(checkReadableLmdb(`${root}/empty`, {})).rejects.toThrow("is missing");
  }));
