/**
 * Keeps the code that V8 makes of the bundles, beside them: a launcher gives it back, and a start neither parses nor
 * compiles what has run here. So the programs do here what they usually do. It serves the version of Node that builds
 * alone; others, and who has no such file, compile as ever.
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { createServer } from "node:tls";
import { fileURLToPath } from "node:url";
import { Authority, shown } from "../harness/certificates/authority.js";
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

type Bundles = Readonly<Record<"etcd" | "etcdctl" | "etcdutl", string>>;

export async function makeCodeCaches(bundles: Bundles): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "etcd-ts-build-"));
  try {
    const trio = await Trio.start({ name: "build", command: [...remembering, bundles.etcd], directory });
    try {
      await new Side(trio).fill(puts);
      await callTools(bundles, trio, directory);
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

async function callTools({ etcdctl, etcdutl }: Bundles, { host, port }: Trio, directory: string): Promise<void> {
  const authority = new Authority(directory, "authority");
  const files = authority.sign("build");
  const front = createServer({ ...shown(files), ALPNProtocols: ["h2"] }, (socket) => {
    // How a connection ends does not matter to a cache.
    pipeline(socket, connect(port, host), socket, () => {});
  });
  await once(front.listen(0, "127.0.0.1"), "listening");
  try {
    const secure = [
      `--endpoints=https://127.0.0.1:${(front.address() as AddressInfo).port}`,
      ...[`--cacert=${authority.certificate}`, `--cert=${files.certificate}`, `--key=${files.key}`],
    ];
    const plain = `--endpoints=${host}:${port}`;
    const snapshot = join(directory, "snapshot.db");
    await call(etcdctl, [...secure, "put", "key", "value"]);
    await call(etcdctl, [plain, "get", "key"]);
    await call(etcdctl, [plain, "del", "key", "--write-out=json"]);
    await call(etcdctl, [plain, "member", "list"]);
    await call(etcdctl, [plain, "endpoint", "status"]);
    await call(etcdctl, [plain, "snapshot", "save", snapshot]);
    await call(etcdutl, ["snapshot", "status", snapshot]);
    await call(etcdutl, ["snapshot", "restore", snapshot, `--data-dir=${join(directory, "restored")}`]);
  } finally {
    front.close();
  }
}

/** Each call adds what it ran to what was kept before. */
async function call(bundle: string, words: readonly string[]): Promise<void> {
  const [program = "", ...first] = remembering;
  await once(spawn(program, [...first, bundle, ...words], { stdio: "ignore" }), "exit");
}

async function remember(member: Member): Promise<void> {
  process.kill(member.pid, "SIGUSR2");
  await member.ended();
}
