/**
 * The boundary of what etcd-ts promises, as the run with everything on uses it. docs/guarantees.md has the same table.
 *
 * The run causes a fault only while its `when` holds, and then requires its outcome:
 *
 * - `survived`: nothing acknowledged is lost, and the cluster becomes whole by itself.
 * - `refused`: nothing wrong is served, and the cluster becomes whole by the steps that `doctor` prints.
 * - `detected later`: for a while something wrong may be served or reported. The condition says until when.
 */

import type { SimOptions } from "../options.js";

export type Outcome = "survived" | "refused" | "detected later";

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
] as const;
export type IncidentKind = (typeof incidentKinds)[number];

/** Virtual milliseconds. */
export const deadlines = {
  /** From the end of all faults until the cluster is whole, before an operator asks `doctor`. */
  wholeMs: 40_000,
  /** From the moment that an outsider and the members can reach each other until it stops serving. */
  meetingMs: 15_000,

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
    condition: "A member that cannot write its log or its database stops, and starts again when it can.",
    incidents: ["slow-file", "full-disk", "defragment"],
    when: always,
  },
  {
    fault: "The wall clock steps",
    outcome: "survived",
    condition: "Monotonic clocks must run within 5% of the true rate, or leases end that much early.",
    incidents: ["clock-step", "days-pass"],
    when: always,
  },
  {
    fault: "Clients pause or are cut off, or somebody revokes their leases",
    outcome: "survived",
    condition: "A holder may learn late that it has lost a lock. Only writes under its fence are safe.",
    incidents: ["disturb-clients"],
    when: always,
  },
  {
    fault: "Databases are damaged or lost on several members",
    outcome: "survived",
    condition:
      "One voter must keep an intact database until the others are repaired, and be [able to catch up](operations/corruption.md#limits).",
    incidents: ["damage"],
    when: ({ isComplete, voters, damaged }) => isComplete && voters - damaged >= 2,
  },
  {
    fault: "A volume is wiped or a log is lost, or the size changes",
    outcome: "survived",
    condition: "With `--join`, while a majority of the voters keeps its logs and a founder keeps its data.",
    incidents: ["wipe", "resize"],
    when: ({ joins, damaged }) => joins && damaged === 0,
  },
  {
    fault: "`--force-new-cluster` stays set",
    outcome: "survived",
    condition: "With `--join`, if the member reaches enough voters for a quorum as it starts. Otherwise the flag acts.",
    incidents: ["leftover-force"],
    when: hasSpareVoter,
  },
  {
    fault:
      "A neighbour shares the join token, the CA, an address or the backup store, or was forced on a copy of a volume",
    outcome: "survived",
    condition:
      "With `--join`, if it has [another name](operations/automatic-membership.md#several-clusters). The cluster loses no member, write or quorum. A follower cannot renew leases while the leader's name leads it to the neighbour.",
    incidents: ["neighbour"],
    when: (now) => now.joins && isIntact(now),
  },
  {
    fault: "The backup store is down or slow, or a manual backup runs beside the continuous one",
    outcome: "survived",
    condition: "The lag shows what the store lacks.",
    incidents: ["store-outage", "manual-backup"],
    when: ({ backsUp }) => backsUp,
  },
  {
    fault: "A tenant exceeds its quota",
    outcome: "refused",
    condition: "Writers on several members can overshoot by what they have in flight.",
    incidents: ["exceed-quota"],
    when: isIntact,
  },
  {
    fault: "A member with another URL starts on a clone of a volume",
    outcome: "refused",
    condition: "It sends no Raft message. The volume of a sole voter is the exception, because that member may move.",
    incidents: ["clone"],
    when: (now) => now.joins && isIntact(now) && now.voters >= 2,
  },
  {
    fault: "The database of every member is damaged",
    outcome: "refused",
    condition: "Damaged rows are never served. Salvage the data, or restore a backup.",
    incidents: ["damage-all"],
    when: (now) => isIntact(now) && mayRestore(now),
  },
  {
    fault: "A majority of the volumes is lost",
    outcome: "refused",
    condition:
      "Nothing is written until an operator forces a new cluster, which loses what the survivor has not stored as committed. That can include writes from the last second before its crash.",
    incidents: ["lose-quorum"],
    when: (now) => hasSpareVoter(now) && now.losses < lossesMax,
  },
  {
    fault: "All volumes are lost, and the members have `--restore-from`",
    outcome: "survived",
    condition: "Except for the writes within the backup lag.",
    incidents: ["restore"],
    when: mayRestore,
  },
  {
    fault: "All volumes are lost, and the members start empty",
    outcome: "detected later",
    condition:
      "They found an empty cluster, which no member can know. Its backups never continue or replace the old ones.",
    incidents: ["start-empty"],
    when: ({ joins, losses }) => !joins && losses < lossesMax,
  },
  {
    fault: "Every founder is wiped while other members have data",
    outcome: "detected later",
    condition:
      "Refused if a member reaches the founders. Otherwise they found a second cluster, which `doctor` reports as critical.",
    incidents: ["wipe-founder"],
    when: hasSpareVoter,
  },
  {
    fault: "A member starts on an old copy of its volume",
    outcome: "detected later",
    condition:
      "With `--join`, as soon as it reaches a member. Until then the copy of a sole voter serves. A copy under a current id may look like a member that lags, and then writes that only it and the leader had can be lost.",
    incidents: ["old-copy"],
    when: hasSpareVoter,
  },
  {
    fault: "Data were damaged under a release without checksums",
    outcome: "detected later",
    condition:
      "When the members compare hashes. Until then the wrong value may be served and backed up. A sole voter cannot detect it.",
    incidents: ["upgrade"],
    when: isIntact,
  },
  {
    fault: "A file disappears from the backup store",
    outcome: "detected later",
    condition: "Within a minute. The lag then grows until a new full backup is stored.",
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
}: Pick<SimOptions, "features" | "join" | "members">): readonly IncidentKind[] {
  const backsUp = features.includes("backup");
  const healthy = { isComplete: true, damaged: 0, losses: 0, backsUp, hasBackup: backsUp };
  const needs: Partial<Record<IncidentKind, boolean>> = {
    "fail-one": features.includes("sdk") && members >= 3,
    "disturb-clients": features.includes("sdk"),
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
