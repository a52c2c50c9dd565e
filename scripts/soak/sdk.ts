/**
 * The SDK calls a server again and again, one call after the other, while it watches: all over one connection. With Go etcd
 * beside ours, where it has been built.
 *
 *   node build/scripts/soak.js sdk [--calls 100000] [--only go]
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { EtcdClient, toText } from "@etcd-ts/client";
import { readOptions } from "../../harness/checks/options.js";
import { Member } from "../../harness/member.js";
import { CuttableProxy } from "../../harness/network/proxy.js";
import { foreignPrograms, repository } from "../../harness/repository.js";
import type { SoakResult } from "../soak.js";

export async function run(args: string[]): Promise<SoakResult> {
  const { calls, only } = readOptions(args, { calls: 100_000, only: "" });
  if (calls === 0) throw new Error("--calls needs a number above 0");
  const oracle = join(foreignPrograms, "etcd");
  const servers = { ours: [process.execPath, join(repository, "bin/etcd")], go: [oracle] };
  const totals = { passed: 0, failed: 0, skipped: 0 };
  for (const [name, command] of Object.entries(servers)) {
    if (only !== "" && name !== only) continue;
    if (name === "go" && !existsSync(oracle)) {
      totals.skipped++;
      console.log("go: skipped, because tests/interop/build.sh has not built it");
      continue;
    }
    const member = await Member.start({ name, command });
    const { connections, events } = await callAgainAndAgain(member, calls);
    await member.close();
    const isRight = connections === 1 && events === calls;
    totals[isRight ? "passed" : "failed"]++;
    console.log(`${name}: ${calls} puts and gets, ${events} events, ${connections} connections`);
  }
  return totals;
}

async function callAgainAndAgain(
  { host, port }: Member,
  calls: number,
): Promise<{ connections: number; events: number }> {
  const proxy = await CuttableProxy.start({ host, port });
  const client = new EtcdClient({ endpoints: [`127.0.0.1:${proxy.port}`] });
  const watcher = client.watch("k");
  await watcher.created;
  const watching = (async () => {
    let count = 0;
    for await (const { kv } of watcher.events()) {
      if (toText(kv?.value ?? new Uint8Array()) !== String(count)) return count;
      if (++count === calls) return count;
    }
    return count;
  })();
  for (let i = 0; i < calls; i++) {
    await client.kv.put("k", String(i));
    if ((await client.kv.getText("k")) !== String(i)) throw new Error(`call ${i} read something else`);
  }
  const events = await watching;
  client.close();
  const connections = proxy.accepted;
  await proxy.close();
  return { connections, events };
}
