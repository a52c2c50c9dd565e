/**
 * The codes with which a process says why it takes no part in the cluster, or why its leader adds no member. The diagnosis
 * decides by them.
 */

import type { ReportedMember } from "./cluster-state.js";

/**
 * - `waiting-to-join`: it runs with `--join`, and has no usable data.
 * - `old-log`: the same, and the log in its `--wal-dir` keeps it from restoring a backup.
 * - `backup-store`: it has no data, and its backup store keeps it from founding an empty cluster.
 * - `identity-in-doubt`: it has a member's files, but must not use them as things stand.
 * - `peer-url-taken`: another member has responded in its place.
 */
export type AbsenceCode = "waiting-to-join" | "old-log" | "backup-store" | "identity-in-doubt" | "peer-url-taken";

/** A peer port without a member sends the code in this header of its 503 responses. */
export const absenceHeader = "x-etcd-ts-absence";

// None of these sentences names anything, so a redacted report may have them.
export const waitingToJoin = "it runs without usable data, and waits to found or join a cluster";
export const waitingOnOldLog: string = `${waitingToJoin} (its --wal-dir has an old log, so it does not restore)`;
export const heldAtStart = "it takes no part in the cluster, because its identity is in doubt";
export const peerUrlTaken = "another member responds at its peer URL";

const absenceCodes: readonly AbsenceCode[] = [
  "waiting-to-join",
  "old-log",
  "backup-store",
  "identity-in-doubt",
  "peer-url-taken",
];

interface Absence {
  readonly code?: string | undefined;
  readonly error?: string | undefined;
}

/** The code that was sent, if this release knows it. */
export function absenceOf({ code }: Absence): AbsenceCode | undefined {
  return absenceCodes.find((known) => known === code);
}

export function waitsToJoin(absence: Absence): boolean {
  const code = absenceOf(absence);
  return code === "waiting-to-join" || code === "old-log" || code === "backup-store";
}

/** The member's process runs, but has lost its data. It cannot vote, and a restart does not help it. */
export function isWaiting({ probe }: ReportedMember): boolean {
  return waitsToJoin(probe);
}

/** The words are those of OpenSSL and of Go's TLS, which etcdctl and `etcd console` print for their own failed handshake. */
export function isCertificateRefused({ error = "" }: Absence): boolean {
  return /x509: |remote error: tls: |alert (unknown ca|[a-z ]*certificate)/.test(error);
}
