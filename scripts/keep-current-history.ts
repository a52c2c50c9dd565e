/**
 * Keeps a store with every kind of object that names the current history as a fixture: a lost cluster, its successor, a drill,
 * and a stranger that was set aside. `tests/e2e/backup-formats.test.ts` restores it.
 *
 *   node build/scripts/keep-current-history.js NAME
 */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type BackupOptions, findRestorePoint, takeBackup } from "@etcd-ts/backup";
import { stateOf } from "../harness/backups/state.js";
import { Subject } from "../harness/backups/subject.js";
import { packData } from "../harness/kept-data.js";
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

const lost = await backUp(await start("lost"), { member: "lost" });
const production = await start("production", { "restore-from": store });
const current = await backUp(production, { member: "production", predecessor: lost, predecessorRevision: 2 });
const { mark: predecessorMark } = await findRestorePoint(store, undefined);
const drill = await start("drill", { "restore-from": store });
await backUp(await start("stranger"), {});
await backUp(production, { member: "production" });
await backUp(drill, { member: "drill", predecessor: current, predecessorMark });
const expected = { lost, current, state: await stateOf(production.client) };
for (const subject of subjects) await subject.stop();
writeFileSync(join(repository, `tests/e2e/kept-backups/${name}.json.br`), packData(store, expected));
rmSync(root, { recursive: true });
