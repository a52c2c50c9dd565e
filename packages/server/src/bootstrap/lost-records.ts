/**
 * Keeps a voter whose log has lost synced records out of its cluster. It has forgotten votes or acknowledgements, so it
 * could help to elect a leader that lacks committed entries. Two files in the member's directory are the evidence:
 *
 * - `WAL_END` says where the log ended at the last clean stop. A log only grows, whichever release writes it.
 * - `WAL_LOST` is written when a leader knows of entries that the member acknowledged and does not have. The next leader
 *   would not know, so the finding has to outlast the process.
 *
 * A missing or unreadable `WAL_END` proves nothing, and is ignored. The third piece of evidence is the applied index of
 * the database (matching-snapshot-record.ts).
 */

import { latin1FromBytes } from "@etcd-ts/api";
import { LostRecordsError } from "../config/bootstrap-error.js";
import type { Disk, Env } from "../env.js";
import { replaceFile } from "../storage/backend/directory.js";
import { readOptionalFile } from "../storage/optional-file.js";
import { replaceOrForce, withAdvice } from "../storage/recovery-advice.js";
import type { LogContents } from "../storage/wal/log-reader.js";
import type { LogPosition } from "../storage/wal/wal.js";
import type { MemberDirectories } from "./find-database.js";

const endName = "WAL_END";
const lostName = "WAL_LOST";

/** What the two files say. */
export interface LossEvidence {
  /** Throws `LostRecordsError` when the log has lost records. */
  check(log: LogContents): void;
}

export async function readLossEvidence(disk: Disk, directories: MemberDirectories): Promise<LossEvidence> {
  const { memberDirectory, walDirectory } = directories;
  const isLost = await disk.exists(`${memberDirectory}/${lostName}`);
  const bytes = await readOptionalFile(disk, `${memberDirectory}/${endName}`);
  const [, owner, sequence, offset] = /^([0-9a-f]+) (\d+) (\d+)\n$/.exec(bytes ? latin1FromBytes(bytes) : "") ?? [];
  const refusal = (finding: string): Error =>
    new LostRecordsError(withAdvice(`${finding}, so this member must not vote again`, replaceOrForce));
  return {
    check: ({ metadata, end }) => {
      if (isLost) {
        const source = `${memberDirectory}/${lostName}`;
        throw refusal(`a leader found that ${walDirectory} lacks entries that were acknowledged (${source})`);
      }
      if (owner !== hex(metadata)) return;
      if ((end.segment.sequence - Number(sequence) || end.offset - Number(offset)) >= 0) return;
      const now = `it ends at byte ${end.offset} of ${walDirectory}/${end.segment.name}`;
      const before = `byte ${offset} of segment ${sequence} (${memberDirectory}/${endName})`;
      throw refusal(`the write-ahead log has lost synced records: ${now}, and at the last stop it reached ${before}`);
    },
  };
}

/** The log is new, or the operator has accepted the loss. */
export async function clearLossEvidence(disk: Disk, memberDirectory: string): Promise<void> {
  const names = (await disk.list(memberDirectory)).filter((name) => name === endName || name === lostName);
  for (const name of names) await disk.remove(`${memberDirectory}/${name}`);
  if (names.length > 0) await disk.syncDirectory(memberDirectory);
}

export function recordLogEnd(
  env: Pick<Env, "disk" | "logger">,
  memberDirectory: string,
  { metadata, sequence, offset }: LogPosition & { readonly metadata: Uint8Array },
): Promise<void> {
  return record(env, memberDirectory, endName, `${hex(metadata)} ${sequence} ${offset}\n`);
}

export function recordLoss(env: Pick<Env, "disk" | "logger">, memberDirectory: string, finding: string): Promise<void> {
  return record(env, memberDirectory, lostName, `${finding}\n`);
}

/** It never rejects: the member is stopping, and a full disk must not hide why. */
async function record(env: Pick<Env, "disk" | "logger">, directory: string, name: string, text: string): Promise<void> {
  try {
    await replaceFile(env.disk, directory, name, text);
  } catch (error) {
    env.logger.log("warn", "failed to write a file", { path: `${directory}/${name}`, error: String(error) });
  }
}

function hex(bytes: Uint8Array): string {
  return [...bytes].map((byte) => byte.toString(16).padStart(2, "0")).join("");
}
