/**
 * Batches Raft's pending appends into WAL writes. A write takes as many appends as fit, so that one sync serves them
 * all. Its size is limited, so that it does not occupy the disk or delay the first append for long.
 */

import { type Entry, type HardState, type Message, none, type Snapshot } from "@etcd-ts/raft";

/**
 * The most encoded bytes of entries in one write and sync. This is above the limit of a message, so a write is split
 * only when the appends of one event-loop iteration are large together. A single entry may be larger.
 */
export const writeBytesMax: number = 4 << 20;

/** Framing adds less than this to an entry's data. */
const framingBytesMax = 64;

export interface AppendWork {
  /** The messages whose responses are delivered once all of this is durable. */
  readonly messages: readonly Message[];
  /** Its commit index never lowers what was written before. */
  readonly hardState: HardState | undefined;
  /** No entry here is overwritten by a later one. */
  readonly entries: readonly Entry[];
  readonly snapshot: Snapshot | undefined;
}

/** An upper bound on the bytes that an entry takes in the log. */
export function writtenBytes(entry: Entry): number {
  return (entry.data?.length ?? 0) + framingBytesMax;
}

/**
 * Removes the next write's messages from the front of `waiting`: at least one, and more while their entries fit into
 * `writeBytesMax`. A message with a snapshot is written alone.
 */
export function takeAppendWork(waiting: Message[]): AppendWork {
  let count = 0;
  let bytes = 0;
  let hardState: HardState | undefined;
  let entries: readonly Entry[] = [];
  let joined: Entry[] | undefined;
  for (const message of waiting) {
    if (count > 0 && message.snapshot !== undefined) break;
    for (const entry of message.entries) bytes += writtenBytes(entry);
    if (count > 0 && bytes > writeBytesMax) break;
    count++;
    if (message.term !== 0 || message.vote !== none || message.commit !== 0) {
      hardState = { term: message.term, vote: message.vote, commit: message.commit };
    }
    if (entries.length === 0) entries = message.entries;
    else if (message.entries.length > 0) {
      joined ??= [...entries];
      entries = joined;
      replaceFrom(joined, message.entries);
    }
    if (message.snapshot !== undefined) break;
  }
  const messages = waiting.splice(0, count);
  return { messages, hardState, entries, snapshot: messages[0]?.snapshot };
}

/** `later` replaces what `entries` holds at and above the index where `later` begins. */
function replaceFrom(entries: Entry[], later: readonly Entry[]): void {
  const from = later[0]?.index ?? 0;
  let kept = entries.length;
  while (kept > 0 && (entries[kept - 1]?.index ?? 0) >= from) kept--;
  entries.length = kept;
  for (const entry of later) entries.push(entry);
}

/**
 * The writes that make `work` durable, in order. Each has at most `writeBytesMax`, or one larger entry. A crash between
 * them must leave a state that a single torn write could also leave. The term is therefore written with the first
 * entries, and the commit index is never written before the entries that it covers.
 */
export function writesOf({ hardState, entries }: AppendWork): readonly Pick<AppendWork, "hardState" | "entries">[] {
  const cuts: number[] = [];
  let bytes = 0;
  for (let i = 0; i < entries.length; i++) {
    const size = writtenBytes(entries[i] as Entry);
    if (bytes > 0 && bytes + size > writeBytesMax) {
      cuts.push(i);
      bytes = 0;
    }
    bytes += size;
  }
  if (cuts.length === 0) return [{ hardState, entries }];
  const early = hardState === undefined ? undefined : { ...hardState, commit: 0 };
  const writes = cuts.map((cut, i) => ({ hardState: early, entries: entries.slice(cuts[i - 1] ?? 0, cut) }));
  return [...writes, { hardState, entries: entries.slice(cuts.at(-1)) }];
}
