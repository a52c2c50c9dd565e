/** Entry of `bin/etcdctl`. */

import { exitOnSignalsAsFirstProcess, hideSecretArguments, nodeIo } from "@etcd-ts/cli";
import { ignoreUnusedSignals } from "@etcd-ts/cli/signals";
import { run } from "./program.js";

hideSecretArguments("etcdctl");
ignoreUnusedSignals();
exitOnSignalsAsFirstProcess();
// Not awaited here, since what is bundled for `require` cannot wait at its top level.
void run(process.argv.slice(2), nodeIo()).then((exitCode) => {
  // Standard input or a child may still hold the loop.
  process.exit(exitCode);
});
