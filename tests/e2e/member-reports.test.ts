/** A member reports what it drops or refuses. */

import { existsSync } from "node:fs";
import { startEtcd } from "@etcd-ts/server";
import { createNodeEnv } from "@etcd-ts/server/internal";
import { expect, onTestFinished, test, vi } from "vitest";

async function start(flags = {}) {
  const log = vi.fn();
  const etcd = await startEtcd({ memory: true, ...flags }, { env: { ...createNodeEnv(), logger: { log } } });
  onTestFinished(() => etcd.close());
  return { etcd, log };
}

test.each(["/metrics", "/console/"])("a request for %s that finds its queue full is reported", async (path) => {
  const { etcd, log } = await start({ "enable-console": true });
  for (const queue of Object.values(etcd.member.scheduler.queues)) vi.spyOn(queue, "rejects").mockReturnValue(true);
  const response = await fetch(`${etcd.clientUrls[0]}${path}`);
  await response.text();
  expect([429, 503]).toContain(response.status);
  expect(log.mock.calls.flatMap(([, , fields = {}]) => Object.values(fields))).toContain("http-queue");
});

test.runIf(existsSync("/dev/full"))("audit lines that a full disk loses are counted", async () => {
  const { etcd } = await start({ "audit-log": "/dev/full" });
  await etcd.client.client.kv.put("key", "value");
  await expect.poll(() => etcd.member.metrics.auditLinesDropped).toBeGreaterThan(0);
});

test("a member serves although its exporter of traces cannot be set up", async () => {
  const { etcd, log } = await start({
    "enable-distributed-tracing": true,
    "distributed-tracing-address": "127.0.0.1:99999",
  });
  await expect
    .poll(() => log.mock.calls.map(([, message]) => message))
    .toContain("failed to set up the export of traces");
  expect((await etcd.client.client.kv.put("key", "value")).header.revision).toBe(2);
});
