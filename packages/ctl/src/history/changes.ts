/** Reads the changes of one key from the cluster, and their times from the members that know them. */

import { ExitCode, ExitError, humanBytes } from "@etcd-ts/cli";
import { bytes, Etcd, isCompactedError, isEtcdError } from "@etcd-ts/client";
import { ZonedUrl } from "@etcd-ts/grpc";
import type { Connected } from "../context.js";
import { httpUrlOf } from "../doctor/endpoint-probe.js";
import { getText } from "../member-http.js";

export interface KeyState {
  readonly value: Uint8Array;
  readonly lease: bigint;
}

export interface KeyChange {
  readonly revision: number;
  /** Undefined for a deletion. */
  readonly after: KeyState | undefined;
  /** Undefined if the key did not exist, or if `isOldest`. */
  readonly before: KeyState | undefined;
  /** It is the value that the key had at the compaction, and what it replaced is unknown. */
  readonly isOldest: boolean;
  readonly time?: RevisionTime | undefined;
}

export interface KeyHistory {
  readonly key: string;
  /** 0 if the store was never compacted. */
  readonly compactedRevision: number;
  /** Oldest first. */
  readonly changes: readonly KeyChange[];
}

/** As in `/console/revision-times.json`. */
interface RevisionTime {
  readonly revision: number;
  readonly timeMs: number;
  /** The change is older than the member's record of times. */
  readonly isUpperBound: boolean;
}

const revisionsPerRequest = 100;
/** The output is made in memory, and Node's strings end at 512 MiB. */
const historyBytesMax = 64 << 20;
const changeOverheadBytes = 64;

export async function readHistory(key: string, connected: Connected): Promise<KeyHistory> {
  const found: KeyChange[] = [];
  let sizeBytes = 0;
  // This request has the time limit. A long replay has none.
  const compactedRevision = await readCompactedRevision(key, connected);
  for await (const change of new Etcd(connected.client).keyspace("", bytes).history(key)) {
    const after = change.type === "put" ? change.entry : undefined;
    const revision = change.type === "put" ? change.entry.revision : change.revision;
    found.push({ revision, after, before: found.at(-1)?.after, isOldest: revision <= compactedRevision });
    sizeBytes += changeOverheadBytes + (after?.value.length ?? 0);
    if (sizeBytes > historyBytesMax) {
      throw new ExitError(
        ExitCode.error,
        `the history has more than ${humanBytes(historyBytesMax)}: stream it with "etcdctl watch --rev"`,
      );
    }
  }
  if ((await readCompactedRevision(key, connected)) !== compactedRevision) {
    throw new ExitError(ExitCode.error, "the cluster was compacted while the history was read: run the command again");
  }
  const times = await readTimes(
    found.map(({ revision }) => revision),
    connected,
  );
  return { key, compactedRevision, changes: found.map((change) => ({ ...change, time: times.get(change.revision) })) };
}

/** Only the error of a watch says which revision it is. */
async function readCompactedRevision(key: string, { client, timed }: Connected): Promise<number> {
  try {
    await client.kv.get(key, { ...timed, revision: 1, countOnly: true });
    return 0;
  } catch (error) {
    if (!isEtcdError(error) || error.reason !== "compacted") throw error;
  }
  try {
    for await (const _ of client.watch(key, {
      startRevision: 1,
      signal: AbortSignal.timeout(Math.ceil(timed.timeoutMs)),
    }))
      break;
  } catch (error) {
    if (isCompactedError(error)) return error.compactRevision;
    throw error;
  }
  throw new ExitError(ExitCode.error, "the member does not say at which revision it was compacted");
}

/** Go etcd and a member without the console know no times. One that has joined later knows fewer than the others. */
async function readTimes(
  revisions: readonly number[],
  connected: Connected,
): Promise<ReadonlyMap<number, RevisionTime>> {
  const times = new Map<number, RevisionTime>();
  const ask = async (base: URL): Promise<void> => {
    for (let at = 0; at < revisions.length; at += revisionsPerRequest) {
      const url = new ZonedUrl(
        `/console/revision-times.json?revisions=${revisions.slice(at, at + revisionsPerRequest)}`,
        base,
      );
      const text = await getText(url, { tls: connected.tls, timeoutMs: Math.ceil(connected.timed.timeoutMs) });
      if (text === undefined) return;
      for (const time of JSON.parse(text) as readonly RevisionTime[]) {
        // A member that was down has applied the change later, so the earliest time is the best.
        if (time.timeMs < (times.get(time.revision)?.timeMs ?? Number.POSITIVE_INFINITY))
          times.set(time.revision, time);
      }
    }
  };
  await Promise.allSettled(connected.endpoints.flatMap((endpoint) => httpUrlOf(endpoint, connected) ?? []).map(ask));
  return times;
}
