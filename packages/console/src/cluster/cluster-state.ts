/** What can be known of the cluster from the member that serves the page. */

import { useEffect, useState } from "preact/hooks";
import { pause } from "../basics/pause.js";
import { useConsole } from "../context.js";
import type { Api, WithHeader } from "../gateway/api.js";
import { type ClusterMember, readMembers } from "./member-list.js";

export interface Alarm {
  readonly memberId: string;
  readonly kind: "NOSPACE" | "CORRUPT";
}

/** One number for each sample, null where there was none. */
export type Figures = readonly (number | null)[];

export interface PeerState {
  /** Empty until it has connected. */
  readonly version: string;
  readonly isActive: boolean;
  /** Entries that it has applied less than the member that serves the page; null when it does not say, as Go's. */
  readonly entriesBehind: number | null;
  readonly roundTrip: Figures;
}

/** `last-hour.json`; see `packages/server/src/observability/metrics/last-hour.ts`. */
export interface LastHour {
  readonly secondsAgo: readonly number[];
  readonly requests: Readonly<Record<"reads" | "writes" | "transactions" | "leases" | "others", Figures>>;
  readonly logSync: Figures;
  readonly databaseCommit: Figures;
  readonly peers: Readonly<Record<string, PeerState>>;
  readonly loopDelay: Figures;
  readonly databaseBytes: Figures;
  readonly databaseBytesInUse: Figures;
  readonly entriesBehind: Figures;
}

export interface ClusterState {
  readonly members: readonly ClusterMember[];
  readonly alarms: readonly Alarm[];
  /** Undefined when the member keeps none, as Go's. */
  readonly lastHour: LastHour | undefined;
  /** Entries that each member is behind the one that has most, by id, of those for whom it is known. */
  readonly behind: ReadonlyMap<string, number>;
}

interface WireAlarms extends WithHeader {
  readonly alarms?: readonly { readonly memberID?: string; readonly alarm?: Alarm["kind"] }[];
}

export interface DebugVariables {
  readonly "raft.status"?: {
    readonly progress?: Readonly<Record<string, { readonly match?: number }>> | null;
  };
}

export async function readCluster(api: Api, signal?: AbortSignal): Promise<ClusterState> {
  const [{ ownId, members }, alarms, lastHour, variables] = await Promise.all([
    readMembers(api, signal),
    api.call<WireAlarms>("maintenance/alarm", { action: "GET" }, signal),
    api.gateway.read<LastHour>("console/last-hour.json", { signal }),
    api.gateway.read<DebugVariables>("debug/vars", { signal }),
  ]);
  return {
    members,
    alarms: (alarms.alarms ?? []).map(({ memberID = "0", alarm = "NOSPACE" }) => ({ memberId: memberID, kind: alarm })),
    lastHour,
    behind: behindIn(variables, lastHour, ownId),
  };
}

/** A leader knows each log to the entry. A follower knows what the others said when it last asked them. */
export function behindIn(
  variables: DebugVariables | undefined,
  lastHour: Pick<LastHour, "peers"> | undefined,
  ownId: string,
): ReadonlyMap<string, number> {
  const progress = Object.entries(variables?.["raft.status"]?.progress ?? {});
  const told = Object.entries(lastHour?.peers ?? {}).flatMap(([id, { isActive, entriesBehind }]) =>
    isActive && entriesBehind !== null ? [[id, -entriesBehind] as const] : [],
  );
  const ends: readonly (readonly [string, number])[] =
    progress.length > 0
      ? progress.map(([id, { match = 0 }]) => [BigInt(`0x${id}`).toString(), match])
      : told.length > 0
        ? [[ownId, 0], ...told]
        : [];
  const last = Math.max(...ends.map(([, end]) => end));
  // A leader's own disk may be the last to have an entry; it is behind nobody for that.
  const leaderId = progress.length > 0 ? ownId : undefined;
  return new Map(ends.map(([id, end]) => [id, id === leaderId ? 0 : last - end]));
}

const askMs = 5000;

export interface Cluster {
  /** The last answer, also while the member is silent. */
  readonly state: ClusterState | undefined;
  /** Of the last question. */
  readonly error: unknown;
  /** Asks now: something was changed. */
  readonly again: () => void;
}

/** Asks again and again as long as somebody looks. */
export function useCluster(): Cluster {
  const { api } = useConsole();
  const [{ state, error }, setAnswer] = useState<Omit<Cluster, "again">>({ state: undefined, error: undefined });
  const [round, setRound] = useState(0);
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    const run = async (): Promise<void> => {
      while (!signal.aborted) {
        if (!document.hidden) {
          const answer = await readCluster(api, signal).then(
            (read) => ({ state: read, error: undefined }),
            (caught: unknown) => ({ error: caught }),
          );
          if (!signal.aborted) setAnswer((before) => ({ ...before, ...answer }));
        }
        await pause(askMs, signal);
      }
    };
    void run();
    return () => controller.abort();
  }, [api, round]);
  return { state, error, again: () => setRound(round + 1) };
}
