/**
 * Keeps a store with every kind of object that names the current history as a fixture: a lost cluster, its successor, a drill,
 * a stranger that was set aside, and a second history of the successor that has gained a revision since the operator's choice.
 * `tests/e2e/slow/backup-formats.test.ts` restores it.
 *
 *   node build/scripts/keep-current-history.js NAME
 */

import { cpSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type BackupOptions, findRestorePoint, Repository, setCurrentHistory, takeBackup } from "@etcd-ts/backup";
import { stateOf } from "../harness/backups/state.js";
import { Subject } from "../harness/backups/subject.js";
import { packData } from "../harness/data-files/kept-data.js";
import { repository } from "../harness/repository.js";

const [name] = process.argv.slice(2);
if (name === undefined) throw new Error("usage: keep-current-history.js NAME");

const root = mkdtempSync(join(tmpdir(), "etcd-keep-"));
const store = join(root, "store");
const subjects: Subject[] = [];

async function start(member: string, flags: Readonly<Record<string, string>> = {}): Promise<Subject> {
  const subject = await Subject.start("ours", join(root, member), flags);
  subjects.push(subject);
  await subject.client.kv.put("owner", member);
  return subject;
}

async function backUp({ client }: Subject, options: Partial<BackupOptions>): Promise<string> {
  return (await takeBackup(client, store, { fullIntervalMs: 1e12, keptMs: 0, newHistory: "allow", ...options }))
    .history;
}

/** Like release 1.0.0 in an encrypted store, it writes a history of its own and none of the hidden objects. */
async function writeAndBackUpApart({ client }: Subject): Promise<string> {
  const apart = join(root, "apart");
  await client.kv.put("later", "");
  const { history } = await takeBackup(client, apart, { fullIntervalMs: 1e12, keptMs: 0 });
  for (const file of readdirSync(apart)) if (!file.startsWith(".")) cpSync(join(apart, file), join(store, file));
  return history;
}

const lost = await backUp(await start("lost"), { member: "lost" });
const production = await start("production", { "restore-from": store });
const current = await backUp(production, { member: "production", predecessor: lost, predecessorRevision: 2 });
const { mark: predecessorMark } = await findRestorePoint(store, undefined);
const drill = await start("drill", { "restore-from": store });
await backUp(await start("stranger"), {});
await backUp(production, { member: "production" });
await backUp(drill, { member: "drill", predecessor: current, predecessorMark });
const state = await stateOf(production.client);
const ahead = await writeAndBackUpApart(production);
await Repository.use(store, {}, (backups) => setCurrentHistory(backups, current));
await writeAndBackUpApart(production);
const expected = { lost, current, ahead, state };
for (const subject of subjects) await subject.stop();
writeFileSync(join(repository, `tests/e2e/kept-backups/${name}.json.br`), packData(store, expected));
rmSync(root, { recursive: true });
