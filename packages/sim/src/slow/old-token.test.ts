import { auth, kv } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { Caller } from "../client.js";
import { SimRandom } from "../random.js";
import { Scenario } from "../testing/scenario.js";
import { bytesOf } from "../text.js";

test("a token with an index that the cluster has not reached, as after a restore, is refused within a second", async () => {
  const scenario = new Scenario(1);
  const leader = await scenario.leader();
  await scenario.call(leader, auth.userAdd, { name: "root", password: "root" });
  await scenario.call(leader, auth.userGrantRole, { user: "root", role: "root" });
  await scenario.call(leader, auth.authEnable, {});
  await scenario.run(1000);
  const account = { name: "root", metadata: [["token", "abcdefghijklmnop.1000000"]] as const, refused: () => {} };
  const caller = new Caller(scenario.world, new SimRandom(1), 0.3, account);
  const outcomes: unknown[] = [];
  for (const node of scenario.cluster.nodes)
    caller.unary(node, kv.range, { key: bytesOf("k") }, 1000, (outcome) => outcomes.push(outcome));
  await scenario.run(1100);
  expect(outcomes).toEqual(Array(3).fill({ kind: "refused", code: 16, message: "etcdserver: invalid auth token" }));
});
