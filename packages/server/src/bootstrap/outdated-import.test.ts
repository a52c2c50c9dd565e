import { expect, test } from "vitest";
import { DiskError } from "../env.js";
import { isImportOutdated } from "./outdated-import.js";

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
