/** The programs on a data directory that is damaged, belongs to another user, or has little address space to be mapped in. */

import { spawnSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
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

test("etcdutl does not call an intact LMDB file damaged when it is given in place of a snapshot", () => {
  const directory = intactDirectory();
  const path = `${directory}/member/lmdb-1/data.mdb`;
  const refusal = { status: 1, stderr: expect.stringMatching(/not a snapshot.*member\/snap\/db/) };
  expect(etcdutl("hashkv", path)).toMatchObject(refusal);
  expect(etcdutl("snapshot", "restore", path, "--data-dir", `${member.directory}/restored`)).toMatchObject(refusal);
  expect(etcdutl("hashkv", `${directory}/member/snap/db`).status).toBe(0);
});

test("etcdutl defrag deletes no database but the one that it has copied", () => {
  const directory = intactDirectory();
  cpSync(`${directory}/member/lmdb-1`, `${directory}/member/lmdb-5`, { recursive: true });
  expect(etcdutl("defrag", "--data-dir", directory).status).toBe(0);
  expect(readdirSync(`${directory}/member`).filter((name) => name.startsWith("lmdb"))).toEqual(["lmdb-5", "lmdb-6"]);
  rmSync(`${directory}/member/CURRENT`);
  expect(etcdutl("defrag", "--data-dir", directory).stderr).toContain(
    "CURRENT is missing; the directory holds lmdb-5 and lmdb-6",
  );
  expect(existsSync(`${directory}/member/lmdb-6/data.mdb`)).toBe(true);
});

/** Only root can give files to another user; for anybody else this checks the modes. */
test("etcdutl keeps the owner and the modes of a data directory", async () => {
  const directory = intactDirectory();
  const [uid, gid] = process.getuid?.() === 0 ? [4242, 4243] : [lstatSync(directory).uid, lstatSync(directory).gid];
  const paths = (): string[] => [".", ...readdirSync(directory, { recursive: true, encoding: "utf8" })];
  // The commands have to create it.
  rmSync(`${directory}/member/lmdb-1/lock.mdb`);
  for (const path of paths().map((name) => join(directory, name))) {
    chownSync(path, uid, gid);
    chmodSync(path, lstatSync(path).isDirectory() ? 0o750 : 0o640);
  }
  const modeOf = (name: string): number => lstatSync(`${directory}/member/${name}`).mode & 0o777;
  const run = (...args: string[]): void => {
    expect(etcdutl(...args).status).toBe(0);
    const owners = paths().map((name) => ({ name, ...lstatSync(join(directory, name)) }));
    expect(owners.filter((file) => file.uid !== uid || file.gid !== gid).map(({ name }) => name)).toEqual([]);
  };
  run("hashkv", `${directory}/member/snap/db`);
  run("defrag", "--data-dir", directory);
  expect(["CURRENT", "lmdb-2", "lmdb-2/data.mdb"].map(modeOf)).toEqual([0o640, 0o750, 0o640]);
  run("convert", "--data-dir", directory);
  expect(modeOf("snap/db")).toBe(0o640);
  run("defrag", "--data-dir", directory);
  expect(modeOf("snap/db")).toBe(0o640);
  await member.boot(etcd);
  expect((await member.post("/v3/kv/range", JSON.stringify({ key: btoa("color") })))?.body).toContain(btoa("blue"));
  await member.stop();
});
