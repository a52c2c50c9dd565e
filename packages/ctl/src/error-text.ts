/** The text of errors as etcdctl shows them. */

import { EtcdError, errorSpecs, grpcCodeNames } from "@etcd-ts/api";
import { textOf } from "@etcd-ts/cli";
import { isEtcdError } from "@etcd-ts/client";

/** The text of whatever was thrown. */
export function messageOf(error: unknown): string {
  if (!isEtcdError(error)) return textOf(error);
  const { code, message } = error;
  // Go's client knows an error only by its text, whereas ours gives a reason to gRPC's own size limit too.
  const { reason } = new EtcdError({ code, message });
  const isKnown = reason !== undefined && errorSpecs[reason].clientIdentifier !== undefined;
  // etcd's client shows the texts of its table, its own deadline, and everything else with gRPC's words around it.
  if (isKnown) return message;
  const own = isOwn.exec(message)?.[1];
  if (own !== undefined) return own;
  return `rpc error: code = ${grpcCodeNames[code] ?? `Code(${code})`} desc = ${message}`;
}

/** What to add to a refusal that is true of the last attempt only; undefined for any other error. */
export function noteOnEarlierAttempt({ code, message, outcome }: EtcdError): string | undefined {
  if (outcome === "notDone" || new EtcdError({ code, message }).outcome === "unknown") return undefined;
  return "An earlier attempt ended without a result. If this command writes, the write may have been applied.";
}

/** The client adds to its own texts what stood in the way. */
const isOwn = /^(context canceled|context deadline exceeded|mvcc: watcher .*)/;
