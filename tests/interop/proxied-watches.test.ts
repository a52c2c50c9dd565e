/** Clients of our `grpc-proxy` get what Go etcd would send them directly, whatever its other clients do. */

import { afterAll, beforeAll, expect, test } from "vitest";
import {
  compactDuringReplay,
  compareRandomWatchers,
  type ProxiedMember,
  startProxiedMember,
} from "../../harness/clients/proxied-watches.js";
import { RawWatch } from "../../harness/clients/raw-watch.js";

let behind: ProxiedMember;

beforeAll(async () => {
  behind = await startProxiedMember("go");
});

afterAll(() => behind.close());

test("a compaction during another client's replay", () => compactDuringReplay(behind));

test.each([1, 2, 3])("random watchers of seed %i", async (seed) => {
  expect(await compareRandomWatchers(behind, { seed, rounds: 10 })).toBeGreaterThan(500);
});

test("Go's response of many revisions is cut to 1 MiB", async () => {
  const key = new TextEncoder().encode("large");
  const puts = await Promise.all(Array.from({ length: 20 }, () => behind.client.kv.put(key, new Uint8Array(300_000))));
  const stream = new RawWatch(behind.proxy);
  stream.create({ key, startRevision: Math.min(...puts.map(({ header }) => header.revision)) });
  await stream.when(() => stream.responses.flatMap(({ events }) => events).length === 20);
  stream.close();
  expect(stream.responses.map(({ events }) => events.length)).toEqual([0, 3, 3, 3, 3, 3, 3, 2]);
});
