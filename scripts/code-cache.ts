/**
 * Keeps the code that V8 makes of the bundles, beside them: a launcher gives it back, and a start neither parses nor
 * compiles what has run here. So the programs do here what they usually do. It serves the version of Node that builds
 * alone; others, and who has no such file, compile as ever.
 */

import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Side } from "../harness/measurement/side.js";
import { Trio } from "../harness/measurement/trio.js";
import type { Member } from "../harness/member.js";

/** A cache serves only the flags that it was written under. V8's defaults, given explicitly, keep a member from changing these. */
const defaultHeapGrowth = ["--heap-growing-percent=0", "--semi-space-growth-factor=2"];
const remembering = [
  process.execPath,
  ...defaultHeapGrowth,
  fileURLToPath(new URL("remember-code.js", import.meta.url)),
];
/** Enough for each function on a write's way to have run, and few enough to take no second. */
const puts = 500;
const commands = [
  ["put", "key", "value"],
  ["get", "key"],
  ["endpoint", "status"],
  ["member", "list"],
  ["del", "key"],
];

export async function makeCodeCaches(bundles: { readonly etcd: string; readonly etcdctl: string }): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "etcd-ts-build-"));
  try {
    const trio = await Trio.start({ name: "build", command: [...remembering, bundles.etcd], directory });
    try {
      await new Side(trio).fill(puts);
      for (const words of commands) callCtl(bundles.etcdctl, [`--endpoints=${trio.host}:${trio.port}`, ...words]);
      const leader = trio.members.find((member) => member.port === trio.port);
      if (leader === undefined) throw new Error("the leader is none of the members");
      await remember(leader);
      // Its second life begins with what it finds on the disk, and as a follower.
      await leader.boot();
      await remember(leader);
    } finally {
      // What they keep is thrown away.
      await Promise.all(trio.members.map((member) => member.stop({ force: true })));
      await trio.close();
    }
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Each call adds what it ran to what was kept before. */
function callCtl(bundle: string, words: readonly string[]): void {
  const [program = "", ...first] = remembering;
  spawnSync(program, [...first, bundle, ...words], { stdio: "ignore" });
}

async function remember(member: Member): Promise<void> {
  process.kill(member.pid, "SIGUSR2");
  await member.ended();
}
