/**
 * Carries the journal over an orderly restart, in the file `member/journal`: a `backuppb.JournalResponse` and its SHA-256.
 * The file is a cache. It is used only if it ends exactly where the database does, and it is removed at each start. Without
 * it the next backup marks some revisions as approximate, so no failure here stops the member.
 */

import { equalBytes, messageBytes } from "@etcd-ts/api";
import { decodeJournalResponse, encodeJournalResponse, sizeJournalResponse } from "@etcd-ts/api/backuppb";
import type { Env } from "../env.js";
import type { StateJournal } from "./state-journal.js";

export interface JournalOwner {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly journal: StateJournal;
}

type JournalEnv = Pick<Env, "digest" | "disk" | "logger">;

const checksumBytes = 32;
const codec = { size: sizeJournalResponse, encode: encodeJournalResponse };

/** After the member has stopped. */
export async function saveJournal(env: JournalEnv, dataDir: string, owner: JournalOwner): Promise<void> {
  const { clusterId, memberId, journal } = owner;
  const { start, end, timestamps, idsForNextRun: earlierJournalIds } = journal;
  // Encoded messages, one after the other, decode as one.
  const pieces = [
    messageBytes(codec, { header: { clusterId, memberId }, start, end, timestamps, earlierJournalIds }),
    ...journal.encodedChanges,
  ];
  const sum = env.digest.startSha256();
  for (const piece of pieces) sum.update(piece);
  try {
    await env.disk.remove(savedJournalPath(dataDir));
    const file = await env.disk.open(savedJournalPath(dataDir), "write");
    await file.write(0, [...pieces, sum.finish()]).finally(() => file.close());
  } catch (error) {
    env.logger.log("warn", "failed to save the journal for backups", { error: String(error) });
  }
}

/** Before the member applies its first entry. */
export async function loadJournal(env: JournalEnv, dataDir: string, owner: JournalOwner): Promise<void> {
  try {
    const file = await env.disk.readFile(savedJournalPath(dataDir));
    if (file === undefined) return;
    await env.disk.remove(savedJournalPath(dataDir));
    const content = file.subarray(0, -checksumBytes);
    if (!equalBytes(env.digest.sha256(content), file.subarray(-checksumBytes))) throw new Error("wrong checksum");
    const { header, ...saved } = decodeJournalResponse(content);
    if (header?.clusterId === owner.clusterId && header.memberId === owner.memberId) owner.journal.continueFrom(saved);
  } catch (error) {
    env.logger.log("warn", "failed to load the journal for backups", { error: String(error) });
  }
}

export function savedJournalPath(dataDir: string): string {
  return `${dataDir}/member/journal`;
}
