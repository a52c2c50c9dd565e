/**
 * The objects that say which history is current. Only the sign of life is ever overwritten, so a request that arrives late
 * cannot undo a decision. docs/internals/backup-choice.md has the rules.
 *
 *     .current-NUMBER-HISTORY                 a `CurrentRecord`; the highest number counts
 *     .HISTORY-origin-CAUSE[-PREDECESSOR]     an `Origin`
 *     .HISTORY-aside                          empty; the current history was alive after this one began
 *     .HISTORY-alive                          a `SignOfLife`
 */

import { randomBytes } from "node:crypto";
import type { ObjectStore, Signal } from "../object-store.js";
import { readText } from "../records.js";

type Fields = Readonly<Record<string, unknown>>;

/** How far a history had come at one moment. */
export interface Mark {
  readonly index: number;
  readonly revision: number;
  /** The token of its sign of life. It is empty if there was none. */
  readonly token: string;
}

export type HistoryMark = Mark & { readonly id: string };

export interface CurrentRecord {
  /** The histories that the store had when the record was written. */
  readonly known: readonly string[];
  /** The last revision that each of them had then. Release 1.1 recorded none. */
  readonly revisions: Readonly<Record<string, number>>;
  /** The histories that were taken for dead, the latest last. A record of the operator has none. */
  readonly replaced: readonly HistoryMark[];
}

export interface RecordName {
  readonly name: string;
  readonly number: number;
  /** It is undefined when the record says that no history is current. */
  readonly history: string | undefined;
}

/** Why a history was begun. `judgeOrigin` in succession.ts says what each cause means. */
export type Cause = "restore" | "force" | "proof" | "fork" | "unknown" | "other";

/** Whether a history with this cause may become current without the operator. */
export function maySucceed(cause: Cause): boolean {
  return cause === "restore" || cause === "force" || cause === "proof";
}

export interface OriginName {
  readonly name: string;
  readonly cause: Cause;
  readonly predecessor: string | undefined;
}

export interface Origin {
  /** The predecessor's revision that was restored. */
  readonly revision?: number | undefined;
  /** The predecessor's mark at the restore, or at the first backup after a forced start. */
  readonly mark?: Mark | undefined;
}

export interface SignOfLife {
  /** It is random, so it never repeats. */
  readonly token: string;
  readonly writer: string;
  /** Whether the writer goes on showing life, as a single backup does not. */
  readonly isRepeated: boolean;
  /** The cluster had no later revision at `timeMs`, a Unix time. No choice of a history depends on that time. */
  readonly revision: number;
  readonly timeMs: number;
  /** The history's files had reached this revision before the sign was written. Releases before 2.0 do not record it. */
  readonly storedRevision?: number | undefined;
}

/** Holds the facts that the object names in a listing encode. */
export interface Notes {
  /** The highest number comes first. */
  readonly records: readonly RecordName[];
  readonly origins: ReadonlyMap<string, OriginName>;
  readonly aside: ReadonlySet<string>;
}

const recordPattern = /^\.current-(\d{1,15})-(?:([0-9a-f]{8})|none)$/;
const originPattern = /^\.([0-9a-f]{8})-origin-(restore|force|proof|fork|unknown|other)(?:-([0-9a-f]{8}))?$/;
const asidePattern = /^\.([0-9a-f]{8})-aside$/;
/** This is enough for a record of 100,000 histories. */
const objectBytesMax = 16 << 20;
const writerLengthMax = 200;

export function notesIn(names: readonly string[]): Notes {
  const records: RecordName[] = [];
  const origins = new Map<string, OriginName>();
  const aside = new Set<string>();
  for (const name of names) {
    const [, number, history] = recordPattern.exec(name) ?? [];
    if (number !== undefined) records.push({ name, number: Number(number), history });
    const [, begun, cause, predecessor] = originPattern.exec(name) ?? [];
    if (begun !== undefined) origins.set(begun, { name, cause: cause as Cause, predecessor });
    const [, id] = asidePattern.exec(name) ?? [];
    if (id !== undefined) aside.add(id);
  }
  return { records: records.sort((left, right) => right.number - left.number), origins, aside };
}

/** Resolves with undefined when the record is damaged or gone. */
export async function readRecord(
  store: ObjectStore,
  { name }: RecordName,
  signal: Signal,
): Promise<CurrentRecord | undefined> {
  const { known, revisions: recorded, replaced } = await readFields(store, name, signal);
  if (!Array.isArray(known) || !Array.isArray(replaced)) return undefined;
  const revisions: CurrentRecord["revisions"] = Object(recorded);
  if (Object.values(revisions).some((revision) => typeof revision !== "number")) return undefined;
  return replaced.every((each): boolean => isMark(each) && "id" in each) ? { known, revisions, replaced } : undefined;
}

export function writeRecord(
  store: ObjectStore,
  { number, history = "none" }: Omit<RecordName, "name">,
  record: CurrentRecord,
  signal: Signal,
): Promise<void> {
  return writeFields(store, `.current-${number}-${history}`, record, signal);
}

export async function readOrigin(store: ObjectStore, origin: OriginName | undefined, signal: Signal): Promise<Origin> {
  if (origin === undefined) return {};
  const { revision, mark } = await readFields(store, origin.name, signal);
  return { revision: typeof revision === "number" ? revision : undefined, mark: isMark(mark) ? mark : undefined };
}

export function writeOrigin(
  store: ObjectStore,
  history: string,
  { cause, predecessor, ...origin }: Origin & Omit<OriginName, "name">,
  signal: Signal,
): Promise<void> {
  const name = `.${history}-origin-${cause}${predecessor === undefined ? "" : `-${predecessor}`}`;
  return writeFields(store, name, origin, signal);
}

export async function setAside(store: ObjectStore, history: string, signal: Signal): Promise<void> {
  await store.put(`.${history}-aside`, [], signal);
}

/** Resolves with undefined when the history has none, or it is damaged. */
export async function readSignOfLife(
  store: ObjectStore,
  history: string,
  signal: Signal,
): Promise<SignOfLife | undefined> {
  const { token, writer, isRepeated, revision, timeMs, storedRevision } = await readFields(
    store,
    `.${history}-alive`,
    signal,
  );
  if (typeof token !== "string" || !/^[0-9a-f]+$/.test(token) || typeof writer !== "string") return undefined;
  if (typeof revision !== "number" || typeof timeMs !== "number" || Number.isNaN(+new Date(timeMs))) return undefined;
  // The name is printed on terminals.
  const printable = writer.slice(0, writerLengthMax).replace(/\p{C}/gu, "?");
  const stored = typeof storedRevision === "number" ? { storedRevision } : {};
  return { token, writer: printable, isRepeated: isRepeated === true, revision, timeMs, ...stored };
}

export function showLife(
  store: ObjectStore,
  history: string,
  sign: Omit<SignOfLife, "token">,
  signal: Signal,
): Promise<void> {
  return writeFields(store, `.${history}-alive`, { token: randomBytes(8).toString("hex"), ...sign }, signal);
}

function isMark(value: unknown): value is Mark {
  const { index, revision, token }: Fields = Object(value);
  return typeof index === "number" && typeof revision === "number" && typeof token === "string";
}

/** An object that is missing or is not JSON has no fields. A failure of the store rejects. */
async function readFields(store: ObjectStore, name: string, signal: Signal): Promise<Fields> {
  const text = await readText(store, name, signal, objectBytesMax);
  try {
    return Object(JSON.parse(Buffer.from(text ?? "", "latin1").toString()));
  } catch {
    return {};
  }
}

async function writeFields(store: ObjectStore, name: string, fields: object, signal: Signal): Promise<void> {
  await store.put(name, [Buffer.from(`${JSON.stringify(fields)}\n`)], signal);
}
