import { expect, test, vi } from "vitest";
import { MemberMetrics } from "../metrics/member-metrics.js";
import { MemoryDisk } from "../storage/memory/memory-disk.js";
import { PeerNetwork } from "./peer-network.js";
import { FakeClock, settle } from "./testing/fake-clock.js";
import { FakeLogger, FakeNetwork } from "./testing/fake-network.js";

function setup(options) {
  const env = {
    clock: new FakeClock(),
    logger: new FakeLogger(),
    network: new FakeNetwork(),
    disk: new MemoryDisk({ forgets: () => false }),
  };
  const metrics = new MemberMetrics({ extensive: false });
  return {
    ...env,
    peers: new PeerNetwork({
      env,
      metrics,
      memberId: 1n,
      clusterId: 9n,
      advertisedUrls: [],
      memberDirectory: "/member",
      ...options,
    }),
  };
}

test("a probe that throws does not count as a refused connection", async () => {
  const { peers, network } = setup();
  peers.addPeer(2n, ["http://two"]);
  network.openStream = () => {
    throw new Error("a bug");
  };
  expect(await new Promise((resolve) => peers.probe(2n, resolve))).toBe(false);
});

test("a listener that fails to close is logged, and the others are closed", async () => {
  const { peers, network, logger, clock } = setup();
  const close = vi.fn().mockResolvedValue(undefined).mockRejectedValueOnce("EIO");
  network.serve = async () => ({ close });
  await peers.start({ clock, leader: 0n, onLeaderChange: vi.fn() }, new Map(), ["http://one-a", "http://one-b"]);
  peers.stop();
  await settle();
  expect(close).toHaveBeenCalledTimes(2);
  expect(logger.at("warn")).toEqual(["failed to close a peer listener: EIO"]);
});

async function following() {
  const { clock, network, peers } = setup({
    electionMs: 1000,
    heartbeatMs: 100,
    readTimeoutMs: 5000,
    requestTimeoutMs: 7000,
  });
  const listeners = new Set();
  const member = {
    ...{ memberId: 1n, clusterId: 9n, leader: 2n, clock, raftStatus: () => ({ hardState: { term: 2 } }) },
    membership: { member: (id) => (id === 0n ? undefined : { peerUrls: [`http://m${id}`] }), isRemoved: () => false },
    leases: { renewWithoutWaiting: (_id, done) => done({ ttl: 10 }) },
    onLeaderChange: (listener) => listeners.add(listener) && (() => listeners.delete(listener)),
    ...{ peerBecameActive() {}, peerDisconnected() {} },
  };
  await peers.start(member, new Map([[2n, ["http://m2"]]]), []);
  const streams = network.streams.splice(0);
  for (const stream of streams) stream.accept();
  await clock.advance(1500);
  const lead = (id) => {
    member.leader = id;
    for (const listener of listeners) listener();
  };
  return { clock, network, peers, streams, lead };
}

test.each([
  ["responds on a new connection", { responds: true, isHeard: false }, true],
  ["does not respond", { responds: false, isHeard: false }, false],
  ["is heard again", { responds: true, isHeard: true }, false],
])("silent streams are replaced or not when a lost leader %s", async (_name, { responds, isHeard }, isReplaced) => {
  const { clock, network, streams, lead } = await following();
  lead(0n);
  const [probe] = network.streams;
  expect(probe.url).toBe("http://m2/raft/probing");
  if (responds) probe.accept();
  await clock.advance(100);
  if (isHeard) streams[0].send(new Uint8Array(0));
  await clock.advance(1000);
  expect(streams.map(({ closed }) => closed)).toEqual([isReplaced, isReplaced]);
});

test("a member that is elected serves the renewals that waited, without a connection to itself", async () => {
  const { clock, network, peers, lead } = await following();
  lead(0n);
  const results = [];
  peers.leases.renew(7n, (result) => results.push(result));
  await clock.advance(100);
  lead(1n);
  await clock.advance(100);
  expect(results).toEqual([{ ttl: 10 }]);
  expect(network.posts.filter(({ request }) => request.url.includes("/leases"))).toEqual([]);
});
