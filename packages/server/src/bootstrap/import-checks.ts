/**
 * Refuses a data directory of Go etcd that would not mean the same to this member. The checks run only at the import,
 * before any file of Go's is changed, so the former program starts on the directory again.
 */

import { emptyBytes, isV2MetadataRequest } from "@etcd-ts/api";
import { decodeInternalRaftRequest } from "@etcd-ts/api/etcdserverpb";
import { decodeConfChange } from "@etcd-ts/api/raftpb";
import { ConfChangeType, EntryType } from "@etcd-ts/raft";
import { faultOfRequest, type Membership } from "@etcd-ts/store";
import { BootstrapError } from "../config/bootstrap-error.js";
import { hexId } from "../peers/identity.js";
import { isRestoredWithoutElection } from "../storage/founding-term.js";
import { upgradeFirst, withAdvice } from "../storage/recovery-advice.js";
import type { LogContents } from "../storage/wal/log-reader.js";
import type { SnapshotMark } from "../storage/wal/messages.js";
import { isOlderLine, minClusterVersion, previousLine } from "../version.js";

export interface ImportedData {
  readonly dataDir: string;
  readonly membership: Pick<Membership, "clusterVersion" | "confState">;
  /** The database's applied index. */
  readonly index: number;
  readonly mark: SnapshotMark;
  /** The log after `mark`. */
  readonly log: Pick<LogContents, "entries" | "hardState">;
}

const startFormer = "start the former etcd again, which needs no conversion";

/**
 * Up to 3.5, the valid list of members is in the v2 store, which may also hold keys, and which is not imported. Such a
 * version could not use the directory after the import either. Throws `BootstrapError`.
 */
export function refuseOlderCluster(data: ImportedData): void {
  // Until the first election after a restore, the cluster version is that of the snapshot's cluster.
  if (isRestoredWithoutElection(data.log.hardState, data.mark) || !isOlderCluster(data)) return;
  const finding = `${data.dataDir} belongs to a cluster of etcd 3.5 or older, and only data of 3.6 and 3.7 can be imported`;
  const absent = "the cluster's version rises only while all members run, so start or remove those that are down";
  throw new BootstrapError(withAdvice(finding, `${startFormer}; ${absent}; ${upgradeFirst}`));
}

function isOlderCluster({ membership, index, log }: ImportedData): boolean {
  let version = membership.clusterVersion() ?? minClusterVersion;
  const requests = log.entries.filter(({ type }) => type === EntryType.normal);
  // A member that was killed may have the last change of the version in its log only.
  for (const { data = emptyBytes } of requests.filter((entry) => entry.index > index)) {
    if (isV2MetadataRequest(data) || faultOfRequest(data) !== undefined) continue;
    version = decodeInternalRaftRequest(data).clusterVersionSet?.ver ?? version;
  }
  if (version !== minClusterVersion) return isOlderLine(version, previousLine);
  return requests.some(({ data = emptyBytes }) => isV2MetadataRequest(data));
}

/**
 * Go etcd takes Raft's configuration from the log, and this member takes it from the database. Versions before 3.6 could
 * leave the two different (etcd issues 19557 and 20967), and this member would then count another quorum than its peers.
 * A member that an entry adds, promotes or removes is not compared, because the log does not say whether that change was
 * refused. Throws `BootstrapError`.
 */
export function refuseWrongMembers(data: ImportedData): void {
  const { mark, log } = data;
  const inLog = mark.confState;
  if (inLog === undefined || inLog.voters.length === 0) return;
  const inDatabase = data.membership.confState();
  const ids = new Set([inLog, inDatabase].flatMap(({ voters, learners }) => [...voters, ...learners]));
  for (const entry of log.entries.filter(({ type }) => type === EntryType.confChange)) {
    const { type, nodeId } = decodeConfChange(entry.data ?? emptyBytes);
    if (type !== ConfChangeType.updateNode) ids.delete(nodeId);
  }
  const wrong = [...ids].filter((id) => roleOf(id, inLog) !== roleOf(id, inDatabase));
  if (wrong.length === 0) return;
  const differences = wrong.map(
    (id) => `${hexId(id)} is ${roleOf(id, inDatabase)} in the database and ${roleOf(id, inLog)} in the log`,
  );
  const step = wrong.every((id) => roleOf(id, inLog) === "absent")
    ? 'run "etcdctl member remove" for each of these ids at its endpoint'
    : "replace this member, or restore a snapshot";
  const finding = `the members in ${data.dataDir} are inconsistent: ${differences.join(", ")}`;
  throw new BootstrapError(withAdvice(finding, `${startFormer}; then ${step}; see docs/operations/move.md`));
}

function roleOf(id: bigint, { voters, learners }: ReturnType<Membership["confState"]>): string {
  if (voters.includes(id)) return "a voter";
  return learners.includes(id) ? "a learner" : "absent";
}
