/** The newest state of a history that can still be read. */

import type { FileHeader } from "@etcd-ts/api/backuppb";
import type { BackupFile } from "./backup-file.js";
import { type Chain, filesOf } from "./catalogue.js";
import { isUnreadable, type UnreadableFileError } from "./error.js";
import { OpenChain } from "./open-chain.js";
import type { Pacer } from "./pacer.js";
import { prefetch } from "./repository.js";
import type { Moment } from "./timeline.js";

/** `state` and `position` are those of its end. In backup format 1 `state` is the full backup's, and the index is 0. */
export interface ReadableChain extends Moment {
  /** Up to its first file that cannot be read. The caller closes it. */
  readonly backup: OpenChain;
  /**
   * The header of the chain's last file. It is undefined in backup format 1, and for a full backup that has lost its state
   * file.
   */
  readonly header: FileHeader | undefined;
  /** The revision at which the full backup was compacted. */
  readonly fullCompactRevision: number;
}

export interface ReadableEnd {
  /** It is undefined when no full backup can be read. */
  readonly readable: ReadableChain | undefined;
  /** Says why the readable part ends before the last chain does. */
  readonly unreadable: UnreadableFileError | undefined;
}

/** Opens the last of the chains whose full backup can be read. */
export async function openLastReadable(chains: readonly Chain[], pacer: Pacer): Promise<ReadableEnd> {
  let unreadable: UnreadableFileError | undefined;
  const note = (error: unknown): undefined => {
    if (!isUnreadable(error)) throw error;
    unreadable ??= error;
    return undefined;
  };
  for (const chain of chains.toReversed()) {
    await prefetch(filesOf(chain), pacer.signal);
    const backup = await OpenChain.open(chain, pacer).catch(note);
    if (backup === undefined) continue;
    try {
      const readable = await readToEnd(backup, note);
      return { readable, unreadable };
    } catch (error) {
      await backup.close();
      throw error;
    }
  }
  return { readable: undefined, unreadable };
}

async function readToEnd(backup: OpenChain, onError: (error: unknown) => undefined): Promise<ReadableChain> {
  const { full, state: stateFile, changes } = backup.chain;
  const state = await backup.fullState();
  const fullCompactRevision = state.compactRevision;
  let header = stateFile === undefined ? undefined : (await backup.stateIn(stateFile).catch(onError))?.header;
  const files: BackupFile[] = [];
  for (const file of changes) {
    const content = await backup.stateIn(file).catch(onError);
    if (content === undefined) break;
    await backup.pacer.each(content.changes, (change) => state.apply(change));
    header = content.header;
    files.push(file);
  }
  const { origin, last } = files.at(-1) ?? full;
  const position = header?.end ?? { index: origin?.index ?? 0, term: 0, revision: last };
  return { backup: backup.withChanges(files), state, position, header, fullCompactRevision };
}
