/** kubeadm copies the data directory of a running member, and fails if a file vanishes after it was listed. */

import { randomBytes } from "node:crypto";
import { mkdtempSync, readdirSync, rmSync, watch } from "node:fs";
import { tmpdir } from "node:os";
import { EtcdClient } from "@etcd-ts/client";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, onTestFinished, test } from "vitest";
import { commands } from "../../harness/cluster/cluster.js";
import { Member } from "../../harness/member.js";

test.each([false, true])(
  "a continuous backup gives no file a name in the data directory; encrypted: %s",
  async (isEncrypted) => {
    const store = mkdtempSync(`${tmpdir()}/etcd-store-`);
    onTestFinished(() => rmSync(store, { recursive: true }));
    const recipients = isEncrypted ? [`--backup-recipient=${await identityToRecipient(await generateIdentity())}`] : [];
    const member = await Member.start({
      name: "copied",
      command: commands.ours,
      flags: [`--backup-url=${store}`, ...recipients],
    });
    onTestFinished(() => member.close());
    const client = new EtcdClient({ endpoints: [member.endpoint] });
    onTestFinished(() => client.close());
    const backUp = async (sizeBytes) => {
      const { revision } = (await client.kv.put("key", randomBytes(sizeBytes))).header;
      const metrics = async () => (await member.get("/metrics")).body;
      await expect.poll(metrics, { timeout: 60_000 }).toContain(`\netcd_ts_backup_revision ${revision}\n`);
    };
    await backUp(10);

    const names = [];
    const directories = readdirSync(member.dataDirectory, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .map(({ parentPath, name }) => `${parentPath}/${name}`)
      .filter((path) => path.includes("backup-scratch"));
    expect(directories).toHaveLength(2);
    for (const directory of directories) {
      const watcher = watch(directory, (event, name) => event === "rename" && names.push(name));
      onTestFinished(() => watcher.close());
    }
    for (const sizeBytes of [10, 500_000, 10]) await backUp(sizeBytes);
    expect(names).toEqual([]);
  },
);
