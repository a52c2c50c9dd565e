/** Faults at moments of a snapshot's transfer that drawn runs rarely hit, for each form in which a database travels. */

import { auth, kv } from "@etcd-ts/api";
import { afterEach, describe, expect, test, vi } from "vitest";
import { Caller } from "./client.js";
import { databasesOf } from "./damage.js";
import type { Overrides } from "./options.js";
import { SimRandom } from "./random.js";
import { lagging, regressionOverrides } from "./regression/recorded-runs.js";
import { DatabaseContent } from "./sim-database.js";
import { SimNetworkFabric } from "./sim-network.js";
import { Scenario } from "./testing/scenario.js";
import { bytesOf } from "./text.js";

const key = bytesOf("k");

afterEach(() => vi.restoreAllMocks());

/** Notes the types of the databases that are sent. The connections of the first `silentCount` carry nothing. */
function watchTransfers() {
  const transfers = { types: [] as unknown[], silentCount: 0 };
  const { connect } = SimNetworkFabric.prototype;
  vi.spyOn(SimNetworkFabric.prototype, "connect").mockImplementation(function (this: SimNetworkFabric, ...args) {
    const network = connect.apply(this, args);
    const post: typeof network.post = (request) => {
      if (request.onSign === undefined || request.trailers === undefined) return network.post(request);
      const { faults } = this;
      transfers.types.push(request.headers["content-type"]);
      if (transfers.types.length <= transfers.silentCount) this.faults = { ...faults, silenceChance: 1 };
      const response = network.post(request);
      this.faults = faults;
      return response;
    };
    return { ...network, post };
  });
  return transfers;
}

async function start(form: Overrides) {
  const transfers = watchTransfers();
  const scenario = new Scenario(1, { ...regressionOverrides, ...lagging, preVote: true, ...form });
  const { cluster, world } = scenario;
  const leader = await scenario.leader();
  await scenario.run(5000);
  const follower = cluster.nodes.find((node) => node !== leader)!;

  const callerWith = (token?: string) => {
    const account = token === undefined ? undefined : { name: "", metadata: [["token", token]] as const, refused() {} };
    const caller = new Caller(world, new SimRandom(1), 0.3, account);
    return async (method, request, node = leader) => {
      const done = vi.fn();
      caller.unary(node, method, request, 5000, done);
      await scenario.until("a response", 6000, () => done.mock.lastCall !== undefined);
      return done.mock.lastCall![0];
    };
  };
  /** Nothing is kept for the follower, as it would be on a link that is only cut. */
  const isolate = () => {
    for (const { machine } of cluster.nodes) {
      cluster.fabric.reject(machine.host, follower.machine.host);
      cluster.fabric.reject(follower.machine.host, machine.host);
    }
  };
  /** Writes more than the leader keeps in its log, and then nothing, so that no entry follows the snapshot. */
  const catchUpBySnapshot = async (call = callerWith()) => {
    await scenario.run(3000);
    for (let i = 0; i < 160; i++) expect(await call(kv.put, { key })).toMatchObject({ kind: "ok" });
    cluster.fabric.heal();
    await scenario.until("it catches up", 30_000, () => follower.member!.appliedIndex === leader.member!.appliedIndex);
  };
  return { scenario, follower, transfers, callerWith, isolate, catchUpBySnapshot };
}

describe.each([
  ["an image", "application/octet-stream", { rowStreams: false }],
  ["rows", "application/vnd.etcd-ts.rows.v1", { rowStreams: true, leafStreams: false }],
  ["leaves", "application/vnd.etcd-ts.rows.v2", { rowStreams: true, leafStreams: true }],
])("a database that travels as %s", (_, type, form) => {
  test("survives a power cut before the next entry", async () => {
    const { scenario, follower, transfers, isolate, catchUpBySnapshot } = await start(form);
    isolate();
    await catchUpBySnapshot();
    await scenario.run(200);
    expect(transfers.types).toEqual([type]);
    const { appliedIndex } = follower.member!;
    isolate();
    scenario.cluster.crash(follower, { losesPower: true, downMs: 100 });
    await scenario.until("a restart", 10_000, () => follower.member !== undefined);
    expect(follower.running!.log!.lastIndex()).toBe(appliedIndex);
  });

  test("is sent again when its connection falls silent", async () => {
    const { transfers, isolate, catchUpBySnapshot } = await start(form);
    transfers.silentCount = 1;
    isolate();
    await catchUpBySnapshot();
    expect(transfers.types).toEqual([type, type]);
  });

  test("ends a permission that was revoked meanwhile", async () => {
    const { follower, transfers, callerWith, isolate, catchUpBySnapshot } = await start(form);
    const call = callerWith();
    const signIn = async (name) => callerWith((await call(auth.authenticate, { name, password: name })).response.token);
    await call(auth.roleAdd, { name: "reader" });
    await call(auth.roleGrantPermission, { name: "reader", perm: { key } });
    for (const name of ["root", "reader"]) {
      await call(auth.userAdd, { name, password: name });
      await call(auth.userGrantRole, { user: name, role: name });
    }
    await call(auth.authEnable, {});
    const root = await signIn("root");
    const read = async () => (await signIn("reader"))(kv.range, { key }, follower);
    expect(await read()).toMatchObject({ kind: "ok" });
    isolate();
    await root(auth.roleRevokePermission, { role: "reader", key });
    await catchUpBySnapshot(root);
    expect(transfers.types).toEqual([type]);
    expect(await read()).toMatchObject({ message: "etcdserver: permission denied" });
  });

  test("repairs a member", async () => {
    const { scenario, follower, transfers } = await start(form);
    for (let i = 0; i < 30; i++) await scenario.put(follower);
    scenario.cluster.crash(follower, { losesPower: false, downMs: 100 });
    follower.wasDamaged = true;
    for (const [path] of databasesOf(follower)) follower.machine.databases.set(path, DatabaseContent.unreadable());
    await scenario.until("the repair", 30_000, () => follower.serving);
    expect(transfers.types).toEqual([type]);
    expect(follower.member!.mvcc.currentRevision()).toBe(31);
  });
});
