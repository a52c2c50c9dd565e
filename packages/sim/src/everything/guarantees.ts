/**
 * The boundary of what etcd-ts promises, as the run with everything on uses it. docs/faults.md has the same rows.
 *
 * The run causes a fault only while its `when` holds, and then requires its outcome:
 *
 * - `survived`: nothing acknowledged is lost, and the cluster becomes whole by itself.
 * - `restored`: the cluster comes back by itself from its backups, without the writes that were not backed up yet.
 * - `refused`: nothing wrong is served, and the cluster becomes whole by the steps that `doctor` prints.
 * - `detected later`: for a while something wrong may be served or reported. The condition says until when.
 */

import type { SimOptions } from "../options.js";

export type Outcome = "survived" | "restored" | "refused" | "detected later";

/** What the conditions look at. */
export interface Situation {
  /** Whether the members run with `--join`. */
  readonly joins: boolean;
  /** The cluster has its configured size, and all its members run. */
  readonly isComplete: boolean;
  readonly voters: number;
  /** Members whose database is damaged, whether they know it or not. */
  readonly damaged: number;
  readonly backsUp: boolean;
  /** A leader has reported a backup of this cluster. */
  readonly hasBackup: boolean;
  /** How often the cluster has been lost in this run. */
  readonly losses: number;
}

export interface Guarantee {
  readonly fault: string;
  readonly outcome: Outcome;
  /** The manual's words for `when`, and for the end of what is not detected. */
  readonly condition: string;
  /** The incidents of the run that cause it. Those of the network and of processes come from nemesis.ts. */
  readonly incidents: readonly IncidentKind[];
  when(situation: Situation): boolean;
}

export const incidentKinds = [
  "restart",
  "fail-one",
  "slow-file",
  "full-disk",
  "defragment",
  "clock-step",
  "days-pass",
  "damage",
  "damage-all",
  "upgrade",
  "wipe",
  "resize",
  "wipe-founder",
  "old-copy",
  "clone",
  "neighbour",
  "leftover-force",
  "lose-quorum",
  "restore",
  "start-empty",
  "store-outage",
  "lose-backup",
  "manual-backup",
  "disturb-clients",
  "exceed-quota",
  "replica-faults",
] as const;
export type IncidentKind = (typeof incidentKinds)[number];

/** Virtual milliseconds. */
export const deadlines = {
  /** From the end of all faults until the cluster is whole, before an operator asks `doctor`. */
  wholeMs: 40_000,
  /** From the moment that an outsider and the members can reach each other until it stops serving. */
  meetingMs: 15_000,
  /** How long a stop may take before the simulator ends the faults that may be holding it up. */
  stopMs: 10_000,

  /** From the loss of a backup file until the lag shows it. The store is listed once a minute. */
  listingMs: 65_000,
  /** What `doctor` and the backup lag may not have noticed yet. */
  reportMs: 4000,
  /** `doctor` accepts this backup lag. */
  lagMs: 60_000,
} as const;

/** The model keeps revisions in arrays, and each restore skips a billion. */
const lossesMax = 3;

const always = (): boolean => true;
const isIntact = ({ isComplete, damaged }: Situation): boolean => isComplete && damaged === 0;
const hasSpareVoter = (now: Situation): boolean => now.joins && isIntact(now) && now.voters >= 3;
const mayRestore = ({ hasBackup, losses }: Situation): boolean => hasBackup && losses < lossesMax;

export const guarantees: readonly Guarantee[] = [
  {
    fault: "Members crash, pause, lose power or are cut off, in any number",
    outcome: "survived",
    condition: "Writes need a majority of the voters. Disks must keep what they have synced.",
    incidents: ["restart", "fail-one"],
    when: always,
  },
  {
    fault: "A disk is slow or full, or a sync fails",
    outcome: "survived",
    condition: "A member that cannot write its WAL or its database exits. It can be started again once the disk works.",
    incidents: ["slow-file", "full-disk", "defragment"],
    when: always,
  },
  {
    fault: "The wall clock jumps",
    outcome: "survived",
    condition:
      "Leases are timed by the monotonic clock, which must run within 5% of the true rate. On a clock that runs fast, leases end early by as much.",
    incidents: ["clock-step", "days-pass"],
    when: always,
  },
  {
    fault: "Clients pause or are cut off, or somebody revokes their leases",
    outcome: "survived",
    condition:
      "A client may learn late that it has lost a lock. Only the writes that it guards with the lock's fence are safe.",
    incidents: ["disturb-clients"],
    when: always,
  },
  {
    fault: "Databases are damaged or lost on several members",
    outcome: "survived",
    condition:
      "One voter must keep an intact database until the others have been repaired from it. It must not be [too far behind them](incidents/damaged-data.md#the-only-healthy-member-is-behind).",
    incidents: ["damage"],
    when: ({ isComplete, voters, damaged }) => isComplete && voters - damaged >= 2,
  },
  {
    fault: "A volume is wiped, a WAL is lost, or you change the number of members",
    outcome: "survived",
    condition:
      "The members must run with `--join`. A majority of the voters must keep their WALs, and at least one founder must keep its data.",
    incidents: ["wipe", "resize"],
    when: ({ joins, damaged }) => joins && damaged === 0,
  },
  {
    fault: "`--force-new-cluster` is left in a member's settings, and the member restarts",
    outcome: "survived",
    condition:
      "The flag is [ignored](operations/go-members.md#ignoring---force-new-cluster) beside a running quorum, and if the last start had it too.",
    incidents: ["leftover-force"],
    when: (now) => isIntact(now) && now.voters >= 3,
  },
  {
    fault: "Another cluster, such as a test cluster, can reach yours or shares its backup store",
    outcome: "survived",
    condition:
      "The members must run with `--join`, and the two clusters must have [different names](operations/automatic-membership.md#several-clusters).",
    incidents: ["neighbour"],
    when: (now) => now.joins && isIntact(now),
  },
  {
    fault: "A replica is slow, frozen, far away, cut off, damaged or dead",
    outcome: "survived",
    condition: "The voters lose no write and no availability. The clients of that replica have to use another member.",
    incidents: ["replica-faults"],
    when: isIntact,
  },
  {
    fault: "The backup store is down or slow, or a manual backup runs beside the continuous one",
    outcome: "survived",
    condition: "The backup lag shows how many seconds of changes the backup store lacks.",
    incidents: ["store-outage", "manual-backup"],
    when: ({ backsUp }) => backsUp,
  },
  {
    fault: "All volumes are lost, and the members have `--restore-from`",
    outcome: "restored",
    condition:
      "The members restore the latest backup, and use no revision twice. The writes within the backup lag are lost.",
    incidents: ["restore"],
    when: mayRestore,
  },
  {
    fault: "A client exceeds a [quota](operations/quotas.md) on a prefix or a user",
    outcome: "refused",
    condition:
      "Each member checks the quota by itself. Writes that arrive at several members at once can together exceed it.",
    incidents: ["exceed-quota"],
    when: isIntact,
  },
  {
    fault: "A copy of a member starts with another peer URL",
    outcome: "refused",
    condition:
      "With `--join`, the copy waits and sends no Raft message. A copy of a sole voter does start, because it looks like that member after a move to a new address.",
    incidents: ["clone"],
    when: (now) => now.joins && isIntact(now) && now.voters >= 2,
  },
  {
    fault: "The database of every member is damaged",
    outcome: "refused",
    condition:
      "Damaged rows are never served. [Salvage](operations/salvage.md#salvage) what is intact, or restore a backup.",
    incidents: ["damage-all"],
    when: (now) => isIntact(now) && mayRestore(now),
  },
  {
    fault: "A majority of the volumes is lost",
    outcome: "refused",
    condition:
      "No write succeeds until an operator runs [`etcdctl recover`](incidents/quorum.md). That keeps every write in the best surviving log, and uses no revision twice.",
    incidents: ["lose-quorum"],
    when: (now) => hasSpareVoter(now) && now.losses < lossesMax,
  },
  {
    fault: "All volumes are lost, and members that take backups start empty",
    outcome: "refused",
    condition: "They wait until you restore the backups or [begin anew](operations/backup-tasks.md#begin-anew).",
    incidents: ["start-empty"],
    when: ({ joins, losses }) => !joins && losses < lossesMax,
  },
  {
    fault: "As many members as `--cluster-size`, with all founders, are empty while others have data",
    outcome: "detected later",
    condition:
      "That takes spares or a lowered size. If a member with data reaches the founders, they do not create a cluster. Nor do they if their backup store has a history. Otherwise they create a second, empty one, and `doctor` reports that as critical.",
    incidents: ["wipe-founder"],
    when: hasSpareVoter,
  },
  {
    fault: "A member starts as an old copy of itself, as after the rollback of its volume",
    outcome: "detected later",
    condition:
      "With `--join`, the member finds out when it reaches another member, unless it [looks as if it merely lags](internals/automatic-membership.md#old-copies).",
    incidents: ["old-copy"],
    when: hasSpareVoter,
  },
  {
    fault: "Data were damaged under a release without checksums",
    outcome: "detected later",
    condition:
      "The members find it when they next compare the hashes of their keys. Until then the wrong value may be served and backed up. A sole voter has nobody to compare with, and never finds it.",
    incidents: ["upgrade"],
    when: isIntact,
  },
  {
    fault: "A file disappears from the backup store",
    outcome: "detected later",
    condition: "The leader notices within a minute. The backup lag then grows until it has stored a new full backup.",
    incidents: ["lose-backup"],
    when: ({ hasBackup }) => hasBackup,
  },
];

export function isCovered(kind: IncidentKind, situation: Situation): boolean {
  return guarantees.some(({ incidents, when }) => incidents.includes(kind) && when(situation));
}

/** Those that are covered, and do something, in a healthy cluster of this kind. */
export function possibleIncidents({
  join,
  features = [],
  members,
  replicas,
}: Pick<SimOptions, "features" | "join" | "members" | "replicas">): readonly IncidentKind[] {
  const backsUp = features.includes("backup");
  const healthy = { isComplete: true, damaged: 0, losses: 0, backsUp, hasBackup: backsUp };
  const needs: Partial<Record<IncidentKind, boolean>> = {
    "fail-one": features.includes("sdk") && members >= 3,
    "disturb-clients": features.includes("sdk"),
    "replica-faults": replicas > 0,
    "wipe-founder": join === "one-url",
  };
  // A single member with `--join` may grow.
  const situation = { ...healthy, joins: join !== undefined, voters: join === undefined ? members : 3 };
  return incidentKinds.filter((kind) => needs[kind] !== false && isCovered(kind, situation));
}

/** Whether the cluster may need an operator afterwards. */
export function mayNeedOperator(kind: IncidentKind): boolean {
  return guarantees.some(({ incidents, outcome }) => incidents.includes(kind) && outcome !== "survived");
}

/** Who a member can reach as it starts on a volume that is not its current one. */
export type Contact = "all members" | "all but one" | "nobody";

/** Whether it has to know at once, so that it never serves as a second cluster. */
export function knowsAtOnce(contact: Contact): boolean {
  return contact !== "nobody";
}
