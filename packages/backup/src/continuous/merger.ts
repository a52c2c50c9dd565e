/**
 * Replaces runs of small changes files by one: sixty seconds by a minute, sixty minutes by an hour. It works from local copies,
 * so it needs no download and no private key. The parts are removed only after the merged file is stored.
 */

import { dirname, join } from "node:path";
import type { FileHeader, StateChange, Uncertainty } from "@etcd-ts/api/backuppb";
import { fileNameOf, type NamedFile, totalBytesOf } from "../backup-file.js";
import { notHashed, type RecordVisitor, readRecords, readState, writeChangesFile } from "../changes-file.js";
import { openChecked, openUnchecked } from "../checksum.js";
import { BackupError } from "../error.js";
import { rm, stat } from "../files.js";
import { roomBytes } from "../free-space.js";
import type { Pacer } from "../pacer.js";
import type { Repository } from "../repository.js";
import type { Remover } from "./remover.js";

/** A file in the store, with its plain local copy. */
export interface ShippedFile {
  readonly local: NamedFile;
  readonly stored: NamedFile;
}

const levelCount = 2;
/** A run is merged early at this size, and a file of this size is not merged again. */
const runBytesMax = 32 << 20;
/** The local copies may take this share of the free space. Merging them takes up to three times as much. */
const roomShareMax = 1 / 8;

export class Merger {
  readonly #repository: Repository;
  readonly #runLength: number;
  /** Consecutive files by how often they have been merged, oldest first. */
  readonly #levels: ShippedFile[][] = Array.from({ length: levelCount }, () => []);
  readonly #remover: Remover;

  constructor(repository: Repository, remover: Remover, runLength: number) {
    this.#remover = remover;
    this.#repository = repository;
    this.#runLength = runLength;
  }

  /** The file continues the one that was added before. Its local copy is the merger's from now on. */
  async add(file: ShippedFile): Promise<void> {
    const [first = []] = this.#levels;
    first.push(file);
    // The member and the changes that wait need the disk more than the store needs fewer files.
    if (sizeOf(this.#levels.flat()) >= roomBytes(dirname(file.local.path)) * roomShareMax) return this.clear();
    // While merging fails, local copies must not pile up. The oldest files then stay as they are.
    if (first.length > 10 * this.#runLength || sizeOf(first) > 4 * runBytesMax) await removeLocal(first.splice(0, 1));
  }

  /** Merges what is due. One call at a time; `add` may be called meanwhile. */
  async merge(pacer: Pacer): Promise<void> {
    for (const [i, level] of this.#levels.entries()) {
      if (level.length < this.#runLength && sizeOf(level) < runBytesMax) continue;
      const run = level.splice(0);
      try {
        await this.#replace(run, this.#levels[i + 1], pacer);
      } finally {
        await removeLocal(run);
      }
    }
    await this.#remover.removeReplaced(pacer.signal);
  }

  /** The next file will not continue those that were added. */
  async clear(): Promise<void> {
    for (const level of this.#levels) await removeLocal(level.splice(0));
  }

  async #replace(run: readonly ShippedFile[], nextLevel: ShippedFile[] | undefined, pacer: Pacer): Promise<void> {
    if (run.length < 2) return;
    const local = await mergeFiles(
      run.map((file) => file.local),
      pacer,
    );
    let isKept = false;
    try {
      const stored = await this.#repository.upload(local, pacer.signal);
      this.#remover.addReplaced(run.map((file) => file.stored));
      if (nextLevel === undefined || local.sizeBytes >= runBytesMax) return;
      // After a run that was left as it is, the files of the next level are not consecutive.
      const last = nextLevel.at(-1)?.local;
      if (last !== undefined && last.origin?.index !== local.origin?.previousIndex)
        await removeLocal(nextLevel.splice(0));
      nextLevel.push({ local, stored });
      isKept = true;
    } finally {
      if (!isKept) await rm(local.path, { force: true });
    }
  }
}

/** Writes a changes file under its final name into a scratch directory. */
export async function writeScratchChanges(
  directory: string,
  header: FileHeader,
  changes: readonly StateChange[],
  eachRecord: (visit: RecordVisitor) => Promise<void>,
): Promise<NamedFile> {
  const { clusterId, history, previous, end, timestamps } = header;
  if (previous === undefined || end === undefined) throw new BackupError("a changes file needs two positions");
  const description = {
    ...({ kind: "changes", first: previous.revision + 1, last: end.revision } as const),
    takenAt: new Date(timestamps.at(-1)?.timeMs ?? 0),
    origin: { clusterId, history, previousIndex: previous.index, index: end.index },
  };
  const path = join(directory, fileNameOf(description));
  try {
    let last = previous.revision;
    const counted = (visit: RecordVisitor): Promise<void> =>
      eachRecord((record) => {
        if (record.main !== last + 1 && (record.main !== last || record.sub === 0)) {
          throw new BackupError(`revision ${record.main} does not follow revision ${last}`);
        }
        last = record.main;
        return visit(record);
      });
    await writeChangesFile(path, header, changes, counted, { isDurable: false });
    if (last !== end.revision) throw new BackupError(`the changes end at revision ${last}, not at ${end.revision}`);
    return { ...description, path, sizeBytes: (await stat(path)).size };
  } catch (error) {
    await rm(path, { force: true });
    throw error;
  }
}

async function mergeFiles(files: readonly NamedFile[], pacer: Pacer): Promise<NamedFile> {
  const headers: FileHeader[] = [];
  const changes: (readonly StateChange[])[] = [];
  for (const file of files) {
    const content = await openChecked(file, pacer.signal);
    const state = await readState(file, content).finally(() => content.close());
    if (state.header !== undefined) headers.push(state.header);
    changes.push(state.changes);
  }
  const [first, last] = [headers[0], headers.at(-1)];
  if (first === undefined || last === undefined) throw new BackupError("there are no files to merge");
  const header = {
    ...last,
    previous: first.previous,
    hashCompactRevision: notHashed,
    uncertainties: joined(headers.flatMap(({ uncertainties }) => uncertainties)),
    timestamps: headers.flatMap(({ timestamps }) => timestamps),
  };
  return writeScratchChanges(dirname(files[0]?.path ?? ""), header, changes.flat(), async (visit) => {
    for (const file of files) {
      const content = await openUnchecked(file);
      try {
        for await (const record of readRecords(file, content)) await (visit(record) ?? pacer.step());
      } finally {
        await content.close();
      }
    }
  });
}

/** Neighbors with the same parts become one. */
function joined(uncertainties: readonly Uncertainty[]): readonly Uncertainty[] {
  const result: Uncertainty[] = [];
  for (const next of uncertainties) {
    const last = result.at(-1);
    if (last === undefined || last.endRevision < next.firstRevision || `${last.parts}` !== `${next.parts}`)
      result.push(next);
    else result[result.length - 1] = { ...last, endRevision: next.endRevision };
  }
  return result;
}

function sizeOf(files: readonly ShippedFile[]): number {
  return totalBytesOf(files.map(({ local }) => local));
}

async function removeLocal(files: readonly ShippedFile[]): Promise<void> {
  for (const { local } of files) await rm(local.path, { force: true });
}
