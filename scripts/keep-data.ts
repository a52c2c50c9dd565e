/**
 * Keeps what a build has written for the tests of later ones: the data directory of a member that was killed, so that a part
 * of it is in the log only, and the same data as a snapshot and, if the build makes them, as backups.
 *
 *   node build/scripts/keep-data.js NAME [DIRECTORY OF THE REPOSITORY THAT WRITES IT]
 */

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { contentsOf, packData } from "../harness/data-files/kept-data.js";
import { Member } from "../harness/member.js";
import { repository } from "../harness/repository.js";

const [name, program = repository] = process.argv.slice(2);
if (name === undefined) throw new Error("usage: keep-data.js NAME [DIRECTORY]");

const flags = ["--snapshot-count", "100", "--snapshot-catchup-entries", "10"];
const member = await Member.start({ name: "kept", command: ["node", join(program, "bin/etcd")], flags });
const url = `http://${member.endpoint}`;
const ask = async (path: string, body: object, headers: Record<string, string> = {}): Promise<void> => {
  const { status } = await fetch(`${url}/v3/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
  if (status !== 200) throw new Error(`${path}: ${status}`);
};
const saved = join(member.directory, "saved");
mkdirSync(saved);
const etcdctl = (...words: readonly string[]): void => {
  execFileSync("node", [join(program, "bin/etcdctl"), `--endpoints=${url}`, ...words], { stdio: "ignore" });
};
const backUp = (): void => {
  if (existsSync(join(program, "packages/backup"))) etcdctl("backup", join(saved, "backups"));
};
await ask("lease/grant", { ID: "77", TTL: "1000000" });
// The first release has no authentication.
const hasAuth = existsSync(join(program, "packages/store/src/auth"));
if (hasAuth) {
  await ask("auth/user/add", { name: "someone", password: "secret" });
  // Longer than the database takes for a key of its own.
  await ask("auth/role/add", { name: "r".repeat(3000) });
}
for (let i = 0; i < 250; i++) {
  const lease = i % 10 === 0 ? { lease: "77" } : {};
  await ask("kv/put", { key: btoa(`k${i % 40}`), value: btoa(`${i}`.repeat(i)), ...lease });
}
await ask("kv/deleterange", { key: btoa("k1"), range_end: btoa("k2") });
await ask("kv/compaction", { revision: "200", physical: true });
backUp();
// A write with an idempotency key has further fields in its log entry.
for (let i = 0; i < 20; i++) {
  await ask("kv/put", { key: btoa(`last${i}`), value: btoa("x") }, i % 2 === 0 ? { "Idempotency-Key": `${i}` } : {});
}
const contents = { ...((await contentsOf(url)) as object), ...(!hasAuth && { users: {} }) };
backUp();
etcdctl("snapshot", "save", join(saved, "saved.db"));
await member.stop({ force: true });
for (const [kind, directory] of [
  ["kept-data", member.dataDirectory],
  ["kept-snapshots", saved],
] as const) {
  const path = join(repository, "tests/e2e", kind, `${name}.json.br`);
  const packed = packData(directory, contents);
  writeFileSync(path, packed);
  console.log(`${path}: ${packed.length} bytes, ${JSON.stringify(contents)}`);
}
await member.close();
