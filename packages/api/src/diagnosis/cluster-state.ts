/**
 * What is known of the cluster. It comes from `cluster.json` and `last-hour.json`, neither of which needs a quorum; see
 * `packages/server/src/observability/cluster-report/report.ts` and `metrics/last-hour.ts`. Ids are decimal digits.
 */

import { formatId } from "./format.js";

export interface ClusterMember {
  /** Decimal digits. */
  readonly id: string;
  /** Empty until it has started. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

export interface Alarm {
  readonly memberId: string;
  readonly kind: "NOSPACE" | "CORRUPT";
}

/** A member's own view of itself and of the cluster. "0" means no member. */
export interface MemberView {
  readonly id: string;
  readonly version: string;
  readonly term: number;
  readonly vote: string;
  readonly leader: string;
  readonly lastLeader: string;
  readonly lastLeaderTerm: number;
  readonly committedIndex: number;
  readonly appliedIndex: number;
  readonly isQuarantined: boolean;
  readonly repair?: "waiting" | "copying" | "unsupported" | "no-healthy-peer" | undefined;
  readonly connected: readonly string[];
  readonly alarms: readonly Alarm[];
  /** Absent unless the member takes backups. */
  readonly backup?: BackupView | undefined;
  /** Absent without `--join`. */
  readonly autoMembership?: AutoMembership | undefined;
}

/** All figures count from the member's start. */
export interface BackupView {
  /** A continuous backup runs only while the member is the leader. */
  readonly kind: "continuous" | "scheduled";
  /** Since the last success; absent before the first. */
  readonly ageSeconds?: number | undefined;
  /** Since the continuous backup last had all changes. */
  readonly lagSeconds: number;
  /** The last scheduled backup failed. */
  readonly isFailing: boolean;
  readonly failures: number;
  readonly revision: number;
  readonly bytes: number;
}

export interface AutoMembership {
  readonly clusterSize: number;
  /** On the leader: why the next step is held back. */
  readonly waitingFor?: string | undefined;
  /** The last steps that this member took, oldest first. `time` is Unix time in milliseconds. */
  readonly steps: readonly {
    readonly time: number;
    readonly step: string;
    readonly memberId: string;
    readonly name: string;
  }[];
}

export interface ReportedMember extends ClusterMember {
  readonly probe: {
    readonly kind: "responded" | "failed" | "unstarted" | "skipped";
    readonly view?: MemberView | undefined;
    readonly error?: string;
  };
  /** The last view that this page received from the member, which may have stopped responding since. */
  readonly lastView?: MemberView | undefined;
}

export interface ClusterReport {
  readonly clusterId: string;
  readonly servedBy: string;
  readonly isProxied: boolean;
  readonly isRedacted: boolean;
  readonly members: readonly ReportedMember[];
}

/** One number for each sample, null where there was none. */
export type Figures = readonly (number | null)[];

export interface LastHour {
  readonly secondsAgo: readonly number[];
  readonly requests: Readonly<Record<"reads" | "writes" | "transactions" | "leases" | "others", Figures>>;
  readonly logSync: Figures;
  readonly databaseCommit: Figures;
  readonly peers: Readonly<Record<string, { readonly roundTrip: Figures }>>;
  readonly loopDelay: Figures;
  readonly databaseBytes: Figures;
  readonly databaseBytesInUse: Figures;
  readonly entriesBehind: Figures;
}

export interface ClusterState extends ClusterReport {
  readonly alarms: readonly Alarm[];
  /** Undefined when the member keeps none, as a Go member does. */
  readonly lastHour: LastHour | undefined;
}

/** Its name, or what stands for it before it has one. */
export function nameOf(member: ClusterMember): string {
  return member.name || (member.peerUrls[0] ?? formatId(member.id));
}

export function viewsIn({ members }: Pick<ClusterReport, "members">): readonly MemberView[] {
  return members.flatMap(({ probe }) => probe.view ?? []);
}

/** The alarms in the `errors` of a status response, such as `memberID:12 alarm:NOSPACE`. */
export function alarmsIn(errors: readonly string[]): readonly Alarm[] {
  return errors.flatMap((text) => {
    const kind = /alarm:\s*(NOSPACE|CORRUPT)/.exec(text)?.[1] as Alarm["kind"] | undefined;
    return kind === undefined ? [] : [{ kind, memberId: /memberID:\s*(\d+)/.exec(text)?.[1] ?? "0" }];
  });
}
