/** Faults of the disk during commits, repairs and catching up, at moments that drawn runs rarely hit. */

import { DiskError } from "@etcd-ts/server/internal";
import { afterEach, describe, expect, test, vi } from "vitest";
import { databasesOf, scrub } from "../damage.js";
import { SimDisk } from "../sim-disk.js";
import { SimNetworkFabric } from "../sim-network.js";
import { scriptedCluster } from "../testing/scripted-cluster.js";

afterEach(() => vi.restoreAllMocks());

/** Makes the next such operation on a matching path fail. A rename goes by its target. */
function failOnce(operation: "open" | "rename", paths: RegExp) {
  const real = SimDisk.prototype[operation];
  const spy = vi.spyOn(SimDisk.prototype, operation).mockImplementation(function (...args) {
    const path = args[operation === "rename" ? 1 : 0];
    if (!paths.test(path)) return real.apply(this, args);
    spy.mockRestore();
    return Promise.reject(new DiskError(operation, path, "EIO"));
  });
}

async function start(overrides = {}) {
  /** What requests between members get in place of the real response, by path. */
  const responses = new Map();
  const { connect } = SimNetworkFabric.prototype;
  vi.spyOn(SimNetworkFabric.prototype, "connect").mockImplementation(function (...args) {
    const network = connect.apply(this, args);
    const post = (request) => responses.get(new URL(request.url).pathname)?.() ?? network.post(request);
    return { ...network, post };
  });
  // The fault "damage" only turns the cache of blocks off, since no nemesis runs.
  const options = { faults: ["damage"], snapshotCount: 10, snapshotCatchupEntries: 5, backendBatchIntervalMs: 1000 };
  const { scenario, leader, follower } = await scriptedCluster({ ...options, ...overrides });
  const { fabric, nodes } = scenario.cluster;
  const write = async (count) => {
    for (let i = 0; i < count; i++) expect(await scenario.put(leader)).toMatchObject({ kind: "ok" });
  };
  await write(3);
  await scenario.run(2000);
  const startsBefore = follower.restarts;
  return {
    ...{ scenario, leader, follower, responses, write },
    /** Overwrites every block of the follower's database. */
    damage() {
      follower.wasDamaged = true;
      const [[, { tables }]] = databasesOf(follower);
      for (const key of tables.keys(0)) tables.table(0).set(key, new Uint8Array(64));
    },
    /** The follower misses more entries than the leader keeps in memory. */
    async fallBehind() {
      for (const { machine } of nodes) {
        fabric.reject(machine.host, follower.machine.host);
        fabric.reject(follower.machine.host, machine.host);
      }
      await scenario.run(3000);
      await write(120);
      fabric.heal();
    },
    /** Waits until the follower has the leader's data, also after a power cut. Returns how often it stopped itself. */
    async stopsUntilRecovered() {
      const isWhole = () =>
        follower.serving &&
        follower.member.quarantine.finding === undefined &&
        follower.member.mvcc.currentRevision() === leader.member.mvcc.currentRevision();
      await scenario.until("it recovers", 30_000, isWhole);
      await write(15);
      const stops = follower.restarts - startsBefore;
      scenario.cluster.crash(follower, { losesPower: true, downMs: 0 });
      await scenario.until("it starts again", 30_000, isWhole);
      return stops;
    },
  };
}

describe("a follower whose commit meets damage", () => {
  async function halted() {
    const run = await start({ snapshotCount: 1 });
    run.responses.set("/members/repair/request", () => Promise.reject(new Error("reset")));
    run.damage();
    await run.write(15);
    await run.scenario.run(1500);
    const { member } = run.follower;
    expect(member.quarantine.finding).toBeDefined();
    expect(member.appliedIndex).toBeLessThan(member.committedIndex);
    return run;
  }

  test("appends without applying, until it is repaired", async () => {
    const { responses, stopsUntilRecovered } = await halted();
    responses.clear();
    expect(await stopsUntilRecovered()).toBe(0);
  });

  test("takes a snapshot in place of the entries that wait", async () => {
    const { scenario, fallBehind, stopsUntilRecovered } = await halted();
    await fallBehind();
    expect(await stopsUntilRecovered()).toBe(0);
    expect(scenario.logged).toContain("applied snapshot");
  });

  test("stops when more than 2 GiB of entries wait", async () => {
    const { scenario, follower } = await halted();
    follower.member.metrics.walWriteBytes += 2 ** 30;
    await scenario.run(1100);
    follower.member.metrics.walWriteBytes += 2 ** 30 + 1;
    await expect(scenario.run(1100)).rejects.toThrow("bytes of entries wait for a repair");
  });
});

test.each([
  ["store the copy", "open", /repair\/lmdb-\d+\/STATE/, 0],
  ["switch to the copy", "rename", /member\/CURRENT$/, 1],
  ["move the damaged files", "rename", /damaged\/lmdb/, 0],
])("a repair that fails to %s still ends with the right data", async (_, operation, paths, stops) => {
  const { follower, damage, stopsUntilRecovered } = await start();
  failOnce(operation, paths);
  damage();
  scrub(follower);
  expect(await stopsUntilRecovered()).toBe(stops);
  expect(vi.isMockFunction(SimDisk.prototype[operation])).toBe(false);
});

test("a follower that fails to switch to a snapshot stops, and has it after the restart", async () => {
  const { fallBehind, stopsUntilRecovered } = await start();
  await fallBehind();
  failOnce("rename", /member\/CURRENT$/);
  expect(await stopsUntilRecovered()).toBe(1);
});

test("a leader with a quorum goes on when the response to its snapshot says that it was removed", async () => {
  const { scenario, leader, responses, fallBehind, write } = await start();
  const refuse = vi.fn(async () => ({ status: 403, headers: {}, body: new Uint8Array(0) }));
  const { running } = leader;
  responses.set("/raft/snapshot", refuse);
  await fallBehind();
  await scenario.run(10_000);
  expect(refuse).toHaveBeenCalled();
  expect(leader.running).toBe(running);
  await write(1);
});

test("a repair goes on when a copy that has failed cannot be removed", async () => {
  const { scenario, follower, damage, stopsUntilRecovered } = await start();
  const { files } = follower.member.installer;
  vi.spyOn(files, "receive").mockRejectedValueOnce(new Error("cannot write"));
  vi.spyOn(files, "discard").mockRejectedValueOnce(new Error("cannot remove"));
  damage();
  scrub(follower);
  expect(await stopsUntilRecovered()).toBe(0);
  expect(scenario.logged).toContain("cannot remove");
});
