/**
 * Two small objects that a store has for each history. Unlike backup files they are overwritten. A restore needs neither.
 *
 *     .HISTORY-retention   a `RetentionRecord` as JSON
 *     .HISTORY-writer      a random token of whoever has last announced that it writes to the history
 */

import { randomBytes } from "node:crypto";
import { MissingObjectError, type ObjectStore, type Signal } from "./object-store.js";
import type { RetentionRecord } from "./retention.js";

const textBytesMax = 4096;

/** Resolves with an empty record if it is missing or damaged. */
export async function readRetention(store: ObjectStore, history: string, signal: Signal): Promise<RetentionRecord> {
  return parseRetention((await readText(store, `.${history}-retention`, signal)) ?? "");
}

export async function writeRetention(
  store: ObjectStore,
  history: string,
  record: RetentionRecord,
  signal: Signal,
): Promise<void> {
  await store.put(`.${history}-retention`, [Buffer.from(`${JSON.stringify(record)}\n`)], signal);
}

/** Resolves with undefined when the history has never been backed up continuously. */
export function writerOf(store: ObjectStore, history: string, signal: Signal): Promise<string | undefined> {
  return readText(store, `.${history}-writer`, signal);
}

/** Returns the new token. */
export async function claimHistory(store: ObjectStore, history: string, signal: Signal): Promise<string> {
  const token = randomBytes(8).toString("hex");
  await store.put(`.${history}-writer`, [Buffer.from(token)], signal);
  return token;
}

/** The beginning of an object; undefined when it does not exist. */
export async function readText(
  store: ObjectStore,
  name: string,
  signal: Signal,
  bytesMax: number = textBytesMax,
): Promise<string | undefined> {
  let text = "";
  try {
    for await (const piece of store.get(name, signal)) {
      text += Buffer.from(piece).toString("latin1");
      if (text.length > bytesMax) break;
    }
    return text;
  } catch (error) {
    if (error instanceof MissingObjectError) return undefined;
    throw error;
  }
}

function parseRetention(text: string): RetentionRecord {
  const isAmount = (value: unknown): value is number => typeof value === "number" && value >= 0;
  try {
    const { keptMs, soleWriter, follows: ids, hasExpiredFiles } = JSON.parse(text);
    const follows = Array.isArray(ids) ? ids.filter((id) => typeof id === "string") : undefined;
    const rest = { follows, hasExpiredFiles: hasExpiredFiles === true || undefined };
    if (isAmount(keptMs)) return { keptMs, ...rest };
    if (soleWriter === undefined) return rest;
    const { mark, sinceMs, sinceRevision } = soleWriter;
    const fitsDefault = soleWriter.fitsDefault === true;
    const isValid = typeof mark === "string" && isAmount(sinceMs) && isAmount(sinceRevision);
    return isValid ? { soleWriter: { mark, sinceMs, sinceRevision, fitsDefault }, ...rest } : {};
  } catch {
    return {};
  }
}
