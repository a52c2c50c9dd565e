/** What an operator can do about a data directory that a member refuses: the last sentence of each such error. */

import { DiskError } from "../env.js";
import { WalError } from "./wal/errors.js";

const guide = "docs/incidents/start.md";
const replace = 'if the other members have a quorum, replace this member ("etcdctl member replace")';
const beforeAdvice = ". No data was deleted. To recover: ";
/** A survivor has later writes than any backup. */
const otherwise =
  'if their quorum is lost for good, run "etcdctl recover" on one that has its data; otherwise restore a backup ("etcdutl snapshot restore")';

/** The way out when this member's data cannot be used. */
export const replaceOrRestore: string = `${replace}; ${otherwise}; see ${guide}`;

/** The same when the log is lost and the database may be intact. */
export const replaceOrKeepDatabase: string =
  `${replace}; ${otherwise}, or a snapshot of this database ("etcdutl snapshot save --without-wal"); ` + `see ${guide}`;

/** An I/O error may pass, so only the operator gives the files up. */
const retryOrReplace =
  "check the disk and start the member again. If the error stays, a member with --join rejoins a cluster that has a " +
  `quorum once you move its data directory and the files in any --wal-dir elsewhere. In other cases: ${replaceOrKeepDatabase}`;

/** The way out when the data is consistent, but the member has forgotten what it told the others. */
export const replaceOrForce: string =
  `${replace}; ${otherwise}, or accept the loss of committed writes with --force-new-cluster or ` +
  `--unsafe-rejoin; see ${guide}`;

/** The way out of a cluster of etcd 3.5 or older. */
export const upgradeFirst: string =
  "upgrade every member of Go etcd to 3.6 before you move any to etcd-ts; see docs/operations/move.md";

/** The way out for a learner whose leader still counts on the entries that it has lost. `id` is hexadecimal. */
export function addLearnerAgain(id: string, { replica }: { readonly replica?: boolean | undefined }): string {
  return (
    `run "etcdctl member remove ${id}" and "etcdctl member add NAME --learner --peer-urls=URL", move the data directory ` +
    `and the files in any --wal-dir elsewhere, and start the member with the printed settings${replica ? " and --replica" : ""}`
  );
}

/** The way out when a member with `--join` finds another log in `walDir` than the one that its database names. */
export function rejoinOrUnmount(walDir: string): string {
  return (
    "check that --wal-dir is this member's own directory and no other member's, and that its device is mounted. " +
    "If the device was missing at an earlier start, the member has rejoined with a new log, which the mount now " +
    "hides. If the other members have a quorum, move the files in " +
    `${walDir} elsewhere and start the member, which then rejoins by itself. Otherwise unmount the device and start ` +
    `the member on the hidden log; see ${guide}`
  );
}

/** The way out when the leader lacks entries that this member knows to be committed. */
export const saveAndReplace: string =
  "other members were started on older copies of their data, or were restored, so this member may have writes that the " +
  `cluster has lost. Save them ("etcdutl snapshot save"). Then, ${replace}; see ${guide}`;

/** The way out when CURRENT does not name any of the databases `names` in the directory `member`. */
export function pointCurrent(member: string, names: readonly string[]): string {
  if (names.length === 0) return replaceOrRestore;
  const name = names.length === 1 ? names[0] : "the name of the live one";
  return `write ${name} into ${member}/CURRENT and start the member, which checks it against the log; see ${guide}`;
}

/** One line: what was found, then what to do about it. */
export function withAdvice(finding: string, advice: string = replaceOrRestore): string {
  return finding + beforeAdvice + advice;
}

export function withoutAdvice(message: string): string {
  return message.split(beforeAdvice)[0] as string;
}

/** Whether a segment of the log cannot be read. A failed write does not count, because the records are still there. */
function isUnreadableWal(error: unknown): error is DiskError {
  return (
    error instanceof DiskError && error.operation === "read" && error.code === "EIO" && error.path.endsWith(".wal")
  );
}

/** Adds the advice to the error of a damaged log; returns any other error as it is. */
export function explainWalError(error: unknown): unknown {
  if (isUnreadableWal(error)) {
    error.message = withAdvice(error.message, retryOrReplace);
  } else if (error instanceof WalError && !["locked", "exists", "missing"].includes(error.code)) {
    error.message = withAdvice(error.message, replaceOrKeepDatabase);
  }
  return error;
}
