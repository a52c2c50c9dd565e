/** Counts the calls of all SDK clients in this process, by method, until it is disposed. */

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { TracedCall } from "@etcd-ts/client";

const channel = "tracing:etcd-ts:call:start";

export function countCalls(): Disposable & { readonly counts: Readonly<Record<string, number>> } {
  const counts: Record<string, number> = {};
  const onCall = (call: unknown): void => {
    const name = (call as TracedCall).method.replace(/.*\//, "");
    counts[name] = (counts[name] ?? 0) + 1;
  };
  subscribe(channel, onCall);
  return { counts, [Symbol.dispose]: () => void unsubscribe(channel, onCall) };
}
