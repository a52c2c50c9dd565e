/** Backup jobs for Go etcd that copy `member/snap/db`. */

import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { restorableMember } from "../../harness/cluster/restorable-member.js";
import { etcdutl } from "../../harness/programs/tools.js";

const shell = ({ root }, command) => execFileSync("sh", ["-ec", command], { cwd: root });

/** A hash waits until the database has the write. */
async function put({ client }, value) {
  await client.kv.put("key", value);
  await client.maintenance.hash();
}

function expectLinked({ dataDir }) {
  const [name] = readFileSync(`${dataDir}/member/CURRENT`, "utf8").split(" ");
  expect(statSync(`${dataDir}/member/snap/db/data.mdb`).ino).toBe(statSync(`${dataDir}/member/${name}/data.mdb`).ino);
  expect(readdirSync(`${dataDir}/member/snap`)).toEqual(["db"]);
}

test.each([
  ["cp -a data/member/snap/db copy.db", "copy.db"],
  ["cp -r data/member/snap/db copy.db", "copy.db"],
  ["tar cf copy.tar -C data member/snap/db; tar xf copy.tar", "member/snap/db"],
])("the second run of `%s` is restored", async (job, path) => {
  const member = await restorableMember();
  await put(member, "old");
  shell(member, job);
  await member.client.maintenance.defragment();
  await put(member, "new");
  shell(member, job);
  expect(() => shell(member, "cp data/member/snap/db plain.db 2>&1")).toThrow();
  expect(etcdutl("snapshot", "status", `${member.root}/${path}`, "-w", "json").output).toContain('"revision":3');
  await member.restore(`${member.root}/${path}`, "--skip-hash-check");
  expect(await member.client.kv.getText("key")).toBe("new");
});

test("the link is made in a directory of an earlier release, and follows an offline defragmentation", async () => {
  const member = await restorableMember();
  await member.stop();
  rmSync(`${member.dataDir}/member/snap/db/data.mdb`);
  await member.start();
  expectLinked(member);
  await member.stop();
  await member.start();
  await member.stop();
  expectLinked(member);
  // The new file must get the mode of the one that it replaces, although it has two names.
  shell(member, "chmod 640 data/member/snap/db/data.mdb");
  expect(etcdutl("defrag", "--data-dir", member.dataDir).status).toBe(0);
  expectLinked(member);
  expect(statSync(`${member.dataDir}/member/snap/db/data.mdb`).mode & 0o777).toBe(0o640);
});

test("a torn copy is refused", async () => {
  const member = await restorableMember();
  const states = [];
  for (const letter of "abcdef") {
    for (let n = 0; n < 40; n++) await member.client.kv.put(`k${n}`, `${letter}${n}`.repeat(500));
    const { header } = await member.client.kv.put("key", letter);
    await member.client.kv.compact(header.revision, { physical: true });
    await member.client.maintenance.hash();
    states.push(readFileSync(`${member.dataDir}/member/snap/db/data.mdb`));
  }
  const [first, last] = [states[0], states.at(-1)];
  mkdirSync(`${member.root}/torn`);
  for (const bytes of [Buffer.concat([first.subarray(0, 8192), last.subarray(8192)]), last.subarray(0, 20_480), ""]) {
    writeFileSync(`${member.root}/torn/data.mdb`, bytes);
    const words = [`${member.root}/torn`, "--skip-hash-check", "--data-dir", `${member.root}/restored`];
    const refusal = { status: 1, output: expect.stringContaining("was copied while its member wrote to it") };
    expect(etcdutl("snapshot", "restore", ...words)).toMatchObject(refusal);
    expect(readdirSync(member.root).sort()).toEqual(["data", "torn"]);
  }
});
