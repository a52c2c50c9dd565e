/**
 * Uses the SDK as installed from its tarball, on any operating system. Copy this file into a project that has the SDK. It is
 * plain JavaScript and imports nothing of the repository, so that it needs no build.
 *
 *   node packed-sdk.mjs ETCD_PROGRAM
 */

import { deepStrictEqual, rejects, strictEqual } from "node:assert";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect, json, UnreachableError } from "@etcd-ts/client";
import { Etcd3 } from "@etcd-ts/client/compat/etcd3";

async function freePorts(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => server.address().port);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return ports;
}

async function check(etcd, endpoint) {
  const colors = etcd.keyspace("colors/", json());
  const { revision } = await colors.put("sky", ["blue"]);
  deepStrictEqual((await colors.get("sky"))?.value, ["blue"]);
  for await (const change of colors.watch({ fromRevision: revision })) {
    strictEqual(change.entry.key, "sky");
    break;
  }
  const lock = await etcd.lock("locks/one");
  strictEqual(await etcd.tryLock("locks/one"), undefined);
  await lock.release();
  const etcd3 = new Etcd3({ hosts: endpoint });
  deepStrictEqual(
    await etcd3
      .get("colors/sky")
      .json()
      .finally(() => etcd3.close()),
    ["blue"],
  );
}

const [port, peerPort] = await freePorts(2);
// A name, because the SDK resolves names differently on Linux and elsewhere.
const endpoint = `localhost:${port}`;
const early = connect(endpoint);
await rejects(early.keyspace("").get("key"), UnreachableError);
await early.close();

const directory = mkdtempSync(join(tmpdir(), "etcd-sdk-"));
const [clientUrl, peerUrl] = [port, peerPort].map((each) => `http://127.0.0.1:${each}`);
const flags = [
  ...[`--data-dir=${join(directory, "data")}`, "--log-level=error", `--initial-cluster=default=${peerUrl}`],
  ...[`--listen-client-urls=${clientUrl}`, `--advertise-client-urls=${clientUrl}`],
  ...[`--listen-peer-urls=${peerUrl}`, `--initial-advertise-peer-urls=${peerUrl}`],
];
const server = spawn(process.argv[2], flags, { stdio: "inherit" });
const exited = once(server, "exit");
const etcd = connect(endpoint, { waitForReady: true, timeoutMs: 120_000 });
try {
  await check(etcd, endpoint);
  console.log(`the SDK works on ${process.platform} with Node ${process.version}`);
} finally {
  await etcd.close();
  server.kill("SIGKILL");
  await exited;
  rmSync(directory, { recursive: true, maxRetries: 5 });
}
