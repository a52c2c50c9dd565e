import { mkdirSync, mkdtempSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect, onTestFinished, test, vi } from "vitest";
import { tableNames } from "../database.js";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { FakeLogger } from "../peers/testing/fake-network.js";
import { createNodeEnv } from "../platform/env.js";
import { probeLmdb } from "../platform/lmdb/lmdb-probe.js";
import { BatchWriter } from "../storage/backend/batch.js";
import { MemoryDisk } from "../storage/memory/memory-disk.js";
import { CrashCounter } from "./crash-counter.js";
import { memberEnv, writeFile } from "./testing/memory-member.js";

test("a database is probed after three abrupt ends, and refused as long as it fails the probe", async () => {
  const env = createNodeEnv({ logLevel: "error" });
  const member = mkdtempSync(`${tmpdir()}/crashes-`);
  onTestFinished(() => rmSync(member, { recursive: true }));
  mkdirSync(`${member}/lmdb-1`);
  writeFileSync(`${member}/CURRENT`, "lmdb-1\n");
  const database = await env.openDatabase(`${member}/lmdb-1`);
  const batch = new BatchWriter();
  for (let i = 0; i < 100; i++) batch.add(tableNames.indexOf("lease"), Uint8Array.of(i), env.random.bytes(3000));
  await database.commit(batch.upTo(batch.place));
  await database.close();

  let probes = 0;
  const start = async (end: "crash" | "stop"): Promise<void> => {
    const counter = new CrashCounter(env, (directory) => probeLmdb(directory).finally(() => probes++));
    await counter.starting(member).finally(() => (end === "stop" ? counter.ended() : undefined));
  };
  for (const end of ["crash", "crash", "stop", "crash", "crash", "crash"] as const) await start(end);
  expect(probes).toBe(0);
  await start("crash");
  expect(probes).toBe(1);

  const path = `${member}/lmdb-1/data.mdb`;
  truncateSync(path, statSync(path).size >> 2);
  await start("crash");
  await start("crash");
  for (let i = 0; i < 2; i++) await expect(start("stop")).rejects.toThrow(/data.mdb is damaged: it is truncated/);
});

test("a start is no longer counted after ten minutes of serving", async () => {
  const env = { clock: new FakeClock(), disk: new MemoryDisk({ forgets: () => false }), logger: new FakeLogger() };
  const counter = new CrashCounter(env, expect.unreachable);
  await counter.starting("member");
  counter.serving();
  await env.clock.advance(599_000);
  expect(await env.disk.list("member")).toEqual(["STARTS"]);
  await env.clock.advance(1000);
  expect(await env.disk.list("member")).toEqual([]);
});

test("a count that cannot be read or removed fails neither the start nor the stop", async () => {
  const fail = () => Promise.reject("EIO");
  const logger = new FakeLogger();
  const counter = new CrashCounter({ disk: { readFile: fail, remove: fail }, logger }, expect.unreachable);
  await counter.starting("member");
  await counter.ended();
  expect(logger.at("warn")).toEqual(Array(2).fill("failed to count the member's starts: EIO"));
});

test.each([
  ["3\n", 1],
  ["damaged 3\n", 0],
])("a count of %j gives %i probes, and an orderly end removes it", async (text, probes) => {
  const [memory, probe] = [memberEnv(), vi.fn()];
  await writeFile(memory, "member/CURRENT", "lmdb-1\n");
  await writeFile(memory, "member/STARTS", text);
  const counter = new CrashCounter(memory, probe);
  await counter.starting("member");
  const remove = vi.spyOn(memory.disk, "remove");
  for (let i = 0; i < 2; i++) await counter.ended();
  expect(probe).toHaveBeenCalledTimes(probes);
  expect([remove.mock.calls, memory.opened.size]).toEqual([[["member/STARTS"]], 0]);
});
