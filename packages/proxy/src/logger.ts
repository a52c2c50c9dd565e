/** The log of a proxy. */

import { secretsIn } from "@etcd-ts/cli";
import { createNodeLogger, type Logger } from "@etcd-ts/server/internal";

export function proxyLogger(level: "debug" | "info"): Logger {
  const secrets = process.argv.slice(2).flatMap(secretsIn);
  return createNodeLogger({ level, format: "json", outputs: ["stderr"], rotation: undefined, secrets });
}
