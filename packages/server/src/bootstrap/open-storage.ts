/**
 * Opens the database and the write-ahead log of a member. Until both were checked against each other, no data is changed
 * or deleted; a start that is refused leaves the directory to the operator as it was.
 */

import { compareBytes } from "@etcd-ts/api";
import { RestoringIndex } from "@etcd-ts/store";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Database } from "../database.js";
import type { Env } from "../env.js";
import type { Live, MemberState } from "../member/member-parts.js";
import { loadRecordedDatabase, type RecordedDatabase } from "../quarantine/data-state-keeper.js";
import { linkDatabase } from "../storage/backend/database-link.js";
import { readOwner, writeOwner } from "../storage/backend/owner.js";
import type { CheckpointFacts } from "../storage/checkpoint/checkpointer.js";
import { loadCheckpoint } from "../storage/checkpoint/load-checkpoint.js";
import { describeRecordedDamage } from "../storage/data-record.js";
import { hasAppliedOnlyFounding } from "../storage/founding-term.js";
import { explainWalError } from "../storage/recovery-advice.js";
import { finishSwitch } from "../storage/snapshot/finish-switch.js";
import { databaseFacts } from "./database-facts.js";
import { findDatabase, type MemberDirectories } from "./find-database.js";
import { refuseMisplacedLog } from "./misplaced-log.js";
import { type LogOptions, type OpenedLog, openLog } from "./open-log.js";
import { retireOtherDatabases } from "./other-databases.js";
import { refusalOfImport } from "./outdated-import.js";
import { openAndRecover } from "./recovery-steps.js";
import { type RestoreParts, refuseNewerData, restoreState } from "./restore-state.js";

export interface StorageOptions extends Omit<RestoreParts, "backend"> {
  readonly log: LogOptions;
  makeLive(database: Database): Live;
}

export interface OpenedStorage {
  readonly live: Live;
  readonly state: MemberState;
  readonly log: OpenedLog;
  readonly recorded: RecordedDatabase;
  /** The index checkpoint that was loaded. */
  readonly checkpoint?: CheckpointFacts | undefined;
}

/** The caller holds the directory's lock. Nothing stays open when this rejects. */
export function openStorage(
  env: Env,
  config: MemberConfig,
  directories: MemberDirectories,
  options: StorageOptions,
): Promise<OpenedStorage> {
  return open(env, config, directories, options).catch((error: unknown) => {
    throw explainWalError(error);
  });
}

async function open(
  env: Env,
  config: MemberConfig,
  directories: MemberDirectories,
  options: StorageOptions,
): Promise<OpenedStorage> {
  const { memberDirectory, walDirectory } = directories;
  await finishSwitch(env, memberDirectory, walDirectory);
  const found = await findDatabase(env, directories);
  const live = options.makeLive(found.database);
  let log: OpenedLog | undefined;
  try {
    const recorded = await loadRecordedDatabase(env, found.directory);
    const { finding } = recorded.record;
    // It would remove the members that have the right data, and then be unable to serve.
    if (config.forceNewCluster && finding?.kind === "outvoted") {
      throw new BootstrapError(describeRecordedDamage(found.directory, finding));
    }
    const loaded = await loadCheckpoint(env, memberDirectory, live.backend, readOwner(live.database));
    const { backend } = live;
    const rows = loaded?.rows ?? new RestoringIndex();
    const state = restoreState(env, config, { ...options, backend, rows });
    const { membership } = state;
    refuseNewerData(live.backend, membership);
    const facts = databaseFacts(found, live.backend, membership);
    if (hasAppliedOnlyFounding(facts.applied)) await refuseMisplacedLog(env, config, facts.owner);
    const { owner } = facts;
    log = await openAndRecover({ env, ...directories, backend, owner, state, rows }, () => {
      const restored = {
        facts: { ...facts, applied: state.machine.applied },
        membership,
        isImported: found.isImported,
      };
      return openLog(env, directories, config, restored, options.log);
    });
    const { metadata, lastIndex } = log.wal;
    if (owner === undefined || compareBytes(owner, metadata) !== 0) await writeOwner(live.database, metadata);
    await found.accept();
    const linkError = await linkDatabase(env.disk, memberDirectory, found.directory);
    if (linkError !== undefined)
      env.logger.log("warn", "a copy of member/snap/db will have no data", { error: linkError.message });
    const hadOwner = owner !== undefined;
    await retireOtherDatabases(env, { memberDirectory, directory: found.directory, hadOwner, metadata, lastIndex });
    return { live, state, log, recorded, checkpoint: loaded?.facts };
  } catch (error) {
    // The first error is the one to report.
    await Promise.allSettled([log?.wal.close(), live.backend.close().then(found.abandon)]);
    if (found.outdated === undefined || !(error instanceof BootstrapError)) throw error;
    throw refusalOfImport(memberDirectory, found.outdated, error);
  }
}
