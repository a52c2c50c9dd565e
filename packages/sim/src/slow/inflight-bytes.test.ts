/** The limit on the bytes of entries that a leader has sent to a follower without an acknowledgement. */

import { kv } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { quietDisk } from "../sim-disk.js";
import { quietNetwork } from "../sim-network.js";
import { Scenario } from "../testing/scenario.js";
import { bytesOf } from "../text.js";

const mebibyte = 1 << 20;

test("a follower whose disk hangs is sent 64 MiB of entries, and the others go on", async () => {
  const scenario = new Scenario(1, {
    users: false,
    coldDisk: false,
    starved: false,
    inflightMessagesMax: 512,
    messageBytesMax: mebibyte,
    segmentSizeBytes: 64 * mebibyte,
    snapshotCount: 10_000,
  });
  scenario.cluster.fabric.faults = quietNetwork;
  for (const node of scenario.cluster.nodes) node.diskFaults = quietDisk;
  const leader = await scenario.leader();
  await scenario.run(2000);
  scenario.hang(scenario.cluster.nodes.find((node) => node !== leader)!);
  const value = new Uint8Array(mebibyte);
  for (let i = 0; i < 66; i++) {
    expect((await scenario.call(leader, kv.put, { key: bytesOf("k"), value })).kind).toBe("ok");
  }
  const unacknowledged = leader.member!.raftStatus().progress.map(({ next, match }) => next - 1 - match);
  expect(Math.max(...unacknowledged)).toBe(64);
});
