/** A queue of jobs: each is done by one worker, and again by another if that one dies or stalls. Try: etcdctl put jobs/1 wash */

import { setTimeout } from "node:timers/promises";
import { connect, isConcurrencyError, isEtcdError } from "@etcd-ts/client";

const [endpoint, name = "worker-1"] = process.argv.slice(2);
await using etcd = connect(endpoint, { waitForReady: true });
const jobs = etcd.keyspace("jobs/");
// The locks lie in the same keyspace, under .locks/, so that follow also shows when a dead worker's lock has expired.
for await (const state of jobs.follow()) {
  const taken = new Set([...state.keys()].map((key) => /^\.locks\/([^/]*)/.exec(key)?.[1]));
  const free = [...state.keys()].filter((key) => !key.startsWith(".locks/") && !taken.has(encodeURIComponent(key)));
  for (const id of free) while (await work(id).catch(isWorthRetrying)) await setTimeout(1000);
}

async function work(id: string): Promise<void> {
  await using lock = (await jobs.get(id)) && (await etcd.tryLock(`jobs/.locks/${encodeURIComponent(id)}`, { ttl: 3 }));
  const job = lock && (await jobs.get(id)); // The first read only avoids a needless lock. This one is under the lock.
  if (lock === undefined || job === undefined) return;
  console.log(`${name}: ${job.value}`); // Do the job here. It must be safe to repeat.
  // The job stays in the queue if the lock was lost, or if the job was written again meanwhile.
  await etcd.commit({ if: [lock.fence, jobs.compare.revision(id, job.revision)], then: [jobs.op.delete(id)] });
}

function isWorthRetrying(error: unknown): true {
  if (!isEtcdError(error) && !isConcurrencyError(error)) throw error;
  console.error(`trying again after: ${error.message}`);
  return true;
}
