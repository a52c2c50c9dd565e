/**
 * Keeps a compressed and encrypted continuous backup as a fixture, with its key and the cluster's whole state at each
 * revision. `tests/e2e/slow/backup-formats.test.ts` restores it.
 *
 *   node build/scripts/keep-encoded-backups.js NAME
 */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ContinuousBackup, Repository } from "@etcd-ts/backup";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { type ClusterState, stateOf } from "../harness/backups/state.js";
import { Subject } from "../harness/backups/subject.js";
import { packData } from "../harness/data-files/kept-data.js";
import { repository } from "../harness/repository.js";

const [name] = process.argv.slice(2);
if (name === undefined) throw new Error("usage: keep-encoded-backups.js NAME");

const root = mkdtempSync(join(tmpdir(), "etcd-keep-"));
const [store, identity] = [join(root, "store"), await generateIdentity()];
const subject = await Subject.start("ours", join(root, "data"));
const { client } = subject;
const states: ClusterState[] = [];
// The first shipper only compresses. Each merges three files, and leaves one as it is.
for (const recipients of [[], [await identityToRecipient(identity)]]) {
  await Repository.use(store, { recipients }, async (backups) => {
    const shipper = new ContinuousBackup(client, backups, { fullIntervalMs: 1e12, keptMs: 0, mergedFiles: 3 });
    await shipper.ship();
    for (let i = 0; i < 4; i++) {
      const { id } = await client.lease.grant(1000);
      await client.auth.roleAdd(`role${states.length}`);
      states.push(await stateOf(client));
      await client.kv.put(`key${i}`, `value${states.length}`, { lease: id });
      await shipper.ship();
      await shipper.settled();
    }
    await shipper.close();
  });
}
states.push(await stateOf(client));
await subject.stop();
writeFileSync(join(repository, `tests/e2e/kept-backups/${name}.json.br`), packData(store, { identity, states }));
rmSync(root, { recursive: true });
