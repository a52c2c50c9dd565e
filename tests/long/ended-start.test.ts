/** A member may have to stop before it is ready. The rest of its start must not open what has just been closed. */

import { expect, test } from "vitest";
import { newLayout, startMember } from "../../harness/data-files/cluster.js";
import { withDirectory } from "../../packages/server/src/storage/wal/testing/directory.js";

test("a member that learns of its removal while it starts does not become ready", () =>
  withDirectory(async (root) => {
    const layout = await newLayout(3);
    const flags = { "strict-reconfig-check": false };
    const [a, b, c] = await Promise.all([0, 1, 2].map((i) => startMember(layout, root, i, { flags })));
    try {
      const { memberId } = c.member;
      await c.close();
      await expect.poll(() => a.client.client.kv.put("a", "1"), { timeout: 60_000 }).toBeDefined();
      await a.client.client.cluster.memberRemove(memberId);
      await b.client.client.kv.get("a");
      const outcome = await startMember(layout, root, 2).then((etcd) => etcd.close(), String);
      expect(outcome).toContain("permanently removed");
    } finally {
      await Promise.all([a.close(), b.close()]);
    }
  }));
