/**
 * Backups of etcd clusters, ours or Go's, in a directory or an object store: full ones, then only the changes since, and any revision of
 * theirs back as the rows of a database.
 */

export { chainsIn, type Gap, type History, highestRevisionIn, historiesIn, lastRevision } from "./catalogue.js";
export { ContinuousBackup } from "./continuous/continuous-backup.js";
export type { ContinuousListener, ContinuousOptions } from "./continuous/options.js";
export { bufferDefault } from "./continuous/options.js";
export { LifeObserver } from "./current/last-life.js";
export { readSignOfLife } from "./current/objects.js";
export { type Presence, presenceAfter } from "./current/presence.js";
export { readStanding, type Standing } from "./current/standing.js";
export { setCurrentHistory } from "./current/write-record.js";
export { BackupError, OtherHistoryError } from "./error.js";
export { isolateDirectory } from "./files.js";
export { findFoundingBackup, refuseEarlierStore } from "./founding.js";
export { type HistoryReport, listBackups, type RestorableRange, verifyBackups } from "./inspect.js";
export { directoryAt, MissingObjectError, type ObjectStore, storeDigestOf } from "./object-store.js";
export { applyPrefixRestore, type KeyAction, type PrefixPlan, planPrefixRestore } from "./prefix-restore.js";
export { receiveSnapshot } from "./receive-snapshot.js";
export { type Backups, Repository, type RepositoryOptions } from "./repository.js";
export {
  eachRow,
  type FoundRestorePoint,
  findRestorePoint,
  type RestoreChoice,
  type RestorePoint,
  refusalToChoose,
} from "./restoring.js";
export { removeAllScratch } from "./scratch.js";
export { type BackupOptions, type BackupReport, CopyError, type TakenBackup, takeBackup } from "./take-backup.js";
export type { Provenance } from "./writer.js";
