/** What becomes of a follower's writes when the election takes longer than the member's request timeout. */

import { kv } from "@etcd-ts/api";
import { EtcdClient, singleConnection } from "@etcd-ts/client";
import { expect, test } from "vitest";
import type { Node } from "../cluster.js";
import { Scenario } from "../testing/scenario.js";
import { bytesOf } from "../text.js";

test("writes with a deadline wait for the next leader, and the others time out as in etcd", async () => {
  const scenario = new Scenario(1, { messageBytesMax: 1 << 20, inflightMessagesMax: 512 });
  const old = await scenario.leader();
  const [asked, other] = scenario.cluster.nodes.filter((node) => node !== old) as [Node, Node];
  await scenario.until("the follower serves", 5000, () => asked.serving);
  const { connection, incarnation } = asked.running!;
  const clock = { now: () => incarnation.now, setTimer: incarnation.setTimer.bind(incarnation), random: () => 0.5 };
  const client = new EtcdClient({ transport: singleConnection(connection!), clock });
  const outcomes: string[] = [];
  const put = (name: string, options: object) =>
    void client.kv.put("k", "v", { timeoutMs: 60_000, ...options }).then(
      () => outcomes.push(`${name} done`),
      () => outcomes.push(`${name} failed`),
    );

  scenario.vanish(old);
  scenario.cluster.crash(other, { losesPower: false, downMs: 20_000 });
  put("forwarded", {});
  put("no deadline", { timeoutMs: Number.POSITIVE_INFINITY });
  put("needs a leader", { metadata: [["hasleader", "true"]] });
  await scenario.run(3000);
  put("short deadline", { timeoutMs: 10_000 });
  put("held", {});
  // Each of these counts as 64 KiB, so that they fill the window of writes in flight.
  const deletes = Array.from({ length: 300 }, () => client.kv.delete("none/", { prefix: true, timeoutMs: 60_000 }));
  void Promise.allSettled(deletes);
  put("queued", {});
  await scenario.run(16_000);
  expect(outcomes.splice(0)).toEqual(["no deadline failed", "needs a leader failed", "short deadline failed"]);
  await scenario.until("all have ended", 15_000, () => outcomes.length === 3);
  expect(outcomes.toSorted()).toEqual(["forwarded done", "held done", "queued done"]);
  const read = await scenario.call(asked, kv.range, { key: bytesOf("k") });
  expect(read).toMatchObject({ response: { kvs: [{ version: 3 }] } });
});
