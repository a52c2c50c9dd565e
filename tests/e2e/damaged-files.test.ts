/** The programs on a data directory that is damaged, belongs to another user, or has little address space to be mapped in. */

import { spawnSync } from "node:child_process";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Member, memberEnvironment } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";

const etcd = [process.execPath, join(repository, "bin/etcd")];
const put = JSON.stringify({ key: btoa("color"), value: btoa("blue") });
let member: Member;

beforeAll(async () => {
  // 8 GB. Node itself cannot start on macOS under such a limit.
  const limit = process.platform === "linux" ? "ulimit -v 8000000 && " : "";
  member = await Member.start({ name: "files", command: ["sh", "-c", `${limit}exec "$@"`, "sh", ...etcd] });
  expect((await member.post("/v3/kv/put", put))?.status).toBe(200);
  // A hash waits until the database has committed the put.
  expect((await member.post("/v3/maintenance/hash", "{}"))?.status).toBe(200);
  await member.stop();
  cpSync(member.dataDirectory, `${member.directory}/intact`, { recursive: true });
});

afterAll(() => member.close());

/** Returns the data directory, as it was when the member first stopped. */
function intactDirectory(): string {
  rmSync(member.dataDirectory, { recursive: true });
  cpSync(`${member.directory}/intact`, member.dataDirectory, { recursive: true });
  return member.dataDirectory;
}

function etcdutl(...args: string[]): { status: number | null; stdout: string; stderr: string } {
  return spawnSync(process.execPath, [join(repository, "bin/etcdutl"), ...args], {
    encoding: "utf8",
    env: memberEnvironment,
  });
}

test.each([
  ["whose first page is zeroed", (bytes: Buffer) => bytes.fill(0, 0, 4096), "meta page 0 is not valid", ["defrag"]],
  ["that is truncated", (bytes: Buffer) => bytes.subarray(0, bytes.length >> 1), "it is truncated", ["convert"]],
  [
    "whose inner pages are overwritten",
    (bytes: Buffer) => bytes.fill(0x55, 2 * bytes.readUInt32LE(48)),
    "of the list of tables is not valid",
    ["snapshot", "save", "/dev/null/unused.db"],
  ],
])(
  "a database file %s ends the member and etcdutl with an error, not a signal",
  async (_name, damage, finding, command) => {
    const directory = intactDirectory();
    const path = `${directory}/member/lmdb-1/data.mdb`;
    writeFileSync(path, damage(readFileSync(path)));
    const message = new RegExp(`database file ${path} is damaged: .*${finding}.*etcdutl snapshot restore`);
    await expect(member.boot(etcd)).rejects.toThrow("exited with 1");
    expect(member.logTail()).toMatch(message);
    expect(etcdutl(...command, "--data-dir", directory)).toMatchObject({
      status: 1,
      stderr: expect.stringMatching(message),
    });
  },
);

test("a database whose log is lost can still be saved as a snapshot", () => {
  const directory = intactDirectory();
  rmSync(`${directory}/member/wal`, { recursive: true });
  const save = ["snapshot", "save", `${member.directory}/saved.db`, "--data-dir", directory];
  expect(etcdutl(...save)).toMatchObject({ status: 1, stderr: expect.stringContaining("--without-wal") });
  expect(etcdutl(...save, "--without-wal").status).toBe(0);
  const { stdout } = etcdutl("snapshot", "status", `${member.directory}/saved.db`, "-w", "json");
  expect(JSON.parse(stdout)).toMatchObject({ revision: 2, totalKey: 1 });
});
