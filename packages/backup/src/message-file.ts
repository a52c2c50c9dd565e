/**
 * A file of messages: one line of text that names the format, protobuf messages, and the SHA-256 of all before it. Each
 * message is behind its length as a varint (`parseDelimitedFrom` and its like read them); an empty one ends a section.
 * The file is written and read front to back, so it can pass through compression or encryption as a stream.
 */

import { createHash } from "node:crypto";
import { encodeUtf8, latin1FromBytes, sizeVarint32, writeVarint32 } from "@etcd-ts/api";
import type { CheckedFile } from "./checksum.js";
import { UnreadableFileError } from "./error.js";
import { roomCheck } from "./free-space.js";
import { createFile, type FileWriter } from "./scratch.js";

const bufferBytes = 256 << 10;
const firstLineBytesMax = 64;

export interface Encoder<Message> {
  size(message: Message): number;
  encode(message: Message, target: Uint8Array, offset: number): number;
}

const nothing: Encoder<undefined> = { size: () => 0, encode: (_message, _target, offset) => offset };

export class MessageWriter {
  readonly #file: FileWriter;
  readonly #sum = createHash("sha256");
  readonly #checkRoom: (sizeBytes: number) => Promise<void>;
  #flushedBytes = 0;
  #buffer = new Uint8Array(bufferBytes);
  #size = 0;

  private constructor(file: FileWriter, path: string) {
    this.#file = file;
    this.#checkRoom = roomCheck(path);
  }

  /** The file must not be there yet. */
  static async create(path: string, firstLine: string): Promise<MessageWriter> {
    const writer = new MessageWriter(await createFile(path), path);
    const line = encodeUtf8(`${firstLine}\n`);
    writer.#buffer.set(line);
    writer.#size = line.length;
    return writer;
  }

  /** Returns a promise when the buffer has to be written first; it must be awaited before the next call. */
  add<Message>(encoder: Encoder<Message>, message: Message): Promise<void> | undefined {
    const size = encoder.size(message);
    const whole = sizeVarint32(size) + size;
    if (this.#size + whole > this.#buffer.length) {
      return this.#flush().then(() => {
        if (whole > this.#buffer.length) this.#buffer = new Uint8Array(whole);
        return this.add(encoder, message);
      });
    }
    this.#size = encoder.encode(message, this.#buffer, writeVarint32(this.#buffer, this.#size, size));
    return undefined;
  }

  async endSection(): Promise<void> {
    await this.add(nothing, undefined);
  }

  /** Ends the file. */
  async finish({ isDurable }: { readonly isDurable: boolean }): Promise<void> {
    await this.#flush();
    await this.#file.appendFile(this.#sum.digest());
    if (isDurable) await this.#file.sync();
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  async #flush(): Promise<void> {
    const bytes = this.#buffer.subarray(0, this.#size);
    this.#flushedBytes += bytes.length;
    await this.#checkRoom(this.#flushedBytes);
    this.#sum.update(bytes);
    await this.#file.appendFile(bytes);
    this.#size = 0;
  }
}

/** Reads the messages in order. Rejects with `UnreadableFileError`. The file stays the caller's. */
export class MessageReader {
  readonly firstLine: string;
  readonly #path: string;
  readonly #file: CheckedFile;
  #offset: number;
  #piece: Uint8Array = new Uint8Array(0);
  #at = 0;

  private constructor(path: string, file: CheckedFile, firstLine: string) {
    this.firstLine = firstLine;
    this.#path = path;
    this.#file = file;
    this.#offset = firstLine.length + 1;
  }

  static async open(path: string, file: CheckedFile): Promise<MessageReader> {
    const [firstLine = ""] = latin1FromBytes(await file.read(0, firstLineBytesMax)).split("\n");
    return new MessageReader(path, file, firstLine);
  }

  /** The messages up to the next empty one, or to the end of the file. Their bytes never change. */
  async *section<Message>(decode: (bytes: Uint8Array) => Message): AsyncGenerator<Message> {
    for (let bytes = await this.#next(); bytes !== undefined && bytes.length > 0; bytes = await this.#next()) {
      yield this.#decoded(decode, bytes);
    }
  }

  #decoded<Message>(decode: (bytes: Uint8Array) => Message, bytes: Uint8Array): Message {
    try {
      return decode(bytes);
    } catch (cause) {
      throw new UnreadableFileError(`${this.#path} is damaged: a message cannot be decoded`, { cause });
    }
  }

  /** Resolves with undefined at the end. */
  async #next(): Promise<Uint8Array | undefined> {
    for (;;) {
      const length = this.#length();
      const end = length === undefined ? undefined : length.end + length.value;
      if (length !== undefined && end !== undefined && end <= this.#piece.length) {
        this.#at = end;
        return this.#piece.subarray(length.end, end);
      }
      const wanted = Math.max(bufferBytes, (end ?? 0) - this.#at);
      this.#offset += this.#at;
      const available = Math.min(this.#file.sizeBytes - this.#offset, wanted);
      if (available <= 0) return undefined;
      if (this.#at === 0 && this.#piece.length >= available) {
        throw new UnreadableFileError(`${this.#path} is damaged: it ends within a message`);
      }
      this.#at = 0;
      this.#piece = await this.#file.read(this.#offset, available);
      if (this.#piece.length < available)
        throw new UnreadableFileError(`${this.#path} was cut short while it was read`);
    }
  }

  /** The varint at the place where the reader is; undefined when it is not whole. */
  #length(): { readonly value: number; readonly end: number } | undefined {
    let value = 0;
    for (let i = 0; i < 5; i++) {
      const byte = this.#piece[this.#at + i];
      if (byte === undefined) return undefined;
      value += (byte & 0x7f) * 2 ** (7 * i);
      if (byte < 0x80) return { value, end: this.#at + i + 1 };
    }
    throw new UnreadableFileError(`${this.#path} is damaged: a message has no length`);
  }
}
