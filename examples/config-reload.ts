/** Configuration that changes while the program runs. Try: etcdctl put config/log '{"level":"debug"}' */

import { connect, json } from "@etcd-ts/client";

interface Settings {
  readonly level: string;
}

await using etcd = connect(process.argv[2]);
// Once now, and again after each change. A setting that is overwritten with bad JSON keeps its last good value.
for await (const config of etcd.keyspace("config/", json<Settings>()).follow({ keepLastValid: true })) {
  console.log(`log level: ${config.get("log")?.level ?? "info"}`);
}
