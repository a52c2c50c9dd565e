/** A worker of a queue: a job is done again by another if this one dies. Arguments: endpoint, name, and jobs to add. */

import { once } from "node:events";
import { connect, json } from "@etcd-ts/client";

const [endpoint, name = "worker-1", ...chores] = process.argv.slice(2);
await using etcd = connect(endpoint, { waitForReady: true });
const jobs = etcd.queue("jobs", json<{ chore: string }>());
for (const chore of chores) await jobs.enqueue({ chore });

// A job must be safe to repeat. At the end of the program, the worker waits for the jobs that it is running.
await using _worker = jobs.work((job) => console.log(`${name}: ${job.value.chore}`), { concurrency: 4, ttl: 3 });
await once(process, "SIGTERM");
