/** What `--join` does when one of its own steps fails. */

import { DiskError } from "@etcd-ts/server/internal";
import { afterEach, expect, test, vi } from "vitest";
import { SimDisk } from "./sim-disk.js";
import { SimNetworkFabric } from "./sim-network.js";
import { JoinScenario } from "./testing/join-scenario.js";

afterEach(() => vi.restoreAllMocks());

/** One member, and a second that is about to ask for a place. */
async function growing() {
  const scenario = new JoinScenario("one-url", 1);
  await scenario.settled();
  const [first] = scenario.cluster.nodes;
  first.clusterSize = 2;
  const second = scenario.add("m2", 2);
  scenario.start(second);
  return { scenario, first, second };
}

test("a change that is not confirmed in time is withdrawn, and proposed again", async () => {
  const { scenario, first } = await growing();
  const withdraw = vi.fn();
  vi.spyOn(first.member, "proposeConfChange").mockReturnValueOnce(withdraw);
  await scenario.settled();
  expect(withdraw).toHaveBeenCalledOnce();
});

test("a change that waits is withdrawn at once when another member leads", async () => {
  const { scenario, first, second } = await growing();
  await scenario.settled();
  const withdraw = vi.fn();
  const propose = vi.spyOn(first.member, "proposeConfChange").mockReturnValueOnce(withdraw);
  for (const node of [first, second]) node.clusterSize = 1;
  await scenario.until("the proposal", 60_000, () => propose.mock.calls.length > 0);
  first.member.moveLeader(second.memberId, () => {});
  await scenario.run(500);
  expect(withdraw).toHaveBeenCalledOnce();
});

test("an exception ends only its round", async () => {
  const { scenario, first } = await growing();
  vi.spyOn(first.member, "proposeConfChange").mockImplementationOnce(() => {
    throw new Error("a bug");
  });
  await scenario.settled();
  expect(scenario.logged).toContain("automatic membership: a round failed");
});

test("a removed member stops although it cannot record its removal", async () => {
  const { scenario, first, second } = await growing();
  await scenario.settled();
  const { rename } = SimDisk.prototype;
  vi.spyOn(SimDisk.prototype, "rename").mockImplementation(function (from, to) {
    return /^\/m2\/[^/]+$/.test(to) ? Promise.reject(new DiskError("rename", to, "EIO")) : rename.call(this, from, to);
  });
  for (const node of [first, second]) node.clusterSize = 1;
  await scenario.until("it stops", 60_000, () => second.member === undefined);
  expect(scenario.logged).toContain("automatic membership: failed to record the removal");
});

test("a member stops and keeps its files while another cluster runs on the machines of its quorum", async () => {
  const scenario = new JoinScenario("one-url");
  await scenario.settled();
  const [a, b, c] = scenario.cluster.nodes;
  const { memberId } = c;
  const spare = scenario.add("spare", 3);
  scenario.isolate(c);
  for (const node of [a, b]) scenario.mount(node);
  scenario.start(a, b, spare);
  await scenario.settled([a, b, spare]);
  expect(c.member).toBeDefined();
  scenario.cluster.fabric.heal();
  await scenario.until("it stops", 30_000, () => c.member === undefined);
  scenario.stop(a, b, spare);
  expect(await scenario.startsWithin(c, 30_000)).toBe(true);
  expect([c.memberId, scenario.hasSetAside(c)]).toEqual([memberId, false]);
});

test("a new member that the leader cannot reach is reported, and not added until it can", async () => {
  const { connect } = SimNetworkFabric.prototype;
  let isBlocked = true;
  vi.spyOn(SimNetworkFabric.prototype, "connect").mockImplementation(function (...args) {
    const network = connect.apply(this, args);
    const post = (request) =>
      isBlocked && request.url.includes("//m2") ? Promise.reject(new Error("reset")) : network.post(request);
    return { ...network, post };
  });
  const { scenario, first } = await growing();
  await scenario.until("a warning", 30_000, () =>
    scenario.logged.has("automatic membership: failed to reach a new member"),
  );
  expect(first.member.membership.members()).toHaveLength(1);
  isBlocked = false;
  await scenario.settled();
});
