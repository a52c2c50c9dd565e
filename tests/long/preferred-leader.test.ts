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

const patience = { timeout: 240_000, interval: 200 };

async function post({ clientUrl }: Program, path: string, body: object = {}) {
  return (await fetch(`${clientUrl}/v3/${path}`, { method: "POST", body: JSON.stringify(body) })).json();
}

async function leads(member: Program) {
  const { leader, header } = await post(member, "maintenance/status");
  return leader === header.member_id;
}

/** Calls all members until the returned function is called, which returns the number of rounds and the errors. */
async function startLoad(members: readonly Program[]) {
  const client = new EtcdClient({ endpoints: members.map(({ clientUrl }) => clientUrl), waitForReady: true });
  onTestFinished(() => client.close());
  const options = { timeoutMs: 30_000 };
  const { id } = await client.lease.grant(600);
  const result = { rounds: 0, errors: [] as string[] };
  let isRunning = true;
  const calls = [
    () => client.kv.put("key", "value", options),
    () => client.kv.get("key", options),
    () => client.lease.keepAliveOnce(id, options),
    () => client.lease.timeToLive(id, options),
  ];
  const loops = calls.map(async (call) => {
    for (; isRunning; result.rounds++) {
      await call().catch((error) => result.errors.push(String(error)));
      await setTimeout(10);
    }
  });
  return async () => {
    isRunning = false;
    await Promise.all(loops);
    return result;
  };
}

test("the leader ends in the zone after restarts under load, and stays away after move-leader", async () => {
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
      .says("ready to serve client requests", patience.timeout);
  const leadsInZone = async () => (await leads(a)) || (await leads(b));
  // The far member gets the lead first, and keeps it until the zone is preferred.
  expect(await Promise.all([start(a, "0"), start(b, "0"), start(far)])).toEqual([true, true, true]);
  const farId = BigInt((await post(far, "maintenance/status")).header.member_id).toString(16);
  const endpoints = `--endpoints=${members.map(({ clientUrl }) => clientUrl).join()}`;
  const words = [
    join(repository, "bin/etcdctl"),
    "--dial-timeout=30s",
    "--command-timeout=30s",
    endpoints,
    "move-leader",
    farId,
  ];
  const moveLeaderAway = () => promisify(execFile)(process.execPath, words);
  expect((await moveLeaderAway()).stderr).toBe("");

  const stopLoad = await startLoad(members);
  for (const member of [a, b]) {
    await member.stop();
    expect(await start(member)).toBe(true);
  }
  await expect.poll(leadsInZone, patience).toBe(true);
  for (const member of [far, a, b]) {
    await member.stop();
    expect(await start(member)).toBe(true);
  }
  await expect.poll(leadsInZone, patience).toBe(true);
  const { rounds, errors } = await stopLoad();
  expect(errors).toEqual([]);
  expect(rounds).toBeGreaterThan(100);

  const { stdout, stderr } = await moveLeaderAway();
  expect(stdout).toMatch(new RegExp(`^Leadership transferred from [0-9a-f]+ to ${farId}\n$`));
  expect(stderr).toContain("It keeps the leadership for 10 minutes");
  expect(await far.says("an operator has moved the leader")).toBe(true);
  await setTimeout(30_000);
  expect(await leads(far)).toBe(true);
}, 900_000);
