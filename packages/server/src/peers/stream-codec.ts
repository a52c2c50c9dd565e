/**
 * The two encodings of raft messages on a peer stream: `message` (everything but appends) and `msgapp v2` (appends,
 * with the common case of "the next entries of this term" cut down to the entries).
 *
 * Encoders write into the caller's memory; decoders are fed chunks and call back once per message. A decoder throws
 * `StreamFormatError` on input that no correct peer sends; the stream must then be closed.
 *
 * Source: etcd server/etcdserver/api/rafthttp/message_codec.go, msgappv2_codec.go.
 */

import { decodeEntry, encodeEntry, encodeMessage, sizeMessage } from "@etcd-ts/api/raftpb";
import { createMessage, type Entry, type Message, MessageType } from "@etcd-ts/raft";
import { writeUint64 } from "@etcd-ts/store/rows";
import { FrameReader } from "./frame-reader.js";
import { decodeRaftMessage } from "./raft-message.js";

/** Source: rafthttp readBytesLimit. */
const frameBytesMax = 512 * 1024 * 1024;
/** Entries in one append: bounded by the size of a message, so this only stops nonsense early. */
const entriesMax = 1 << 24;

const frameType = { linkHeartbeat: 0, appEntries: 1, append: 2 } as const;

export class StreamFormatError extends Error {
  override readonly name = "StreamFormatError";
}

export class FrameTooLargeError extends StreamFormatError {}

/** Both methods write a frame at `offset`, and return the offset after it. */
export interface StreamEncoder {
  encode(message: Message, target: Uint8Array, offset: number): number;
  /** What keeps an idle stream from looking dead. It takes less than `messageBytesMax`. */
  encodeHeartbeat(target: Uint8Array, offset: number): number;
}

/** A frame's header, and eleven fields of a tag and at most ten bytes each. The context's bytes come on top. */
export const messageBytesMax = 130;
/** An entry's length, and four such fields. Its data come on top. */
const entryBytesMax = 52;

/** An upper bound for a message's frame in either encoding, which costs less than the exact size. */
export function sizeFrameMax(message: Message): number {
  const isNested = message.snapshot !== undefined || message.responses.length > 0;
  let size = messageBytesMax + (isNested ? sizeMessage(message) : (message.context?.length ?? 0));
  for (const { data } of message.entries) size += entryBytesMax + (data?.length ?? 0);
  return size;
}

export interface StreamDecoder {
  push(chunk: Uint8Array): void;
}

function checkedLength(length: number): number {
  if (length > frameBytesMax) throw new FrameTooLargeError(`frame of ${length} bytes exceeds ${frameBytesMax}`);
  return length;
}

function safeNumber(value: number, what: string): number {
  if (value > Number.MAX_SAFE_INTEGER) throw new StreamFormatError(`${what} ${value} is out of range`);
  return value;
}

/** `[8-byte big-endian length][message]`. */
function writeMessageFrame(message: Message, target: Uint8Array, offset: number): number {
  const end = encodeMessage(message, target, offset + 8);
  writeUint64(target, offset, end - offset - 8);
  return end;
}

export function encodeMessageFrame(message: Message): Uint8Array {
  const frame = new Uint8Array(8 + sizeMessage(message));
  writeMessageFrame(message, frame, 0);
  return frame;
}

/** Takes one frame off the reader; undefined when it has not all arrived. */
export function takeMessageFrame(reader: FrameReader, bytesMax: number = frameBytesMax): Message | undefined {
  const announced = reader.peekUint64(0);
  if (announced === undefined) return undefined;
  const length = checkedLength(announced);
  if (length > bytesMax) throw new FrameTooLargeError(`frame of ${length} bytes exceeds ${bytesMax}`);
  if (reader.available < 8 + length) return undefined;
  reader.skip(8);
  const bytes = reader.take(length);
  return bytes === undefined ? undefined : decodeRaftMessage(bytes);
}

/** A heartbeat without sender and receiver is a sign of life of the stream, not a message. */
export function isLinkHeartbeat(message: Message): boolean {
  return message.type === MessageType.heartbeat && message.from === 0n && message.to === 0n;
}

export class MessageStreamEncoder implements StreamEncoder {
  encode(message: Message, target: Uint8Array, offset: number): number {
    return writeMessageFrame(message, target, offset);
  }

  encodeHeartbeat(target: Uint8Array, offset: number): number {
    return writeMessageFrame(createMessage({ type: MessageType.heartbeat }), target, offset);
  }
}

export class MessageStreamDecoder implements StreamDecoder {
  readonly #reader = new FrameReader();
  readonly #onMessage: (message: Message) => void;

  constructor(onMessage: (message: Message) => void) {
    this.#onMessage = onMessage;
  }

  push(chunk: Uint8Array): void {
    this.#reader.push(chunk);
    for (;;) {
      const message = takeMessageFrame(this.#reader);
      if (message === undefined) return;
      if (!isLinkHeartbeat(message)) this.#onMessage(message);
    }
  }
}

function writeEntriesFrame({ entries, commit }: Message, target: Uint8Array, offset: number): number {
  target[offset] = frameType.appEntries;
  writeUint64(target, offset + 1, entries.length);
  let at = offset + 9;
  for (const entry of entries) {
    const end = encodeEntry(entry, target, at + 8);
    writeUint64(target, at, end - at - 8);
    at = end;
  }
  writeUint64(target, at, commit);
  return at + 8;
}

export class AppendStreamEncoder implements StreamEncoder {
  #term = 0;
  #index = 0;

  encode(message: Message, target: Uint8Array, offset: number): number {
    const follows = message.index === this.#index && message.logTerm === this.#term && message.logTerm === message.term;
    if (follows) {
      this.#index += message.entries.length;
      return writeEntriesFrame(message, target, offset);
    }
    this.#term = message.term;
    this.#index = message.entries.at(-1)?.index ?? message.index;
    target[offset] = frameType.append;
    return writeMessageFrame(message, target, offset + 1);
  }

  encodeHeartbeat(target: Uint8Array, offset: number): number {
    target[offset] = frameType.linkHeartbeat;
    return offset + 1;
  }
}

export class AppendStreamDecoder implements StreamDecoder {
  readonly #reader = new FrameReader();
  readonly #local: bigint;
  readonly #remote: bigint;
  readonly #onMessage: (message: Message) => void;
  #term = 0;
  #index = 0;
  /** Entries of an `appEntries` frame that is arriving, and how many are to come. */
  #partial: { readonly entries: Entry[]; remaining: number } | undefined;

  constructor(local: bigint, remote: bigint, onMessage: (message: Message) => void) {
    this.#local = local;
    this.#remote = remote;
    this.#onMessage = onMessage;
  }

  push(chunk: Uint8Array): void {
    this.#reader.push(chunk);
    while (this.#step());
  }

  /** Decodes one piece; false when it has not all arrived. */
  #step(): boolean {
    if (this.#partial !== undefined) return this.#stepEntries(this.#partial);
    const type = this.#reader.peekByte(0);
    if (type === undefined) return false;
    switch (type) {
      case frameType.linkHeartbeat:
        this.#reader.skip(1);
        return true;
      case frameType.appEntries: {
        const count = this.#reader.peekUint64(1);
        if (count === undefined) return false;
        if (count > entriesMax) throw new StreamFormatError(`append of ${count} entries exceeds ${entriesMax}`);
        this.#reader.skip(9);
        this.#partial = { entries: [], remaining: count };
        return true;
      }
      case frameType.append: {
        const length = this.#reader.peekUint64(1);
        if (length === undefined || this.#reader.available < 9 + checkedLength(length)) return false;
        this.#reader.skip(1);
        const message = takeMessageFrame(this.#reader);
        if (message === undefined) return false;
        this.#term = message.term;
        this.#index = message.entries.at(-1)?.index ?? message.index;
        this.#onMessage(message);
        return true;
      }
      default:
        throw new StreamFormatError(`unknown type ${type} in an append stream`);
    }
  }

  #stepEntries(partial: { readonly entries: Entry[]; remaining: number }): boolean {
    if (partial.remaining > 0) {
      const announced = this.#reader.peekUint64(0);
      if (announced === undefined) return false;
      const length = checkedLength(announced);
      if (this.#reader.available < 8 + length) return false;
      this.#reader.skip(8);
      const entry = this.#reader.decode(length, decodeEntry);
      if (entry === undefined) return false;
      partial.entries.push(entry);
      partial.remaining--;
      return true;
    }
    const commit = this.#reader.peekUint64(0);
    if (commit === undefined) return false;
    this.#reader.skip(8);
    this.#partial = undefined;
    const message = createMessage({
      type: MessageType.app,
      from: this.#remote,
      to: this.#local,
      term: this.#term,
      logTerm: this.#term,
      index: this.#index,
      entries: partial.entries,
      commit: safeNumber(commit, "commit index"),
    });
    this.#index += partial.entries.length;
    this.#onMessage(message);
    return true;
  }
}
