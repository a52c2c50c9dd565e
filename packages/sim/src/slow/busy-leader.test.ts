/** Leases whose renewals are on time survive a leader whose apply is behind or whose event loop stalls. */

import { kv, lease } from "@etcd-ts/api";
import { describe, expect, test } from "vitest";
import type { Node } from "../cluster.js";
import { Scenario } from "../testing/scenario.js";
import { bytesOf } from "../text.js";

const [renewed, abandoned] = [1n, 2n];

const txnOf = (success) => ({ request: { kind: "requestTxn", value: { success } } }) as const;
const putOf = (key) => ({ request: { kind: "requestPut", value: { key: bytesOf(key) } } }) as const;
const largeTxn = {
  success: Array.from({ length: 40 }, (_, i) => txnOf(Array.from({ length: 40 }, (_, j) => putOf(`k/${i}/${j}`)))),
};

async function start(members = 3) {
  const scenario = new Scenario(1, { members, applyUnitsPerTurn: 4, clockRateMax: 1 });
  const leader = await scenario.leader();
  await scenario.until("all serve", 5000, () => scenario.cluster.nodes.every((node) => node.serving));
  const follower = scenario.cluster.nodes.find((node) => node !== leader) ?? leader;
  const grant = async (): Promise<void> => {
    for (const id of [renewed, abandoned]) await scenario.call(leader, lease.leaseGrant, { id, ttl: 2 });
  };
  /** Renews twice a second. Returns each response's TTL, or its error, and the longest wait for one. */
  const keepAlive = async (node: Node, durationMs: number) => {
    const seen = { results: [] as unknown[], waitMs: 0 };
    for (let ms = 0; ms < durationMs; ms += 500) {
      const sentAt = scenario.world.now;
      scenario.begin(node, lease.leaseKeepAlive, { id: renewed }, (outcome) => {
        seen.results.push(outcome.kind === "ok" ? outcome.response.ttl : outcome);
        seen.waitMs = Math.max(seen.waitMs, scenario.world.now - sentAt);
      });
      await scenario.run(500);
    }
    return seen;
  };
  /** From now on each iteration of the leader's event loop takes 10 ms, so that it applies 400 units a second. */
  const slowDown = (): void => {
    leader.running?.incarnation.pause(10);
    leader.running?.incarnation.defer(slowDown);
  };
  const isBehind = (): boolean => (leader.member?.committedIndex ?? 0) > (leader.member?.appliedIndex ?? 0);
  const exists = (id: bigint): boolean | undefined => leader.member?.lessor.exists(id);
  return { scenario, leader, follower, grant, keepAlive, slowDown, isBehind, exists };
}

describe.each(["leader", "follower"] as const)("renewals through the %s", (through) => {
  test.each(["a large transaction", "a mass delete"])("are prompt while the leader applies %s", async (load) => {
    const run = await start();
    const { scenario, leader, follower } = run;
    if (load === "a mass delete") await scenario.call(leader, kv.txn, largeTxn);
    await run.grant();
    run.slowDown();
    if (load === "a large transaction") scenario.begin(follower, kv.txn, largeTxn, () => {});
    else scenario.begin(follower, kv.deleteRange, { key: bytesOf("k/"), rangeEnd: bytesOf("k0") }, () => {});
    const before = await run.keepAlive(run[through], 1000);
    // After a late tick the leader has to ask a quorum.
    leader.running?.incarnation.pause(350);
    const after = await run.keepAlive(run[through], 3000);
    expect(run.isBehind()).toBe(true);
    expect([...before.results, ...after.results]).toEqual(Array(8).fill(2));
    expect(Math.max(before.waitMs, after.waitMs)).toBeLessThan(500);
    while (run.isBehind()) await run.keepAlive(run[through], 500);
    await run.keepAlive(run[through], 1000);
    expect([run.exists(renewed), run.exists(abandoned)]).toEqual([true, false]);
  });

  test("do not succeed once another member has acknowledged the revocation", async () => {
    const run = await start();
    const { scenario, follower } = run;
    await run.grant();
    run.slowDown();
    await scenario.call(follower, kv.txn, largeTxn);
    expect((await run.keepAlive(run[through], 500)).results).toEqual([2]);
    expect(await scenario.call(follower, lease.leaseRevoke, { id: renewed })).toMatchObject({ kind: "ok" });
    const seen = await run.keepAlive(run[through], 500);
    expect([run.isBehind(), run.exists(renewed), seen.results]).toEqual([true, true, []]);
    await scenario.until("a response", 20_000, () => seen.results.length > 0);
    expect(seen.results).not.toContain(2);
  });
});

test("renewals that arrive during a stall longer than the TTL keep their lease", async () => {
  const run = await start(1);
  await run.grant();
  run.leader.running?.incarnation.pause(3200);
  expect((await run.keepAlive(run.leader, 5000)).results).toEqual(Array(10).fill(2));
  expect([run.exists(renewed), run.exists(abandoned)]).toEqual([true, false]);
});

test("leases expire although the event loop stalls all the time", async () => {
  const run = await start(1);
  await run.grant();
  for (let i = 0; i < 15; i++) {
    run.leader.running?.incarnation.pause(400);
    await run.scenario.run(450);
  }
  expect(run.exists(abandoned)).toBe(false);
});
