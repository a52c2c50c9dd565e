/** One of many does the work; another takes over when it is gone. Arguments: endpoint, name. */

import { setInterval } from "node:timers/promises";
import { connect } from "@etcd-ts/client";

const [endpoint, name = "host-1"] = process.argv.slice(2);
await using etcd = connect(endpoint);

// The signal is aborted when the term ends. The program then campaigns again, also after an outage.
await etcd.lead(
  "scheduler",
  name,
  async ({ signal, isHeld }) => {
    console.log(`${name} leads`);
    for await (const _ of setInterval(1000, undefined, { signal })) {
      if (isHeld()) console.log(`${name} schedules`);
    }
  },
  { ttl: 3 },
);
