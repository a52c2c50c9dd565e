/** A member with `--join` and an unusable `--wal-dir` exits before the cluster is changed. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../harness/ports.js";

test.each([
  ["with data", "a dangling link", "mount its device"],
  ["with data", "other files", "a directory without other files"],
  ["without data", "other files", "a directory without other files"],
])("a member %s whose --wal-dir has %s exits before it asks for an id", async (data, fault, error) => {
  const root = mkdtempSync(`${tmpdir()}/etcd-wal-link-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  if (data === "with data") mkdirSync(`${root}/data/member/snap`, { recursive: true });
  if (fault === "other files") mkdirSync(`${root}/wal/photos`, { recursive: true });
  else symlinkSync(`${root}/unmounted`, `${root}/wal`);
  writeFileSync(`${root}/token`, "a token that is long enough");
  const [peer, client] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`];
  const member = spawn(process.execPath, [
    fileURLToPath(new URL("../../bin/etcd", import.meta.url)),
    ...[`--data-dir=${root}/data`, `--wal-dir=${root}/wal`],
    ...[`--join=http://127.0.0.1:${await freePort()}`, "--cluster-size=1", `--join-token-file=${root}/token`],
    ...[`--listen-peer-urls=${peer}`, `--initial-advertise-peer-urls=${peer}`],
    ...[`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`],
  ]);
  onTestFinished(() => void member.kill("SIGKILL"));
  let log = "";
  member.stderr.on("data", (chunk) => {
    log += chunk;
    if (log.includes("automatic membership:")) member.kill("SIGKILL");
  });
  const [code] = await once(member, "close");
  expect(log).not.toContain("automatic membership:");
  expect(log).toContain(error);
  expect(code).toBe(1);
});
