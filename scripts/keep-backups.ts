/**
 * Keeps a directory of backups as a fixture, with the cluster's whole state at each revision. Each backup format has
 * one, written by a build that writes that format; `tests/e2e/slow/backup-formats.test.ts` restores them.
 *
 *   node build/scripts/keep-backups.js NAME [DIRECTORY OF THE REPOSITORY THAT WRITES IT]
 */

import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { EtcdClient } from "@etcd-ts/client";
import { enableAuth, setAlarm } from "../harness/backups/operations.js";
import { type ClusterState, stateOf } from "../harness/backups/state.js";
import { rootPassword } from "../harness/backups/subject.js";
import { packData } from "../harness/data-files/kept-data.js";
import { Member } from "../harness/member.js";
import { repository } from "../harness/repository.js";

const [name, program = repository] = process.argv.slice(2);
if (name === undefined) throw new Error("usage: keep-backups.js NAME [DIRECTORY]");

const member = await Member.start({ name: "kept", command: ["node", join(program, "bin/etcd")] });
const { endpoint } = member;
const client = new EtcdClient({ endpoints: [endpoint], credentials: { username: "root", password: rootPassword } });
const { auth, kv, lease } = client;
const backups = join(member.directory, "backups");
const backUp = (...flags: readonly string[]): void => {
  const global = [`--endpoints=${endpoint}`, `--user=root:${rootPassword}`];
  execFileSync("node", [join(program, "bin/etcdctl"), ...global, "backup", backups, ...flags], { stdio: "inherit" });
};
const steps: readonly (() => unknown)[] = [
  () => lease.grant(1000, { id: 1n }),
  () => kv.put("lock", "first", { lease: 1n }),
  () => lease.revoke(1n),
  () => auth.userAdd("root", rootPassword),
  () => auth.roleAdd("root"),
  () => auth.userGrantRole("root", "root"),
  () => kv.put("a", "1"),
  () => backUp(),
  () => enableAuth(client),
  () => lease.grant(2000, { id: 2n }),
  () => kv.put("lock", "second", { lease: 2n }),
  () => kv.put("a", "2"),
  () => backUp(),
  () => setAlarm({ client, endpoint }, true),
  () => backUp(),
  () => kv.delete("a"),
  () => setAlarm({ client, endpoint }, false),
  () => kv.put("b", "1"),
  () => backUp(),
  () => kv.compact(7, { physical: true }),
  () => auth.userAdd("someone", "secret"),
  () => kv.put("b", "2"),
  () => backUp("--full"),
  () => kv.put("c", "1"),
  () => backUp(),
];
const states = new Map<number, ClusterState>();
for (const step of steps) {
  await step();
  const state = await stateOf(client);
  states.set(state.revision, state);
}
client.close();
writeFileSync(join(repository, `tests/e2e/kept-backups/${name}.json.br`), packData(backups, [...states.values()]));
await member.close();
