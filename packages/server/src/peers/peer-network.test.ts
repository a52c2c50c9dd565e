import { expect, test, vi } from "vitest";
import { MemberMetrics } from "../metrics/member-metrics.js";
import { PeerNetwork } from "./peer-network.js";
import { FakeClock, settle } from "./testing/fake-clock.js";
import { FakeLogger, FakeNetwork } from "./testing/fake-network.js";

function setup() {
  const env = { clock: new FakeClock(), logger: new FakeLogger(), network: new FakeNetwork() };
  const metrics = new MemberMetrics({ extensive: false });
  return { ...env, peers: new PeerNetwork({ env, metrics, memberId: 1n, clusterId: 9n, advertisedUrls: [] }) };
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
