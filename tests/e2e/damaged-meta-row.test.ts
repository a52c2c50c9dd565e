/** Timers and status requests read the storage version, and neither may end a member that has to be repaired. */

import { expect, test, vi } from "vitest";
import { newLayout, startMember } from "../../harness/data-files/cluster.js";
import { VersionMonitor } from "../../packages/server/src/maintenance/version-monitor.js";
import { DatabaseDamagedError } from "../../packages/server/src/storage/checksums/damage.js";
import { withDirectory } from "../../packages/server/src/storage/wal/testing/directory.js";

test("a member whose storage version is damaged reports its status, and does not write the row", () =>
  withDirectory(async (root) => {
    const etcd = await startMember(await newLayout(1), root, 0);
    const { member } = etcd;
    try {
      await vi.waitUntil(() => member.storageVersion !== "", { timeout: 120_000 });
      const get = member.backend.get.bind(member.backend);
      vi.spyOn(member.backend, "get").mockImplementation((table, key) => {
        if (Buffer.from(key).toString() !== "storageVersion") return get(table, key);
        const error = new DatabaseDamagedError("data.mdb", 'a row of table "meta" does not match its checksum');
        member.quarantine.damaged(error);
        throw error;
      });
      const putMeta = vi.spyOn(member, "putMeta");
      const monitor = new VersionMonitor(member, async () => []);
      monitor.start();
      monitor.stop();
      expect(putMeta).not.toHaveBeenCalled();
      const { errors } = await etcd.client.client.maintenance.status();
      expect(errors.join()).toContain("quarantined");
    } finally {
      await etcd.close();
    }
  }));
