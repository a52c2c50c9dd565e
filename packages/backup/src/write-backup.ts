/** Writes one backup into a history. It gets its name only after it has been read back and found to be right. */

import type { FileHeader, Position, Proof, Timestamp, Uncertainty } from "@etcd-ts/api/backuppb";
import type { FileDescription, FileKind, FileOrigin, NamedFile } from "./backup-file.js";
import { type RecordVisitor, writeChangesFile } from "./changes-file.js";
import type { Capture } from "./compare.js";
import { publish, withPart } from "./directory.js";
import { stat } from "./files.js";
import { hashOf, type KeyHash } from "./key-hash.js";
import type { ReadableChain } from "./readable-chain.js";
import type { BackupSource, MemberJournal } from "./source-member.js";
import type { Timeline } from "./timeline.js";

/** One backup, but for its keys. */
export interface BackupContent {
  readonly history: string;
  readonly source: BackupSource;
  readonly journal: MemberJournal | undefined;
  /** Default: the first that `journal` has. */
  readonly firstTimestamp?: Timestamp | undefined;
  readonly takenAt: Date;
  readonly position: Position;
  readonly timeline: Timeline;
  /** The keys at `position` must have this hash. */
  readonly keyHash: KeyHash;
  readonly proof: Proof;
}

export interface Written {
  readonly file: NamedFile;
  readonly uncertainties: readonly Uncertainty[];
}

/** Resolves with undefined when the chain with these changes does not have the right hash; nothing is written then. */
export function writeChanges(
  directory: string,
  end: ReadableChain,
  content: BackupContent,
  eachRecord: (visit: RecordVisitor) => Promise<void>,
): Promise<Written | undefined> {
  const { position, timeline, keyHash } = content;
  const description = describe("changes", content, end.position);
  const hasKeys = position.revision > end.position.revision;
  return withPart(directory, async (path) => {
    await writeChangesFile(path, headerOf(content, end.position), timeline.changes, hasKeys ? eachRecord : undefined);
    const part = { ...description, path, sizeBytes: (await stat(path)).size };
    const restored = end.backup.withChanges([...end.backup.chain.changes, part]);
    await restored.stateIn(part);
    if ((await hashOf(restored, keyHash)) !== keyHash.hash) return undefined;
    return { file: await publish(directory, path, description), uncertainties: timeline.uncertainties };
  });
}

/** The snapshot comes first, so that a state file without one is proof of a loss. */
export function writeFull(
  directory: string,
  { snapshot }: Capture,
  content: BackupContent,
  previous: Position | undefined,
): Promise<Written> {
  return withPart(directory, async (path) => {
    await writeChangesFile(path, headerOf(content, previous), content.timeline.changes);
    const file = await publish(directory, snapshot.chain.full.path, describe("full", content, content.position));
    await publish(directory, path, describe("state", content, content.position));
    return { file, uncertainties: content.timeline.uncertainties };
  });
}

function describe(
  kind: FileKind,
  { history, source, takenAt, position }: BackupContent,
  previous: Position,
): FileDescription & { readonly origin: FileOrigin } {
  const origin = { clusterId: source.clusterId, history, previousIndex: previous.index, index: position.index };
  return { kind, takenAt, first: kind === "changes" ? previous.revision + 1 : 0, last: position.revision, origin };
}

function headerOf(content: BackupContent, previous: Position | undefined): FileHeader {
  const { history, source, journal, takenAt, position, timeline, keyHash, proof } = content;
  const last = { timeMs: takenAt.getTime(), position, isLate: false };
  const timestamps = (journal?.timestamps ?? []).filter(({ position: { index = 0 } = {} }) => {
    return (previous?.index ?? 0) < index && index <= position.index;
  });
  return {
    clusterId: source.clusterId,
    history,
    memberId: journal?.memberId ?? source.memberId,
    journalId: journal?.id ?? 0n,
    previous,
    end: position,
    hash: keyHash.hash,
    hashCompactRevision: keyHash.compactRevision,
    uncertainties: timeline.uncertainties,
    firstTimestamp: content.firstTimestamp ?? journal?.timestamps[0] ?? last,
    timestamps: [...timestamps, last],
    proof,
    keyedProof: undefined,
  };
}
