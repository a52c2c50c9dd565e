/** Cuts the events of an upstream response into responses of a member's sizes. Go etcd sends up to 1000 revisions in one. */

import { limits, watch } from "@etcd-ts/api";
import type { ResponseHeader, WatchResponseInit } from "@etcd-ts/api/etcdserverpb";
import type { Event } from "@etcd-ts/api/mvccpb";

export interface ResponseSizes {
  /** Of a response with several revisions. */
  readonly mergedBytesMax: number;
  /** Of a fragment with several events; undefined when the client has not asked for fragments. */
  readonly fragmentBytesMax: number | undefined;
}

/** Those of a member with the default `--max-request-bytes`. */
export function responseSizes({ fragment }: { readonly fragment: boolean }): ResponseSizes {
  const fragmentBytesMax = fragment ? limits.maxRequestBytes + limits.grpcOverheadBytes : undefined;
  return { mergedBytesMax: 1024 * 1024, fragmentBytesMax };
}

/** `events` are whole revisions. The header of a response that others follow has the revision of its last event. */
export function cutResponse(
  whole: { readonly header: ResponseHeader; readonly watchId: bigint; readonly events: readonly Event[] },
  { mergedBytesMax, fragmentBytesMax = Number.POSITIVE_INFINITY }: ResponseSizes,
): readonly WatchResponseInit[] {
  const codec = watch.watch.response;
  if (codec.size(whole) <= Math.min(mergedBytesMax, fragmentBytesMax)) return [whole];
  const envelopeBytes = codec.size({ ...whole, events: [], fragment: true });
  const parts = cut(whole.events, mergedBytesMax - envelopeBytes, (a, b) => revisionOf(a) !== revisionOf(b));
  return parts.flatMap((part) => {
    const header = part === parts.at(-1) ? whole.header : { ...whole.header, revision: revisionOf(part.at(-1)) };
    const fragments = cut(part, fragmentBytesMax - envelopeBytes, () => true);
    return fragments.map((events) => ({ ...whole, header, events, fragment: events !== fragments.at(-1) }));
  });
}

export function revisionOf(event: Event | undefined): number {
  return event?.kv?.modRevision ?? 0;
}

/** Parts that are as long as `bytesMax` allows. One is larger only if it cannot be cut anywhere. */
function cut(events: readonly Event[], bytesMax: number, mayCut: (before: Event, after: Event) => boolean): Event[][] {
  const parts: Event[][] = [];
  let start = 0;
  let bytes = 0;
  let last = { end: 0, bytes: 0 };
  for (const [index, event] of events.entries()) {
    bytes += watch.watch.response.size({ events: [event] });
    const after = events[index + 1];
    if (after !== undefined && !mayCut(event, after)) continue;
    if (bytes > bytesMax && last.end > start) {
      parts.push(events.slice(start, last.end));
      start = last.end;
      bytes -= last.bytes;
    }
    last = { end: index + 1, bytes };
  }
  return [...parts, events.slice(start)];
}
