/** Snapshots between Go etcd's members and ours, and from clients' point of view. */

import { execFileSync } from "node:child_process";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { catchUp } from "../../harness/cluster/catch-up.js";
import { Cluster, stateOf } from "../../harness/cluster/cluster.js";
import { freePort } from "../../harness/ports.js";

const go = (name: string): string => new URL(`bin/${name}`, import.meta.url).pathname;

function run(program: string, ...words: string[]): string {
  return execFileSync(program, words, { encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] });
}

test("ours installs the snapshot of Go etcd", () => catchUp(["go", "go", "ours"], 2));

test("Go etcd installs ours", () => catchUp(["ours", "ours", "go"], 2));

test("Go's tools save, check and restore a snapshot of ours", async () => {
  const cluster = await Cluster.start({ kinds: ["ours"] });
  let fromGo: Cluster | undefined;
  try {
    const member = cluster.members[0]!;
    const { process, client } = member;
    for (let i = 0; i < 60; i++) await client.kv.put(`k${i % 25}`, `${i}-${"x".repeat(100 * i)}`);
    await client.kv.delete("k3");
    const { hash, revision } = await stateOf(member);
    const file = join(process.directory, "saved.db");
    run(go("etcdctl"), "--endpoints", process.endpoint, "snapshot", "save", file);
    const status = JSON.parse(run(go("etcdutl"), "snapshot", "status", file, "-w", "json"));
    expect(status).toMatchObject({ revision, totalKey: 24, version: "3.7.0" });
    // Go's hashkv opens the file for writing.
    copyFileSync(file, `${file}.copy`);
    expect(JSON.parse(run(go("etcdutl"), "hashkv", `${file}.copy`, "-w", "json"))).toMatchObject({ hash });

    const peerPort = await freePort();
    const dataDirectory = join(process.directory, "restored");
    const peerUrl = `http://127.0.0.1:${peerPort}`;
    run(
      go("etcdutl"),
      ...["snapshot", "restore", file, "--name", "r", "--data-dir", dataDirectory],
      ...["--initial-cluster", `r=${peerUrl}`, "--initial-advertise-peer-urls", peerUrl],
    );
    fromGo = await Cluster.startRestored({ name: "r", kind: "go", dataDirectory, peerPort });
    expect(await stateOf(fromGo.members[0]!)).toEqual({ hash, revision });
  } finally {
    await fromGo?.close();
    await cluster.close();
  }
});
