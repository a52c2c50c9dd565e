/** Connects `--backup-url` to a member. The backup package is loaded only when the flag is set. */

import type { RecoveryFacts } from "@etcd-ts/api";
import type { ContinuousOptions, LifeObserver, Provenance, Repository } from "@etcd-ts/backup";
import { forgetForcedStart, noteBackup, readProvenance } from "../bootstrap/restored-history.js";
import { backupView } from "../cluster-report/member-view.js";
import { probeTimeoutMs } from "../cluster-report/report.js";
import { probePeer } from "../cluster-report/survey.js";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { BackupPeers, type BackupPeersPorts } from "../maintenance/backup-peers.js";
import { BackupShipper } from "../maintenance/backup-shipper.js";
import { memoryPlan } from "../maintenance/memory-plan.js";
import { memoryLimitsOf } from "../maintenance/memory-quota.js";
import type { Member } from "../member/member.js";
import { trustedOwnClient } from "../rpc/trusted-own-client.js";

export interface MemberBackup {
  /** The member holds the lock of its data directory. */
  start(member: Member): Promise<void>;
  stop(): Promise<void>;
  /** What the store shows of the cluster. It rejects if the store does not respond in time. */
  lastLife(member: Member): Promise<RecoveryFacts["backups"]>;
}

/** Checks the URL and the recipients, but does not contact the store: one that is absent must not prevent a start. */
export async function openContinuousBackup(
  { disk, network, process }: Pick<Env, "disk" | "network" | "process">,
  config: MemberConfig,
  fullIntervalMs: number,
): Promise<MemberBackup | undefined> {
  const { backupUrl, backupRecipients: recipients, backupRetentionMs: keptMs, dataDir, memory } = config;
  if (backupUrl === "") return undefined;
  const backups = await import("@etcd-ts/backup");
  // The directory for temporary files may be read-only, or in memory.
  const scratchParent = memory ? undefined : `${dataDir}/backup-scratch`;
  const { partBytes, memoryBytes } = bufferSizesOf(process, config);
  const repositoryOptions = { recipients, scratchParent, hasUnnamedScratch: true, partBytes };
  const repository = await backups.Repository.open(backupUrl, repositoryOptions).catch(refuseUrl);
  let releases: readonly (() => void)[] = [];
  const release = (): void => {
    for (const each of releases) each();
  };
  let shipper: BackupShipper | undefined;
  let peers: BackupPeers | undefined;
  let isStopped = false;
  return {
    start: async (member) => {
      if (scratchParent !== undefined) {
        await disk.remove(scratchParent);
        await disk.makeDirectory(scratchParent);
      }
      const client = trustedOwnClient(member, config);
      const provenance = await readProvenance(disk, `${dataDir}/member`);
      // The member may have been removed and closed meanwhile.
      if (isStopped) return;
      const past = trackProvenance(disk, member, `${dataDir}/member`, provenance);
      const options = {
        ...{ fullIntervalMs, keptMs, replaces: config.backupAbandonedHistories },
        restoredAtMs: member.membership.lastRestore?.timeMs,
        buffer: { ...backups.bufferDefault, memoryBytes },
        isDeposed: () => isDeposed(member),
        member: writerName(config),
        restoreSettings: restoreSettingsOf(config),
        // A member in memory is another cluster at each start.
        newHistory: memory ? "allow" : "same-cluster",
      } as const;
      shipper = new BackupShipper({
        member,
        settings: { store: backups.storeDigestOf(backupUrl), recipients: repository.recipientId },
        create: (listener) => {
          const known = { ...past.provenance(), leaderJournalId: peers?.leaderJournalId };
          return new backups.ContinuousBackup(client, repository, { ...options, ...known, listener });
        },
        journalId: () => member.journal.id,
        started: past.started,
        close: async () => {
          await repository.close();
          if (scratchParent !== undefined) await disk.remove(scratchParent);
        },
      });
      // The leader also reads `--restore-from`, to check that it keeps up.
      const directories = [backupUrl, config.restoreFrom].flatMap((url) => backups.directoryAt(url) ?? []);
      releases = directories.map(backups.isolateDirectory);
      peers = backupPeersOf(network, member, shipper, (id) => backups.readSignOfLife(repository.store, id, undefined));
      shipper.start();
      peers.start();
    },
    lastLife: await lastLifeIn(repository),
    stop: () => {
      isStopped = true;
      peers?.stop();
      return shipper?.stop().finally(release) ?? repository.close();
    },
  };
}

/** Keeps `first` and the files that it was read from up to date. Call `started` when the store has a history of the cluster. */
function trackProvenance(
  disk: Env["disk"],
  member: Member,
  directory: string,
  first: Provenance,
): { provenance(): Provenance; started(history: string): void } {
  let provenance = first;
  // Another leader takes the cluster's first backup, so this member must not begin a history when it leads again.
  whenDeposed(member, () => {
    if (provenance.isForced !== true) return;
    provenance = { ...provenance, isForced: false };
    forgetForcedStart(disk, directory).catch((error: unknown) => warnOfNote(member, error));
  });
  return {
    provenance: () => provenance,
    started: (history) => {
      provenance = { ...provenance, isForced: false, lastHistory: history };
      noteBackup(disk, directory, history).catch((error: unknown) => warnOfNote(member, error));
    },
  };
}

function backupPeersOf(
  network: Env["network"],
  member: Member,
  shipper: BackupShipper,
  signOf: BackupPeersPorts["signOf"],
): BackupPeers {
  return new BackupPeers({
    member,
    signOf,
    viewOf: async (id) => {
      if (id === member.memberId) return backupView(member);
      const peer = member.membership.members().find((each) => each.id === id);
      return peer && (await probePeer(network, peer)).view?.backup;
    },
    missed: (miss) => shipper.noteMiss(miss),
    takeFull: (reason) => shipper.takeFull(reason),
  });
}

async function lastLifeIn(repository: Repository): Promise<MemberBackup["lastLife"]> {
  const backup = await import("@etcd-ts/backup");
  const observer = new backup.LifeObserver(repository);
  return (member) => readLastLife(observer, member);
}

function readLastLife(observer: LifeObserver, { clock, clusterId }: Member): Promise<RecoveryFacts["backups"]> {
  const limit = new AbortController();
  return new Promise((resolve, reject) => {
    // A call to a mount that hangs ignores the signal.
    const timer = clock.setTimer(probeTimeoutMs, () => {
      limit.abort();
      reject(new Error(`no response within ${probeTimeoutMs} ms`));
    });
    void observer
      .look({ clusterId, clock }, limit.signal)
      .then(resolve, reject)
      .finally(() => timer.cancel());
  });
}

/** Three uploads can run at once: new changes, merged ones and a full backup. Changes fill one segment while another is shipped. */
function bufferSizesOf(
  process: Env["process"],
  { memoryLimitBytes }: MemberConfig,
): { readonly partBytes: number; readonly memoryBytes: number } {
  const { backupBytes } = memoryPlan(memoryLimitsOf(process, memoryLimitBytes)?.totalBytes);
  return { partBytes: backupBytes / 4, memoryBytes: backupBytes / 8 };
}

function refuseUrl(error: Error): never {
  throw new BootstrapError(`cannot use --backup-url: ${error.message}`);
}

function isDeposed({ leader, memberId }: Member): boolean {
  return leader !== 0n && leader !== memberId;
}

/** Calls `listener` whenever another member becomes the leader, and at once if one leads already. */
function whenDeposed(member: Member, listener: () => void): void {
  const check = (): void => {
    if (isDeposed(member)) listener();
  };
  member.onLeaderChange(check);
  check();
}

/** A full disk must not stop the backups. */
export function warnOfNote({ logger }: Member, error: unknown): void {
  logger.log("warn", "failed to note the backup history in the data directory", { error: String(error) });
}

/** A drill may have the same names as the cluster that it copies, so the address is added. */
export function writerName({ name, advertiseClientUrls: [url] }: MemberConfig): string {
  return url === undefined ? name : `${name} at ${url.text}`;
}

function restoreSettingsOf(config: MemberConfig): ContinuousOptions["restoreSettings"] {
  if (!config.restoreFrom) return undefined;
  return {
    otherLocation: config.restoreFrom === config.backupUrl ? undefined : config.restoreFrom,
    history: config.restoreHistory || undefined,
    isEarlierState: Boolean(config.restoreRevision || config.restoreTime),
    identityFile: config.restoreIdentityFile || undefined,
  };
}
