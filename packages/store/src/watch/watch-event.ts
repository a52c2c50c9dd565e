/**
 * One event, encoded once as an element of `WatchResponse.events`, for all watchers: 0x5a, length, and the Event
 * message {1 type, 2 kv, 3 prev_kv}. A second form with the previous KeyValue is made when the first watcher needs it.
 *
 * Whoever will read an event's bytes calls `hold`, and the last `release` frees them for another event. A holder that never
 * releases only leaves them to the garbage collector. So the paths that drop events, such as a cancellation, need not release them.
 *
 * Source: mvccpb.Event, etcdserverpb.WatchResponse (field 11).
 */

import { assert, emptyBytes, latin1FromBytes, sizeNumber, writeNumber } from "@etcd-ts/api";
import { decodeRecord, encodeChunk, recordKey, recordOfChunk, sizeChunk } from "../records/record.js";
import type { EventMemory } from "./event-memory.js";
import type { Change, WatchSource } from "./source.js";

const eventsTag = 0x5a;
const typeTag = 0x08;
const typeDelete = 1;
const kvTag = 0x12;
const prevKvTag = 0x1a;

/** Not known yet: the event was read from history. */
const unknownCreateRevision = -1;

export class WatchEvent {
  readonly revision: number;
  /** Its place within the revision. */
  readonly sub: number;
  readonly key: string;
  readonly isDelete: boolean;
  readonly #createRevision: number;
  /** The event as an element of a response, and where in it its message begins. */
  readonly #bytes: Uint8Array;
  readonly #messageStart: number;
  /** The same with prev_kv, where there is one; undefined until it is needed. */
  #bytesWithPrevious: Uint8Array | undefined = undefined;
  readonly #memory: EventMemory;
  /** −1 once the bytes are freed. */
  #holders = 0;

  private constructor(
    content: { revision: number; sub: number; key: string; isDelete: boolean; createRevision: number },
    element: Element,
    memory: EventMemory,
  ) {
    this.revision = content.revision;
    this.sub = content.sub;
    this.key = content.key;
    this.isDelete = content.isDelete;
    this.#createRevision = content.createRevision;
    this.#bytes = element.bytes;
    this.#messageStart = element.messageStart;
    this.#memory = memory;
  }

  /** An event of the revision being published. */
  static ofChange(change: Change, revision: number, memory: EventMemory): WatchEvent {
    const { key, sub, tombstone, createRevision, record } = change;
    assert(record[0] === kvTag, "the record of a change is a field of an event");
    const typeSize = tombstone ? 2 : 0;
    const element = openElement(typeSize + record.length, memory);
    const { bytes, messageStart } = element;
    if (tombstone) {
      bytes[messageStart] = typeTag;
      bytes[messageStart + 1] = typeDelete;
    }
    bytes.set(record, messageStart + typeSize);
    return new WatchEvent({ revision, sub, key, isDelete: tombstone, createRevision }, element, memory);
  }

  /** An event read back from a row of the store. `key` is the row's key. */
  static ofRow(
    row: { main: number; sub?: number; key: string; tombstone: boolean; value: Uint8Array },
    memory: EventMemory,
  ): WatchEvent {
    const { main: revision, sub = 0, key, tombstone, value } = row;
    if (tombstone) {
      const record = encodeChunk(key, emptyBytes, { createRevision: 0, modRevision: revision, version: 0, lease: 0n });
      return WatchEvent.ofChange({ key, sub, tombstone, createRevision: 0, record }, revision, memory);
    }
    const element = openElement(sizeChunk(value.length), memory);
    writeField(kvTag, value, element.bytes, element.messageStart);
    return new WatchEvent(
      { revision, sub, key, isDelete: false, createRevision: unknownCreateRevision },
      element,
      memory,
    );
  }

  /**
   * Makes the form with prev_kv, from the store as it is now; must precede the use of that form. A put that created its
   * key has none, and neither has an event whose predecessor is older than `oldestRevision`.
   */
  loadPrevious(source: WatchSource, oldestRevision: number = source.compactRevision()): void {
    if (this.#bytesWithPrevious !== undefined) return;
    const previous = this.#findPrevious(source, oldestRevision);
    if (previous === undefined) {
      this.#bytesWithPrevious = this.#bytes;
      return;
    }
    const message = this.#message();
    const { bytes, messageStart } = openElement(message.length + sizeChunk(previous.length), this.#memory);
    bytes.set(message, messageStart);
    writeField(prevKvTag, previous, bytes, messageStart + message.length);
    this.#bytesWithPrevious = bytes;
  }

  #findPrevious(source: WatchSource, oldestRevision: number): Uint8Array | undefined {
    if (!this.isDelete && this.#createdAt() === this.revision) return undefined;
    const before = this.revision - 1;
    return before < oldestRevision ? undefined : source.recordAt(this.key, before);
  }

  #createdAt(): number {
    if (this.#createRevision !== unknownCreateRevision) return this.#createRevision;
    // The message of a put is a record chunk and nothing else.
    return decodeRecord(recordOfChunk(this.#message())).createRevision;
  }

  #message(): Uint8Array {
    return this.#bytes.subarray(this.#messageStart);
  }

  hold(): void {
    assert(this.#holders++ >= 0, "an event is held before its last release");
  }

  release(): void {
    assert(this.#holders > 0, "an event is released once for each hold");
    if (--this.#holders > 0) return;
    this.#holders = -1;
    this.#memory.give(this.#bytes);
    const other = this.#bytesWithPrevious;
    if (other !== undefined && other !== this.#bytes) this.#memory.give(other);
  }

  /** The event as an element of a response, tag and length included; a view that is valid while the event is held. */
  bytes(withPrevious: boolean): Uint8Array {
    if (!withPrevious) return this.#bytes;
    assert(this.#bytesWithPrevious !== undefined, "the form with prev_kv was loaded");
    return this.#bytesWithPrevious;
  }
}

/** The key of a stored row, as a latin1 string. */
export function keyOfRow(value: Uint8Array): string {
  return latin1FromBytes(recordKey(value));
}

/** An element of `WatchResponse.events`, and where in it its message begins. */
interface Element {
  readonly bytes: Uint8Array;
  readonly messageStart: number;
}

/** Reserves an element for a message of this size and writes its tag and length. */
function openElement(messageSize: number, memory: EventMemory): Element {
  const bytes = memory.take(1 + sizeNumber(messageSize) + messageSize);
  bytes[0] = eventsTag;
  return { bytes, messageStart: writeNumber(bytes, 1, messageSize) };
}

function writeField(tag: number, content: Uint8Array, target: Uint8Array, offset: number): void {
  target[offset] = tag;
  target.set(content, writeNumber(target, offset + 1, content.length));
}
