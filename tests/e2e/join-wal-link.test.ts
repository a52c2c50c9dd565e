/** A member with `--join` keeps its id while the link to its log leads nowhere. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../harness/ports.js";

test("a member with data and a dangling --wal-dir exits before it asks for a new id", async () => {
  const root = mkdtempSync(`${tmpdir()}/etcd-wal-link-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  mkdirSync(`${root}/data/member/snap`, { recursive: true });
  symlinkSync(`${root}/unmounted`, `${root}/wal`);
  writeFileSync(`${root}/token`, "a token that is long enough");
  const [peer, client] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`];
  const member = spawn(process.execPath, [
    fileURLToPath(new URL("../../bin/etcd", import.meta.url)),
    ...[`--data-dir=${root}/data`, `--wal-dir=${root}/wal`],
    ...[`--join=${peer}`, "--cluster-size=1", `--join-token-file=${root}/token`],
    ...[`--listen-peer-urls=${peer}`, `--initial-advertise-peer-urls=${peer}`],
    ...[`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`],
  ]);
  onTestFinished(() => void member.kill("SIGKILL"));
  let log = "";
  member.stderr.on("data", (chunk) => {
    log += chunk;
    if (log.includes("needs a new id")) member.kill("SIGKILL");
  });
  const [code] = await once(member, "close");
  expect(log).not.toContain("needs a new id");
  expect(log).toContain("mount its device");
  expect(code).toBe(1);
});
