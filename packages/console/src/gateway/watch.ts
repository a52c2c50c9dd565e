/** Watches ranges of keys. After a failure, or after giving up its connection, a watch resumes where it stopped. */

import type { ByteText } from "../basics/bytes.js";
import { pause } from "../basics/pause.js";
import type { KeyRange } from "../basics/ranges.js";
import { type Api, type KeyValue, readKeyValue, type WireKeyValue, type WithHeader } from "./api.js";
import { Code, GatewayError } from "./gateway.js";

export interface Change {
  readonly kind: "put" | "delete";
  readonly key: ByteText;
  readonly revision: number;
  /** Undefined for a delete. */
  readonly now: KeyValue | undefined;
  /** Undefined when the key was not there. */
  readonly before: KeyValue | undefined;
}

export type WatchNews =
  | { readonly kind: "connected" }
  | { readonly kind: "changes"; readonly changes: readonly Change[] }
  /** Tried again after a while. */
  | { readonly kind: "interrupted"; readonly error: unknown }
  /** What happened up to this revision has been forgotten; goes on from there. */
  | { readonly kind: "compacted"; readonly revision: number };

interface WireWatch extends WithHeader {
  readonly watch_id?: string;
  readonly created?: boolean;
  readonly canceled?: boolean;
  readonly cancel_reason?: string;
  readonly compact_revision?: string;
  readonly events?: readonly {
    readonly type?: string;
    readonly kv?: WireKeyValue;
    readonly prev_kv?: WireKeyValue;
  }[];
}

/** The pause before a member that did not respond is tried again. */
export const retryMs = 2000;

/** Until `signal` ends it. `from` is the first revision of interest; undefined = what comes from now on. */
export async function follow(
  api: Api,
  ranges: readonly KeyRange[],
  { from, signal }: { readonly from?: number | undefined; readonly signal: AbortSignal },
  report: (news: WatchNews) => void,
): Promise<void> {
  const watches = ranges.map((range) => ({ range, next: from ?? 0 }));
  const id = Math.random().toString(36);
  while (!signal.aborted && watches.length > 0) {
    try {
      const gaveWay = await api.slots.run(id, signal, (slot) => followOnce(api, watches, slot, report));
      // A hidden tab leaves the connections to visible ones.
      if (gaveWay) {
        do await api.slots.wait(signal);
        while (document.hidden && !signal.aborted);
      }
    } catch (error) {
      if (signal.aborted) return;
      report({ kind: "interrupted", error });
      await pause(retryMs, signal);
    }
  }
}

interface Watch {
  readonly range: KeyRange;
  /** The revision to go on with; 0 = that of now. */
  next: number;
}

/** Returns when a watch has to begin later than it wanted to, throws when the stream ends. */
async function followOnce(
  api: Api,
  watches: readonly Watch[],
  signal: AbortSignal,
  report: (news: WatchNews) => void,
): Promise<void> {
  const requests = watches.map(({ range: { start, end }, next }, index) => ({
    create_request: {
      key: btoa(start),
      range_end: btoa(end),
      start_revision: next,
      prev_kv: true,
      progress_notify: true,
      watch_id: index + 1,
    },
  }));
  const { token } = api.gateway;
  for await (const response of api.gateway.stream<WireWatch>("watch", requests, { signal })) {
    api.noteHeader(response.header);
    const watch = watches[Number(response.watch_id ?? 0) - 1];
    if (watch === undefined) throw api.gateway.watchRefusal(response.cancel_reason ?? "watch refused", token);
    const compacted = Number(response.compact_revision ?? 0);
    if (compacted > 0) {
      watch.next = compacted;
      return report({ kind: "compacted", revision: compacted });
    }
    if (response.canceled) throw api.gateway.watchRefusal(response.cancel_reason ?? "watch canceled", token);
    const revision = Number(response.header?.revision ?? 0);
    if (response.created) {
      if (watch.next === 0) watch.next = revision + 1;
      report({ kind: "connected" });
      continue;
    }
    const changes = (response.events ?? []).map(readChange);
    watch.next = Math.max(watch.next, (changes.at(-1)?.revision ?? revision) + 1);
    if (changes.length > 0) report({ kind: "changes", changes });
  }
  throw new GatewayError(Code.unavailable, "the watch has ended");
}

function readChange({ type, kv = {}, prev_kv: previous }: NonNullable<WireWatch["events"]>[number]): Change {
  const read = readKeyValue(kv);
  const before = previous === undefined ? undefined : readKeyValue(previous);
  const kind = type === "DELETE" ? "delete" : "put";
  return { kind, key: read.key, revision: read.modRevision, now: kind === "put" ? read : undefined, before };
}
