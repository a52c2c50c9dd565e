/** A queue of jobs: each is done by one worker, and by another if that one dies. Try: etcdctl put jobs/1 'wash the car' */

import { connect, isEtcdError } from "@etcd-ts/client";

const [endpoint, name = "worker-1"] = process.argv.slice(2);
await using etcd = connect(endpoint);
const jobs = etcd.keyspace("jobs/");
for await (const keys of jobs.follow()) {
  for (const id of keys.keys()) {
    // The lock of jobs/1 has the keys under jobs/1/, so the end of a lock is a change too.
    const isTaken = [...keys.keys()].some((key) => key.startsWith(`${id}/`));
    if (id.includes("/") || isTaken) continue;
    await work(id).catch((error: unknown) => {
      // After an outage, follow shows the jobs again.
      if (!isEtcdError(error)) throw error;
      console.error(`job ${id} is postponed: ${error.message}`);
    });
  }
}

async function work(id: string): Promise<void> {
  await using lock = await etcd.tryLock(`jobs/${id}`, { ttl: 3 });
  const job = lock && (await jobs.get(id));
  if (lock === undefined || job === undefined) return;
  console.log(`${name}: ${job.value}`);
  await etcd.commit({ if: [lock.fence], then: [jobs.op.delete(id)] });
}
