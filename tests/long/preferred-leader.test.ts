/** `--leader-priority` with real processes: two members in one zone, and one far away. */

import { execFile } from "node:child_process";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import { EtcdClient } from "@etcd-ts/client";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { Program, removeAll } from "../../harness/operate/program.js";
import { repository } from "../../harness/repository.js";

afterEach(removeAll);

/** This only ends a test that hangs. Each failed handover doubles a pause, so no single wait has a shorter bound. */
const hangMs = 1_800_000;
const patience = { timeout: hangMs, interval: 200 };

async function post({ clientUrl }: Program, path: string, body: object = {}) {
  return (await fetch(`${clientUrl}/v3/${path}`, { method: "POST", body: JSON.stringify(body) })).json();
}

async function leads(member: Program) {
  const { leader, header } = await post(member, "maintenance/status");
  return leader === header.member_id;
}

/** Calls all members in four loops. */
async function startLoad(members: readonly Program[]) {
  const client = new EtcdClient({ endpoints: members.map(({ clientUrl }) => clientUrl), waitForReady: true });
  onTestFinished(() => client.close());
  const options = { timeoutMs: hangMs };
  const { id } = await client.lease.grant(36_000);
  const calls = [
    () => client.kv.put("key", "value", options),
    () => client.kv.get("key", options),
    () => client.lease.keepAliveOnce(id, options),
    () => client.lease.timeToLive(id, options),
  ];
  const counts = calls.map(() => 0);
  const errors: string[] = [];
  let isRunning = true;
  const loops = calls.map(async (call, at) => {
    for (; isRunning; counts[at]++) {
      await call().catch((error) => errors.push(String(error)));
      await setTimeout(10);
    }
  });
  return {
    /** Resolves when each loop has ended five more calls. */
    async advanced() {
      const before = [...counts];
      await expect.poll(() => counts.every((count, at) => count >= before[at] + 5), patience).toBe(true);
    },
    /** Returns the errors of all calls. */
    async stop() {
      isRunning = false;
      await Promise.all(loops);
      return errors;
    },
  };
}

test("the leader ends in the zone after restarts under load, and stays away after move-leader", {
  timeout: hangMs,
}, async () => {
  const [a, b, far] = await Promise.all([
    Program.place("ours", "a"),
    Program.place("ours", "b"),
    Program.place("ours", "far"),
  ]);
  const members = [a, b, far];
  const start = (member: Program, priority = member === far ? "0" : "1") =>
    member
      .start({
        "initial-cluster": members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(),
        "leader-priority": priority,
        // A busy machine must not cause elections, in which calls may fail.
        "election-timeout": "2500",
      })
      .says("ready to serve client requests", hangMs);
  const leadsInZone = async () => (await leads(a)) || (await leads(b));
  // The far member gets leadership first, and keeps it until the zone is preferred.
  expect(await Promise.all([start(a, "0"), start(b, "0"), start(far)])).toEqual([true, true, true]);
  const farId = BigInt((await post(far, "maintenance/status")).header.member_id).toString(16);
  const endpoints = `--endpoints=${members.map(({ clientUrl }) => clientUrl).join()}`;
  const timeouts = [`--dial-timeout=${hangMs}ms`, `--command-timeout=${hangMs}ms`];
  const words = [join(repository, "bin/etcdctl"), ...timeouts, endpoints, "move-leader", farId];
  const moveLeaderAway = () => promisify(execFile)(process.execPath, words);
  expect((await moveLeaderAway()).stderr).toBe("");

  const load = await startLoad(members);
  for (const restarted of [
    [a, b],
    [far, a, b],
  ]) {
    for (const member of restarted) {
      await load.advanced();
      await member.stop();
      expect(await start(member)).toBe(true);
    }
    await expect.poll(leadsInZone, patience).toBe(true);
  }
  await load.advanced();
  expect(await load.stop()).toEqual([]);

  const { stdout, stderr } = await moveLeaderAway();
  expect(stdout).toMatch(new RegExp(`^Leadership transferred from [0-9a-f]+ to ${farId}\n$`));
  expect(stderr).toContain("It keeps the leadership for 10 minutes");
  // The leader logs this when it decides against a handover. The simulator tests how long the hold lasts.
  expect(await far.says("an operator has moved the leader", hangMs)).toBe(true);
  expect(await leads(far)).toBe(true);
});
