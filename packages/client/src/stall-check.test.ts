import { auth, cluster, errorSpecs, kv, watch } from "@etcd-ts/api";
import { expect, onTestFinished, test } from "vitest";
import { EtcdClient } from "./client.js";
import { FakeClock } from "./testing/fake-clock.js";
import { ScriptedServer } from "./testing/scripted-server.js";

const served = { header: { revision: 5 } };

/** A watch at the first of two members. That member responds to every progress request. */
async function watchAtFirst(options = {}) {
  const members = [new ScriptedServer(), new ScriptedServer()];
  const clock = new FakeClock();
  const streams = members.map((member) => member.stream(watch.watch));
  const logins = members.map((member) => member.unary(auth.authenticate, { token: "t" }));
  let next = 0;
  const connect = () => members[streams[0].length === 0 ? 0 : ++next % 2].transport.connect();
  const transport = { ...members[0].transport, endpoints: ["one", "two"], connect };
  const client = new EtcdClient({ transport, clock, ...options });
  onTestFinished(() => client.close());
  const interruptions = [];
  client.watch("k", { onInterrupted: () => interruptions.push(clock.now()) });
  await clock.advance(0);
  streams[0][0].send({ ...served, watchId: 1n, created: true });
  const run = async (ms) => {
    for (let elapsed = 0; elapsed < ms; elapsed += 500) {
      await clock.advance(500);
      if (!streams[0][0].call.ended) streams[0][0].send({ ...served, watchId: -1n });
    }
  };
  return { members, clock, streams, logins, interruptions, run };
}

test.each([
  ["hang", "never"],
  ["fail", { status: errorSpecs.timeout }],
])("a watch leaves a member that reports progress while its reads %s", async (_, read) => {
  const { members, streams, interruptions, run } = await watchAtFirst();
  members[0].decide(cluster.memberList, ({ linearizable }) => (linearizable ? read : served));
  members[0].unary(kv.range, { status: errorSpecs.permissionDenied });
  members[1].unary(cluster.memberList, served);
  await run(10_000);
  expect([interruptions, streams.map(({ length }) => length)]).toEqual([[7_000], [1, 1]]);
});

test("a healthy member gets one read that no quota counts in five seconds, and the other gets none", async () => {
  const { members, interruptions, run } = await watchAtFirst();
  const reads = members.map((member) => member.unary(cluster.memberList, served));
  await run(11_000);
  expect([interruptions, reads.map((each) => each.map(({ linearizable }) => linearizable))]).toEqual([
    [],
    [[true, true], []],
  ]);
});

test("a watch stays on a slow link, where every response of its member is late", async () => {
  const { members, clock, interruptions, run } = await watchAtFirst();
  members[0].handle(cluster.memberList, (respond) => clock.setTimer(2_500, () => respond(served)));
  members[1].unary(cluster.memberList, served);
  await run(16_000);
  expect(interruptions).toEqual([]);
});

test("a watch stays when all members are slow", async () => {
  const { members, clock, interruptions, run } = await watchAtFirst();
  for (const member of members)
    member.handle(cluster.memberList, (respond) => clock.setTimer(3_000, () => respond(served)));
  await run(11_000);
  expect(interruptions).toEqual([]);
});

test("a watch stays when its member failed a read only during an election", async () => {
  const { members, clock, interruptions, run } = await watchAtFirst();
  for (const member of members)
    member.decide(cluster.memberList, () => (clock.now() < 6_400 ? { status: errorSpecs.noLeader } : served));
  await run(11_000);
  expect(interruptions).toEqual([]);
});

test("a check replaces an expired token, so that the next one shows something", async () => {
  const { members, logins, run } = await watchAtFirst({ credentials: { username: "u", password: "p" } });
  members[0].unary(cluster.memberList, { status: errorSpecs.invalidAuthToken }, served);
  await run(11_000);
  expect(logins.flat()).toHaveLength(2);
});
