import { expect, test, vi } from "vitest";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { FakeLogger } from "../peers/testing/fake-network.js";
import { createNodeEnv } from "../platform/env.js";
import { memoryEnv } from "../storage/memory/memory-env.js";
import { Newcomer } from "./newcomer.js";

test("a founder waits while a caller without --join lists it, and founds once that caller is gone", async () => {
  const [own, caller] = ["http://one:2380", "http://two:2380"];
  const body = Buffer.from(JSON.stringify([{ id: 1, name: "one", peerURLs: [own] }]));
  const post = vi.fn().mockResolvedValue({ status: 200, body });
  const clock = new FakeClock();
  const env = { ...memoryEnv(createNodeEnv()), clock, logger: new FakeLogger(), network: { post } };
  await env.disk.makeDirectory("/data");
  const parts = {
    env,
    config: { name: "one", dataDir: "/data", initialAdvertisePeerUrls: [{ text: own }] },
    join: { target: { kind: "urls", urls: [own] } },
    size: { value: 1, refresh: vi.fn() },
    callers: { urls: [caller], sameNameUrls: [] },
    exchange: { timeoutMs: 100, request: async (url) => ({ kind: url === own ? "silent" : "unmanaged", url }) },
    intervalMs: 100,
  };
  const newcomer = new Newcomer(parts, { isEmpty: true, forceId: "" });
  const decided = vi.fn();
  newcomer.decide().then(decided, decided);
  await clock.advance(1000);
  expect(decided).not.toHaveBeenCalled();
  expect(newcomer.description).toContain(`${caller} belongs to a cluster that lists this peer URL`);
  expect(newcomer.description).toMatch(/member remove.*save its data and then stop it/);
  post.mockRejectedValue(new Error("reset"));
  while (decided.mock.calls.length === 0 && clock.now() < 5000) await clock.advance(100);
  expect(decided.mock.calls).toMatchObject([[{ kind: "founded" }]]);
});
