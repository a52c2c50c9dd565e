/**
 * Writes the fixtures of tests/e2e/go-data.test.ts: for Go etcd 3.5 and then 3.6, the data directory of a member that was
 * killed, and a snapshot of it. It needs `tests/interop/build.sh 3.5 3.6`.
 *
 *   node build/scripts/keep-go-data.js
 */

import { rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EtcdClient } from "@etcd-ts/client";
import { contentsOf, packData } from "../harness/data-files/kept-data.js";
import { ourTool } from "../harness/operate/our-tool.js";
import { Program } from "../harness/operate/program.js";
import { repository } from "../harness/repository.js";

const program = await Program.place("go", "kept");
const client = new EtcdClient({ endpoints: [program.clientUrl], waitForReady: true });
for (const version of ["3.5", "3.6"] as const) {
  await program.start({}, { as: `go${version}` }).ready();
  await program.says(`"cluster-version":"${version}"`);
  const { id } = await client.lease.grant(1_000_000);
  await client.auth.userAdd(version, "secret");
  for (let i = 0; i < 20; i++) await client.kv.put(`k${i % 7}`, `${version}-${i}`, i % 2 === 0 ? { lease: id } : {});
  if (version === "3.6") await client.lease.revoke(id);
  const contents = await contentsOf(program.clientUrl);
  await ourTool("etcdctl", `--endpoints=${program.clientUrl}`, "snapshot", "save", join(program.directory, "saved.db"));
  await program.stop("SIGKILL");
  // Go preallocates 64 MB for each file of the log, which would only slow the tests down.
  const wal = join(program.dataDirectory, "member/wal");
  rmSync(join(wal, "0.tmp"), { force: true });
  truncateSync(join(wal, "0000000000000000-0000000000000000.wal"), 1 << 16);
  writeFileSync(join(repository, `tests/e2e/kept-go-data/${version}.json.br`), packData(program.directory, contents));
}
client.close();
await program.remove();
