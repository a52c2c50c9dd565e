/**
 * The files of a backup directory, as their names describe them. A listing alone gives the histories, their chains and
 * their gaps. A file never changes once it has its name.
 *
 * Backup format 2: `TIME-CLUSTER-HISTORY-INDEX-KIND-REVISIONS.EXTENSION`
 *
 *     20261223T120000.000Z-cdf818194e3a8c32-3f9a01bc-1260-full-1234.db              a snapshot at Raft index 1260
 *     20261223T120000.000Z-cdf818194e3a8c32-3f9a01bc-1260-state-1234.pb             leases, users... before that snapshot
 *     20261223T130000.000Z-cdf818194e3a8c32-3f9a01bc-1260-1330-changes-1235-1300.pb entries 1261 to 1330
 *     20261223T140000.000Z-cdf818194e3a8c32-3f9a01bc-1330-1332-changes-1300.pb      the same, without a new revision
 *
 * Files are linked by their positions, not by their names or checksums, so one file can replace a run of smaller ones.
 * They may overlap: all members apply the same entries, so two files of one history agree on what both have.
 * Further extensions (`.pb.gz.age`) name encodings of the whole file. Such a file has its place in the catalogue, and
 * a version that does not know the encoding says so when the file is needed.
 *
 * Backup format 1 names neither cluster nor index: `20261223T120000Z-full-1234.db`, `20261223T130000Z-changes-1235-1300.pb`.
 */

import { basename } from "node:path";
import type { CancelSignal } from "@etcd-ts/client";

export interface BackupFile {
  readonly path: string;
  readonly takenAt: Date;
  /**
   * The file's first revision. It is 0 for a full backup, which has every revision since the last compaction. It is
   * `last + 1` when the file has changes but no new revision.
   */
  readonly first: number;
  readonly last: number;
  readonly sizeBytes: number;
  /** It is undefined in backup format 1. */
  readonly origin?: FileOrigin | undefined;
  /** It is undefined when `path` is a plain local file. */
  readonly content?: FileContent | undefined;
}

/** The decoded content of a file that is remote, compressed or encrypted. */
export interface FileContent {
  /** Counts the file among those that will be downloaded. */
  expect(): void;
  stream(signal?: CancelSignal): AsyncIterable<Uint8Array>;
  /** Returns the path of a copy in clear, which is made once. */
  localPath(signal?: CancelSignal): Promise<string>;
  /** Works like `localPath`, but the copy may be encrypted (scratch.ts). */
  scratchPath?(signal?: CancelSignal): Promise<string>;
}

/** Where in which cluster's history a file belongs. */
export interface FileOrigin {
  readonly clusterId: bigint;
  readonly history: string;
  /** The Raft index that a changes file continues from; `index` in the other kinds. */
  readonly previousIndex: number;
  /** The last Raft entry that the file reflects. */
  readonly index: number;
}

export type FileKind = "full" | "state" | "changes";

export interface NamedFile extends BackupFile {
  readonly kind: FileKind;
}

export type FileDescription = Omit<NamedFile, "path" | "sizeBytes">;

const stamp = String.raw`(?<stamp>\d{8}T\d{6}(?:\.\d{3})?Z)`;
const origin = String.raw`(?<cluster>[0-9a-f]{1,16})-(?<history>[0-9a-f]{8})-(?:(?<previous>\d+)-)?(?<index>\d+)`;
const content = String.raw`(?<kind>full|state|changes)-(?:(?<first>\d+)-)?(?<last>\d+)\.(?<extension>db|pb)`;
const namePattern = new RegExp(String.raw`^${stamp}-(?:${origin}-)?${content}(?<encodings>(?:\.(?:gz|zst|age))*)$`);

/** Returns undefined when it is not the name of a backup file. */
export function parseFileName(name: string): FileDescription | undefined {
  const groups = namePattern.exec(name)?.groups;
  if (groups === undefined) return undefined;
  const { stamp = "", cluster, history, previous, index, first, extension, encodings } = groups;
  const kind = groups["kind"] as FileKind;
  const last = Number(groups["last"]);
  const takenAt = new Date(stamp.replace(/^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)/, "$1-$2-$3T$4:$5:"));
  if (Number.isNaN(takenAt.getTime()) || (kind === "full") !== (extension === "db")) return undefined;
  const described = { kind, takenAt, first: kind === "changes" ? Number(first ?? last + 1) : 0, last };
  if (history === undefined) return kind === "state" || encodings !== "" ? undefined : described;
  const indexes = { previousIndex: Number(previous ?? index), index: Number(index) };
  return { ...described, origin: { clusterId: BigInt(`0x${cluster}`), history, ...indexes } };
}

/** Returns the name in backup format 2. */
export function fileNameOf(file: FileDescription & { readonly origin: FileOrigin }): string {
  const { kind, takenAt, first, last, origin } = file;
  const isChanges = kind === "changes";
  return [
    takenAt.toISOString().replace(/[-:]/g, ""),
    origin.clusterId.toString(16),
    origin.history,
    ...(isChanges ? [origin.previousIndex] : []),
    origin.index,
    kind,
    ...(isChanges && first <= last ? [first] : []),
    `${last}.${kind === "full" ? "db" : "pb"}`,
  ].join("-");
}

/** Returns the path of a local copy that `openFile` of scratch.ts can read. */
export function copyOf(content: FileContent, signal: CancelSignal | undefined): Promise<string> {
  return content.scratchPath?.(signal) ?? content.localPath(signal);
}

export function nameOf({ path }: Pick<BackupFile, "path">): string {
  return basename(path);
}

/** A position in a history, without the term. */
export interface Place {
  readonly revision: number;
  readonly index: number;
}

/**
 * Orders by revision, and within a revision by Raft index. The index alone would not do: polled changes have only a lower
 * bound of it, which differs from writer to writer.
 */
export function comparePlaces(left: Place, right: Place): number {
  return left.revision - right.revision || left.index - right.index;
}

export function endOf({ last, origin }: BackupFile): Place {
  return { revision: last, index: origin?.index ?? 0 };
}

/** Returns the place that a changes file continues from. The other kinds start where they end. */
export function startOf({ first, last, origin }: BackupFile): Place {
  return { revision: first === 0 ? last : first - 1, index: origin?.previousIndex ?? 0 };
}

/** Whether the place lies between the file's start and its end, both included. */
export function covers(file: BackupFile, place: Place): boolean {
  return (
    file.origin !== undefined && comparePlaces(startOf(file), place) <= 0 && comparePlaces(place, endOf(file)) <= 0
  );
}

/** Whether `file` has a later state than `other`; both are of one history. */
export function isLater(file: BackupFile, other: BackupFile): boolean {
  if (file.origin !== undefined) return other.origin === undefined || comparePlaces(endOf(file), endOf(other)) > 0;
  return other.origin === undefined && file.takenAt > other.takenAt && (file.first === 0 || file.last > other.last);
}

export function totalBytesOf(files: readonly BackupFile[]): number {
  return files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
}
