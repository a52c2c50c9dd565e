/** The text of errors as etcdctl shows them. */

import { errorSpecs, grpcCodeNames } from "@etcd-ts/api";
import { textOf } from "@etcd-ts/cli";
import { isEtcdError } from "@etcd-ts/client";

/** The text of whatever was thrown. */
export function messageOf(error: unknown): string {
  if (!isEtcdError(error)) return textOf(error);
  const { code, message, reason } = error;
  const isKnown = reason !== undefined && errorSpecs[reason].clientIdentifier !== undefined;
  // etcd's client shows the texts of its table, its own deadline, and everything else with gRPC's words around it.
  if (isKnown) return message;
  const own = isOwn.exec(message)?.[1];
  if (own !== undefined) return own;
  return `rpc error: code = ${grpcCodeNames[code] ?? `Code(${code})`} desc = ${message}`;
}

/** The client adds to its own texts what stood in the way. */
const isOwn = /^(context canceled|context deadline exceeded|mvcc: watcher .*)/;
