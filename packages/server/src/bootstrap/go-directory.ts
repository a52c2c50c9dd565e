/**
 * Converts our data directory into one that Go etcd can start from. The log already has Go's format. The database is
 * written in Go's format, and ours is removed only after that. Our member imports such a directory again at its next
 * start.
 *
 * Until the conversion, a directory in the place of Go's database file keeps a Go member from starting with missing or
 * outdated data, and a note says what to do.
 */

import { encodeUtf8, messageBytes } from "@etcd-ts/api";
import { encodeSnapshot, sizeSnapshot } from "@etcd-ts/api/raftpb";
import { encodeSnapshot as encodeSnapshotFile, sizeSnapshot as sizeSnapshotFile } from "@etcd-ts/api/snappb";
import type { Backend } from "@etcd-ts/store";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Disk } from "../env.js";
import type { MemberState } from "../member/member-parts.js";
import { v2Membership } from "../peers/v2-membership.js";
import { linkDatabase } from "../storage/backend/database-link.js";
import { currentDatabase, removeCurrent } from "../storage/backend/directory.js";
import { checkpointDirectory } from "../storage/checkpoint/checkpoint-files.js";
import { describeRecordedDamage, recordedDamage } from "../storage/data-record.js";
import { readPendingRestore, removePendingRestore } from "../storage/pending-restore.js";
import { savedJournalPath } from "../storage/saved-journal.js";
import type { ImageFacts } from "../storage/snapshot/database-image.js";
import { saveImage } from "../storage/snapshot/save-image.js";
import { findLatestMark } from "../storage/wal/log-reader.js";
import { Wal } from "../storage/wal/wal.js";
import { isOlderLine, previousLine } from "../version.js";
import { crashCountPath } from "./crash-counter.js";
import { liveDirectory } from "./find-database.js";
import { isImportOutdated, notePath } from "./outdated-import.js";
import { type OfflineEnv, withStoppedMember } from "./stopped-member.js";
import { hasPlan } from "./stored-plan.js";

const note = `This is the data directory of a member of etcd-ts. Go etcd starts from it after

  etcdutl convert --data-dir DIRECTORY [--wal-dir DIRECTORY]

with the member stopped. etcd-ts takes it over again by itself.
`;

/** Where Go's database was, before ours was made of it. */
const formerName = "db.imported";

/** Keeps Go's member from starting by mistake. Does nothing where that is done already. */
export async function markAsOurs(disk: Disk, dataDir: string): Promise<void> {
  const snap = `${dataDir}/member/snap`;
  if (await disk.exists(`${snap}/db/.`)) return;
  if (await disk.exists(`${snap}/db`)) {
    let former = `${snap}/${formerName}`;
    for (let n = 2; await disk.exists(former); n++) former = `${snap}/${formerName}-${n}`;
    await disk.rename(`${snap}/db`, former);
  }
  await disk.makeDirectory(`${snap}/db`);
  const current = await currentDatabase(disk, `${dataDir}/member`);
  if (current !== undefined) await linkDatabase(disk, `${dataDir}/member`, current);
  const file = await disk.open(notePath(`${dataDir}/member`), "write");
  await file.write(0, [encodeUtf8(note)]).finally(() => file.close());
}

/**
 * Returns the cluster version of the result. Rejects with `BootstrapError` when there is nothing to convert, or the member
 * runs.
 */
export async function convertToGo(env: OfflineEnv, config: MemberConfig): Promise<string | undefined> {
  const { disk } = env;
  const member = `${config.dataDir}/member`;
  const directory = await liveDirectory(disk, member);
  const walDirectory = config.walDir ?? `${member}/wal`;
  if (directory === undefined) {
    throw new BootstrapError(`${config.dataDir} is no data directory of etcd-ts: Go etcd may start from it as it is`);
  }
  if (await isImportOutdated(env, { memberDirectory: member, walDirectory })) {
    throw new BootstrapError(
      `${config.dataDir} has a database of Go etcd again, which a conversion would overwrite; if Go etcd does not start from it, start etcd-ts on it once, and then convert it`,
    );
  }
  // Go's format has no place for the finding.
  const finding = await recordedDamage(disk, directory);
  if (finding !== undefined) throw new BootstrapError(describeRecordedDamage(directory, finding));
  if ((await hasPlan(disk, member)) || (await readPendingRestore(disk, member))?.isExact === false) {
    throw new BootstrapError(
      `${config.dataDir} has an unfinished restore or recovery, whose revision jump Go etcd would leave out; start etcd-ts on it once, or restore it again with --for-go`,
    );
  }
  const snap = `${member}/snap`;
  await disk.makeDirectory(snap);
  const stopped = { config, scratchDirectory: `${snap}/tmp`, prepare: downgradeOnlyVoter };
  const clusterVersion = await withStoppedMember(env, stopped, async (image, membership) => {
    await saveImage(env, image, `${snap}/converted`, { hasChecksum: false });
    await markLog(env, walDirectory, image);
    await saveMark(env, snap, image, v2Membership(membership));
    return membership.clusterVersion();
  });
  await disk.remove(`${snap}/db`);
  // With the note, Go's file would count as put back, and a conversion that is interrupted could not be repeated.
  await disk.remove(notePath(member));
  await disk.syncDirectory(config.dataDir);
  await disk.rename(`${snap}/converted`, `${snap}/db`);
  await disk.syncDirectory(snap);
  await removeCurrent(disk, member);
  await removePendingRestore(disk, member);
  for (const path of [
    `${snap}/${formerName}`,
    `${member}/LOCK`,
    savedJournalPath(config.dataDir),
    checkpointDirectory(member),
    crashCountPath(member),
  ])
    await disk.remove(path);
  await disk.syncDirectory(config.dataDir);
  return clusterVersion;
}

/**
 * The only voter needs nobody's agreement to a downgrade, and may be unable to start for `etcdctl downgrade`. Go etcd 3.6
 * can then use the directory, and a later version raises the cluster version again once it leads.
 */
function downgradeOnlyVoter(backend: Backend, { machine, membership }: MemberState, memberId: bigint): void {
  const voters = membership.voters();
  if (voters.length !== 1 || voters[0]?.id !== memberId) return;
  if (!isOlderLine(previousLine, membership.clusterVersion() ?? previousLine)) return;
  membership.setClusterVersion(previousLine);
  backend.sealEntry(machine.applied.index, machine.applied.term);
}

/** Writes a snapshot record at the database's index. Go members up to 3.6 need the members as of that point. */
async function markLog(env: OfflineEnv, directory: string, { index, term, confState }: ImageFacts): Promise<void> {
  const mark = await findLatestMark(env.disk, env.digest, directory);
  if (mark.index >= index) return;
  const { wal } = await Wal.open(env, directory, mark);
  try {
    await wal.saveSnapshot({ index, term, confState });
  } finally {
    await wal.close();
  }
}

/**
 * Writes the snapshot record as a file of its own, without which Go members up to 3.6 read the log from its beginning.
 */
async function saveMark(
  { disk, digest }: OfflineEnv,
  directory: string,
  { index, term, confState }: ImageFacts,
  members: Uint8Array,
): Promise<void> {
  const snapshot = { data: members, metadata: { index, term, confState } };
  const data = messageBytes({ size: sizeSnapshot, encode: encodeSnapshot }, snapshot);
  const codec = { size: sizeSnapshotFile, encode: encodeSnapshotFile };
  const name = [term, index].map((part) => part.toString(16).padStart(16, "0")).join("-");
  const file = await disk.open(`${directory}/${name}.snap`, "write");
  await file.truncate(0);
  await file.writeAndSync(0, [messageBytes(codec, { crc: digest.crc32c(0, data), data })]);
  await file.close();
}
