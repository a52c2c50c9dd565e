/** A program that embeds a member may occupy all of Node's thread pool, and the member must not notice. */

import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { closeSync, mkdtempSync, openSync, read, readdirSync, rmSync, writeSync } from "node:fs";
import { stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { startEtcd } from "@etcd-ts/server";
import { expect, onTestFinished, test, vi } from "vitest";

test("the WAL, commits and a defragmentation need no thread of Node's pool", async () => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-pool-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const anyPort = "http://127.0.0.1:0";
  const urls = { "listen-client-urls": anyPort, "advertise-client-urls": anyPort, "listen-peer-urls": anyPort };
  const etcd = await startEtcd({ "data-dir": join(directory, "data"), "log-level": "error", ...urls });
  onTestFinished(() => etcd.close());
  const { kv, maintenance } = etcd.client.client;

  execFileSync("mkfifo", [join(directory, "pipe")]);
  const pipe = openSync(join(directory, "pipe"), "r+");
  const reads = Array.from({ length: 1024 }, () => promisify(read)(pipe, new Uint8Array(1), 0, 1, null));
  onTestFinished(async () => {
    writeSync(pipe, new Uint8Array(reads.length));
    await Promise.all(reads);
    closeSync(pipe);
  });
  const onPoolFree = vi.fn();
  void stat(tmpdir()).then(onPoolFree);

  const value = randomBytes(1 << 20);
  for (let i = 0; i < 66; i++) await kv.put(`key${i}`, value);
  expect(readdirSync(join(directory, "data/member/wal")).filter((name) => name.endsWith(".wal"))).toHaveLength(2);
  await maintenance.defragment();
  await kv.put("after", "defragmentation");
  expect(value.equals((await kv.get("key0")).kvs[0]?.value as Uint8Array)).toBe(true);
  expect(onPoolFree).not.toHaveBeenCalled();
});
