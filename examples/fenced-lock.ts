/** A report that one program writes at a time, and never over that of a later one. */

import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@etcd-ts/client";

await using etcd = connect(process.argv[2]);
const reports = etcd.keyspace("reports/");
// The keys under a lock's name are its queue, so locks have a prefix of their own.
await using lock = await etcd.lock("locks/report", { ttl: 10, timeoutMs: 60_000 });
const report = await write(lock.signal);
// However long this process was paused, the report is written only while the lock is held. Otherwise the call rejects.
await reports.put("latest", report, lock);
console.log(`wrote: ${report}`);

async function write(signal: AbortSignal): Promise<string> {
  await sleep(100, undefined, { signal });
  return "all is well";
}
