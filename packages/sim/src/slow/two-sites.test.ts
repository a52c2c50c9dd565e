/** The two ways of "Two sites" in docs/operations/zones.md. */

import { kv } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { RecoveryScenario } from "../testing/recovery-scenario.js";
import { bytesOf } from "../text.js";

/** The medians of several writes, and of several linearizable reads. */
async function latenciesMs(scenario, node) {
  const read = async () => expect((await scenario.call(node, kv.range, { key: bytesOf("key-1") })).kind).toBe("ok");
  const medians = [];
  for (const call of [() => scenario.write(node), read]) {
    const times = [];
    for (let n = 0; n < 9; n++) {
      const began = scenario.world.now;
      await call();
      times.push(scenario.world.now - began);
    }
    medians.push(times.sort((a, b) => a - b)[4]);
  }
  return medians;
}

test("a third voter 50 ms away holds all data, and delays calls only after a site is lost", async () => {
  const scenario = new RecoveryScenario({ members: 3, priorities: [1, 1, 0], messageBytesMax: 1 << 20 });
  const [one, other, far] = scenario.cluster.nodes;
  scenario.cluster.fabric.setDistance(far.machine.host, 25);
  await scenario.founded();
  await scenario.until("a near voter leads", 30_000, () => [one, other].includes(scenario.cluster.leader));
  const [lost, left] = scenario.cluster.leader === one ? [one, other] : [other, one];
  const before = await latenciesMs(scenario, lost);
  expect(Math.max(...before)).toBeLessThan(15);
  await scenario.run(500);
  expect(far.member.mvcc.keyCount).toBe(scenario.acknowledged.size);
  scenario.vanish(lost);
  await scenario.until("the other near voter leads", 30_000, () => left.member.isLeader);
  const after = await latenciesMs(scenario, left);
  for (const [at, ms] of after.entries()) expect(ms - before[at]).toSatisfy((more) => more >= 45 && more <= 60);
  expect(left.member.mvcc.keyCount).toBe(scenario.acknowledged.size);
});

test.each([0, 1])("two voters alone stop when member %i is lost, until a recovery", async (at) => {
  const scenario = new RecoveryScenario({ members: 2 });
  const nodes = await scenario.founded();
  const [lost, left] = [nodes[at], nodes[1 - at]];
  await scenario.write(lost);
  scenario.promiseAll();
  scenario.vanish(lost);
  await scenario.run(30_000);
  expect((await scenario.put(left)).kind).not.toBe("ok");
  await scenario.recover(left, [lost]);
  await scenario.checkRecovered([left]);
});
