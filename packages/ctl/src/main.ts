/** Entry of `bin/etcdctl`. */

import { exitOnSignalsAsFirstProcess, nameProcess, nodeIo } from "@etcd-ts/cli";
import { ignoreUnusedSignals } from "@etcd-ts/cli/signals";
import { useProxy } from "@etcd-ts/grpc";
import { run } from "./program.js";

nameProcess("etcdctl");
useProxy(process.env);
ignoreUnusedSignals();
exitOnSignalsAsFirstProcess();
// Not awaited here, since what is bundled for `require` cannot wait at its top level.
void run(process.argv.slice(2), nodeIo()).then((exitCode) => {
  // Standard input or a child may still hold the loop.
  process.exit(exitCode);
});
