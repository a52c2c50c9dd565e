/**
 * Budgets for the costs that can be counted, so that a slower request path or start fails a test on any machine.
 * docs/internals/testing.md says what each count covers, and when to change a budget.
 */

import { randomBytes } from "node:crypto";
import { on, once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { PassThrough } from "node:stream";
import { pathToFileURL } from "node:url";
import { op } from "@etcd-ts/client";
import { startEtcd } from "@etcd-ts/server";
import { damagePorts } from "@etcd-ts/server/internal";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { runClosedLoop } from "../../harness/generator/closed-loop.js";
import { PutWork, RangeWork, Steps } from "../../harness/generator/kv-work.js";
import type { CostSample } from "../../harness/measurement/cost-probe.js";
import { Side } from "../../harness/measurement/side.js";
import { Member } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";

describe("the etcd program", () => {
  const batchCalls = 100;
  const batchCount = 8;
  let member: Member;
  let side: Side;
  const log = new PassThrough();
  const lines = createInterface(log);
  const silentPeer = createServer((socket) => socket.on("error", () => {}).resume());
  let filesAtStart: readonly string[];

  beforeAll(async () => {
    const probe = pathToFileURL(join(repository, "build/harness/measurement/cost-probe.js"));
    // Optimized code allocates less, and when it is ready depends on the machine. The large young generation makes
    // collections rare, and the synchronous sweeping frees buffers only within one.
    const v8Flags = [
      "--expose-gc",
      "--no-opt",
      "--no-maglev",
      "--min-semi-space-size=64",
      "--max-semi-space-size=64",
      "--no-concurrent-array-buffer-sweeping",
    ];
    member = await Member.start({
      name: "budgets",
      command: [process.execPath, ...v8Flags, `--import=${probe}`, join(repository, "bin/etcd")],
      // Ticks, commits and the log of slow requests would add work in proportion to the time.
      flags: [
        ...["--heartbeat-interval", "5000", "--election-timeout", "50000", "--backend-batch-interval", "1h"],
        ...["--warning-apply-duration", "1h", "--warning-unary-request-duration", "1h"],
      ],
      onLog: (piece) => log.write(piece),
    });
    filesAtStart = (await sample()).files;
    // A member without peers chooses where to sync by the disk's speed, and one with a learner does not. The learner
    // never responds, since a refused connection would be tried again ten times a second.
    await once(silentPeer.listen(0, "127.0.0.1"), "listening");
    const learner = { peerURLs: [`http://127.0.0.1:${(silentPeer.address() as AddressInfo).port}`], isLearner: true };
    expect(await member.post("/v3/cluster/member/add", JSON.stringify(learner))).toMatchObject({ status: 200 });
    side = new Side(member);
    // A member that idles between its first calls collects garbage then, which must not make later calls dearer.
    for (let call = 0; call < 8; call++) {
      await sample("SIGWINCH");
      const load = { ...side.load, steps: new Steps({ end: 1 }) };
      await runClosedLoop({ ...side.target, connections: 1, streams: 1, work: () => new PutWork(load) });
    }
    await side.fill(batchCalls);
  });

  afterAll(async () => {
    await member.stop({ force: true });
    await member.close();
    silentPeer.close();
  });

  async function sample(signal = "SIGUSR2"): Promise<CostSample> {
    const logged = on(lines, "line");
    process.kill(member.pid, signal);
    for await (const [line] of logged) if (line.startsWith('{"costSample"')) return JSON.parse(line).costSample;
    throw new Error("the log has ended");
  }

  /** Linux counts the reads and writes of all threads, on files, sockets and event descriptors. */
  const countsSystemCalls = existsSync("/proc/self/io");

  function systemCalls(): number {
    if (!countsSystemCalls) return 0;
    const counts = readFileSync(`/proc/${member.pid}/io`, "latin1").matchAll(/^sysc[rw]: (\d+)$/gm);
    return [...counts].reduce((sum, [, count]) => sum + Number(count), 0);
  }

  /** What a call costs in the cheapest batch. Whatever else happens meanwhile can only add to a batch. */
  async function measure(Work: typeof PutWork | typeof RangeWork, streams: number) {
    const least = { bytes: Number.POSITIVE_INFINITY, systemCalls: Number.POSITIVE_INFINITY };
    await sample();
    for (let batch = 0; batch < batchCount; batch++) {
      const load = { ...side.load, steps: new Steps({ end: batchCalls }) };
      const before = systemCalls();
      await runClosedLoop({ ...side.target, connections: 1, streams, work: () => new Work(load) });
      least.systemCalls = Math.min(least.systemCalls, (systemCalls() - before) / batchCalls);
      const { allocatedBytes = Number.POSITIVE_INFINITY } = await sample();
      least.bytes = Math.min(least.bytes, allocatedBytes / batchCalls);
    }
    return least;
  }

  test("loads little code at its start", () => {
    const scripts = filesAtStart.filter((file) => !file.endsWith(".node"));
    expect(scripts, "the bundle is missing or stale").toContain(join(repository, "packages/server/bundle/etcd.cjs"));
    const bytes = scripts.reduce((sum, file) => sum + statSync(file).size, 0);
    expect(bytes, scripts.join("\n")).toBeLessThan(3_600_000);
  });

  describe.each([
    { name: "a put by itself", Work: PutWork, streams: 1, bytesMax: 38_000, systemCallsMax: 6 },
    { name: "a put among 100", Work: PutWork, streams: 100, bytesMax: 8500, systemCallsMax: 0.5 },
    { name: "a get by itself", Work: RangeWork, streams: 1, bytesMax: 14_000, systemCallsMax: 3 },
    { name: "a get among 100", Work: RangeWork, streams: 100, bytesMax: 4500, systemCallsMax: 0.5 },
  ])("$name", ({ Work, streams, bytesMax, systemCallsMax }) => {
    let cost: Awaited<ReturnType<typeof measure>>;

    beforeAll(async () => {
      cost = await measure(Work, streams);
    });

    test(`allocates less than ${bytesMax} bytes`, () => {
      expect(cost.bytes).toBeGreaterThan(0);
      expect(cost.bytes).toBeLessThan(bytesMax);
    });

    test.skipIf(!countsSystemCalls)(`makes fewer than ${systemCallsMax} reads and writes`, () => {
      expect(cost.systemCalls).toBeGreaterThan(0);
      expect(cost.systemCalls).toBeLessThan(systemCallsMax);
    });
  });
});

describe("a list of keys that were not written together", () => {
  const valueBytes = 2000;
  const listedKeys = 20;
  /** Each listed key is written among so many others, which is more than a block holds. */
  const txnPuts = 64;

  // A compressed leaf is decoded up to the wanted row, so the second budget is one leaf for each key.
  test.each([
    { values: "random", randomPart: valueBytes, checkedBytesMax: 3200, decompressedBytesMax: 0 },
    { values: "compressible", randomPart: valueBytes / 4, checkedBytesMax: 3800, decompressedBytesMax: 16_384 },
  ])(
    "decodes little for each key with $values values",
    async ({ randomPart, checkedBytesMax, decompressedBytesMax }) => {
      const directory = mkdtempSync(join(tmpdir(), "etcd-budgets-"));
      onTestFinished(() => rmSync(directory, { recursive: true }));
      const anyPort = "http://127.0.0.1:0";
      const urls = { "listen-client-urls": anyPort, "advertise-client-urls": anyPort, "listen-peer-urls": anyPort };
      const options = { "data-dir": directory, "log-level": "error", ...urls } as const;

      const writer = await startEtcd(options);
      for (let txn = 0; txn < listedKeys; txn++) {
        const puts = Array.from({ length: txnPuts }, (_, put) =>
          op.put(`${put}/${txn}`, Buffer.concat([randomBytes(randomPart)], valueBytes)),
        );
        await writer.client.client.kv.txn({ success: puts });
      }
      await writer.close();

      // The restart empties the member's caches.
      const checks = vi.spyOn(damagePorts.codec, "crc32c");
      const decompressions = vi.spyOn(damagePorts.codec.lz4, "decode");
      onTestFinished(() => void vi.restoreAllMocks());
      const reader = await startEtcd(options);
      onTestFinished(() => reader.close());
      vi.clearAllMocks();
      const { kvs } = await reader.client.client.kv.get("7/", { prefix: true });

      expect(kvs).toHaveLength(listedKeys);
      const perKey = (sizes: number[]) => sizes.reduce((sum, size) => sum + size, 0) / listedKeys;
      const checkedBytes = perKey(checks.mock.calls.map(([, bytes, start = 0, end = bytes.length]) => end - start));
      const decompressedBytes = perKey(decompressions.mock.calls.map(([, , end]) => end));
      // Every value must be checked, so less would mean that this test no longer sees the reads.
      expect(checkedBytes).toBeGreaterThan(valueBytes);
      expect(checkedBytes).toBeLessThan(checkedBytesMax);
      expect(decompressedBytes).toBeLessThanOrEqual(decompressedBytesMax);
    },
  );
});
