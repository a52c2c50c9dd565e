/**
 * What is known of the cluster: the formats of `/console/cluster.json` and `last-hour.json`, neither of which needs a
 * quorum. All ids are decimal digits, and "0" means none.
 */

import type { Build } from "../build.js";
import { formatId } from "./format.js";
import type { ProgressView } from "./progress-view.js";
import type { ResourceUse } from "./resource-table.js";

export interface ClusterMember {
  readonly id: string;
  /** Empty until the member has started for the first time. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

export interface Alarm {
  readonly memberId: string;
  readonly kind: "NOSPACE" | "CORRUPT";
}

/** A member's own view of itself and of the cluster. */
export interface MemberView {
  readonly id: string;
  /** The version of etcd that it follows. */
  readonly version: string;
  /** Absent in Go etcd and in releases before 1.0. */
  readonly build?: Build | undefined;
  /** This and the next two are absent where the source of the view does not give them. */
  readonly clusterId?: string | undefined;
  /** The ids in its own member list. */
  readonly memberIds?: readonly string[] | undefined;
  readonly revision?: number | undefined;
  readonly term: number;
  readonly vote: string;
  readonly leader: string;
  /** The most recent leader that it is known to have had, and that leader's term. */
  readonly lastLeader: string;
  readonly lastLeaderTerm: number;
  readonly committedIndex: number;
  readonly appliedIndex: number;
  /** Absent in Go etcd, in releases before 1.5 and with `--memory`. Such a member cannot be the source of a recovery. */
  readonly log?: LogView | undefined;
  /** The learners that were voters before the last recovery. Absent in Go etcd and in releases before 1.5. */
  readonly demotedIds?: readonly string[] | undefined;
  /** It has found its data to be damaged. That raises no alarm while other members are healthy. */
  readonly isQuarantined: boolean;
  /** Another version of its data exists, and no majority has decided between them. Absent in Go etcd and earlier releases. */
  readonly isDisputed?: boolean | undefined;
  /** Absent unless it is trying to replace its damaged database. */
  readonly repair?: RepairState | undefined;
  /** Absent unless it is a learner that runs with `--replica`. */
  readonly replica?: ReplicaView | undefined;
  /** Absent in Go etcd. */
  readonly preference?: PreferenceView | undefined;
  /** Absent unless it takes backups. */
  readonly backup?: BackupView | undefined;
  /** Absent unless it has been watched. */
  readonly progress?: ProgressView | undefined;
  /** The peers with which it has a working connection. */
  readonly connected: readonly string[];
  readonly alarms: readonly Alarm[];
  /** Absent unless it runs with `--join`. */
  readonly autoMembership?: AutoMembershipView | undefined;
  /** Go etcd and releases before 1.5 report none. Only their quotas are known, and only from their metrics. */
  readonly resources?: readonly ResourceUse[] | undefined;
  readonly settings?: Settings | undefined;
  /** Absent in Go etcd and in releases before 2.0. */
  readonly security?: SecurityView | undefined;
  /** Absent in Go etcd and in releases before 1.5. Read it with `uptimeOf`. */
  readonly uptimeSeconds?: number | undefined;
  /** When its process started, in Unix seconds by its own clock. Only its metrics give this. */
  readonly startedSeconds?: number | undefined;
}

/** The values that should be the same on all members, by flag. One that is not known is absent. */
export type Settings = Readonly<Partial<Record<"quota-backend-bytes" | "auth-token" | "election-timeout", string>>>;

export interface SecurityView {
  /** A port without TLS, or with a certificate that the member has made itself, is absent. */
  readonly client?: PortTrust | undefined;
  readonly peer?: PortTrust | undefined;
  /** It listens for peers beyond loopback, without TLS or with `--peer-auto-tls`. */
  readonly isPeerPortOpen: boolean;
}

/** What a new connection to a port would meet. */
export interface PortTrust {
  /** The certificates in its CA file. Absent without one. */
  readonly authorities?: SetSummary | undefined;
  /** The serial numbers on its revocation list. Absent if it verifies no certificates, or cannot read the list. */
  readonly revoked?: SetSummary | undefined;
  /** The authority of its own certificate, with a fingerprint if the CA file has it. Absent for a self-signed one. */
  readonly issuer?: { readonly name: string; readonly fingerprint?: string | undefined } | undefined;
}

/** It lets sets be compared without showing their elements. */
export interface SetSummary {
  readonly count: number;
  readonly digest: string;
}

export interface LogView {
  /** The last entry that is on its disk, whether or not it is committed. */
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** For how many election timeouts it has been running without a leader. */
  readonly leaderlessTimeouts: number;
}

export interface PreferenceView {
  /** Its `--leader-priority`. */
  readonly priority: number;
  /** Priorities are ignored, because an operator has moved the leader. */
  readonly isHeld: boolean;
  /** On the leader: why it does not hand over, by the id of each voter with a higher priority. */
  readonly reasons: Readonly<Record<string, string>>;
}

export interface ReplicaView {
  /** How long its last linearizable read took, or for how long it has been trying to make one. */
  readonly lagSeconds: number;
  /** Set while it serves no clients for lack of this. */
  readonly shortage?: "disk" | "memory" | undefined;
}

/** All figures count from the member's start. */
export interface BackupView {
  /** A continuous backup runs only while the member is the leader. */
  readonly kind: "continuous" | "scheduled";
  /** Since the last success; absent before the first. */
  readonly ageSeconds?: number | undefined;
  /** Since the continuous backup last had all changes. */
  readonly lagSeconds: number;
  /** The last scheduled backup failed, or the latest state is not known to be restorable from the continuous one. */
  readonly isFailing: boolean;
  /** Of the last failure, until the next success; such as `ECONNREFUSED` or `AccessDenied`. Not every failure has one. */
  readonly errorCode?: string | undefined;
  /** Why a restore would not take the member's history, although its files are intact. */
  readonly obstacle?:
    | {
        readonly kind:
          | "waiting"
          | "undecided"
          | "not-current"
          | "restore-choice"
          | "restore-store"
          | "restore-identity"
          /** The member follows, and its store does not show the leader's history. */
          | "other-store";
        readonly history: string;
      }
    | undefined;
  /** Digests of `--backup-url` and `--backup-recipient`. */
  readonly settings?: { readonly store: string; readonly recipients: string } | undefined;
  /** Of a leader whose continuous backup has begun. The id of its journal, in decimal digits, is in the files that it writes. */
  readonly writer?: { readonly history: string; readonly journalId: string } | undefined;
  /** How often a check of hashes has outvoted the member. */
  readonly outvotedCount?: number | undefined;
  readonly failures: number;
  readonly revision: number;
  readonly bytes: number;
}

export interface AutoMembershipView {
  /** The number of voters that this member is configured for. */
  readonly clusterSize: number;
  /** On the leader: why the next step is held back, as a sentence that names nobody. */
  readonly waitingFor?: string | undefined;
  /** The same for programs. */
  readonly waitingCode?: "learner-limit" | "other" | undefined;
  /** The latest steps that this member has taken since it started, oldest first. */
  readonly steps: readonly MembershipStep[];
  /** Earlier releases give none. */
  readonly rivals?: readonly Rival[] | undefined;
  /** A follower asks only the founders. */
  readonly mismatches?: readonly JoinMismatch[] | undefined;
  /** It has a new peer URL, which the member list does not have yet. */
  readonly isMoving?: boolean | undefined;
}

/** A setting in which another member differs from the reporting one. Anybody may read this, so it holds no value or digest. */
export interface JoinMismatch {
  readonly memberId: string;
  readonly setting: "join-token" | "cluster-name";
}

/** A process with the same join token that does not fit into the reporting member's cluster. */
export interface Rival {
  /**
   * `other-cluster`: it has another cluster id. `split`: it has the same one, but runs apart. `duplicate`: it runs under
   * the reporting member's id. `held`: it has a member's files at another URL, and takes no part.
   */
  readonly kind: "other-cluster" | "split" | "duplicate" | "held";
  /** It waits, and serves no client. */
  readonly isHeld?: boolean | undefined;
  readonly memberId: string;
  readonly clusterId: string;
}

export type MembershipStepKind =
  | "found"
  | "join"
  | "set-aside"
  | "add-learner"
  | "promote"
  | "remove-replaced"
  | "remove-dead"
  | "remove-surplus"
  | "remove-learner";

export interface MembershipStep {
  /** Milliseconds since the Unix epoch. */
  readonly time: number;
  /** A `MembershipStepKind`, or a step of a later release. */
  readonly step: string;
  /** The member that the step concerns. */
  readonly memberId: string;
  /** Empty when it is unknown or redacted. */
  readonly name: string;
}

/**
 * `waiting`: no peer has sent a copy yet. `unsupported`: the healthy peers are Go etcd or an earlier release. That and
 * `no-healthy-peer` need an operator.
 */
export type RepairState = "waiting" | "copying" | "unsupported" | "no-healthy-peer";

/** The result of a request to the member itself. */
export type Probe =
  /** A Go member responds at its peer port, but gives no view. */
  | { readonly kind: "responded"; readonly view?: MemberView | undefined; readonly error?: undefined }
  /** `code` is an `AbsenceCode`. Read it with `absenceOf`, since a later release may send another. */
  | {
      readonly kind: "failed";
      readonly view?: undefined;
      readonly error: string;
      readonly code?: string | undefined;
      /** A process with a member's files has responded, but is still starting. */
      readonly hasFiles?: boolean | undefined;
    }
  /** It has never started, or `etcd console` does not know its address. */
  | { readonly kind: "unstarted" | "skipped"; readonly view?: undefined; readonly error?: undefined };

export interface ReportedMember extends ClusterMember {
  readonly probe: Probe;
  /** Added by the console: the last view that it received from the member, which may have stopped responding. */
  readonly lastView?: MemberView | undefined;
}

export interface ClusterReport {
  readonly clusterId: string;
  /** The member that handles the page's requests. */
  readonly servedBy: string;
  /** The report comes from `etcd console`, not from a member. */
  readonly isProxied: boolean;
  /** Names, URLs and error messages have been left out. */
  readonly isRedacted: boolean;
  readonly members: readonly ReportedMember[];
  /** Processes that have responded, and that are not in the member list. */
  readonly outsiders?: readonly ReportedMember[] | undefined;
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

/** Its name with its client URL. Without a sign-in the name is only an id, and after a restore two processes may share it. */
export function nameAndUrlOf(member: ClusterMember): string {
  const [url] = member.clientUrls;
  return url === undefined ? nameOf(member) : `${nameOf(member)} (${url})`;
}

/** In whole seconds. `nowMs` is the reader's Unix time, which counts only where the member gives no uptime itself. */
export function uptimeOf(view: MemberView | undefined, nowMs: number): number | undefined {
  const { uptimeSeconds, startedSeconds } = view ?? {};
  if (uptimeSeconds !== undefined || startedSeconds === undefined) return uptimeSeconds;
  return Math.max(0, Math.floor(nowMs / 1000 - startedSeconds));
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

/** A survey tries at most so many of the URLs that members advertise. Clusters have up to nine members, with one or two each. */
export const advertisedUrlsMax: number = 64;
