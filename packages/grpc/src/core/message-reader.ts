/**
 * Cuts a stream's data into gRPC messages. A message that lies whole in the data is handed on as a view of it; others
 * are put together in memory that grows with what has really come. Source: gRPC over HTTP/2,
 * "Length-Prefixed-Message".
 */
import { type Status, StatusCode } from "../call.js";
import { BlockList, blockBytes } from "./block-list.js";
import { readUint32 } from "./protocol.js";
import { quote } from "./timeout.js";

export const messagePrefixBytes = 5;
/**
 * The most that a client allocates for a message on the strength of its announced length alone. Once that much has come,
 * it allocates the whole: pages take no memory until they are written, and growing in steps would write them twice.
 */
const believedBytesMax = 1024 * 1024;

/** Inflates a gzip member: its bytes, or why not. Must not produce more than `sizeMax` bytes. */
export type Gunzip = (bytes: Uint8Array, sizeMax: number) => Uint8Array | "too large" | "invalid";

/**
 * Receives the messages. `message` is valid only during the call, unless `mayKeep` says that its memory is not shared.
 */
export interface MessageSink {
  /** False: keep the rest for later. */
  onMessage(message: Uint8Array, mayKeep: boolean): boolean;
}

export interface MessageReaderConfig {
  readonly sizeMax: number;
  /** grpc-encoding of the peer; undefined or "identity" = none. */
  readonly encoding: string | undefined;
  readonly gunzip: Gunzip | undefined;
  readonly server: boolean;
}

export class MessageReader {
  readonly #config: MessageReaderConfig;
  /** Bytes of an unfinished message, or all that came since the sink has stopped. */
  #held: Uint8Array | undefined;
  #heldStart = 0;
  #heldEnd = 0;
  /**
   * On a server, the bytes of an unfinished large message that follow those in `#held`. The limits on requests count
   * `heldBytes`, so the memory in use must stay close to it.
   */
  #overflow: BlockList | undefined;
  /** The sink wanted no more when it was last given a message. */
  #sinkStopped = false;

  constructor(config: MessageReaderConfig) {
    this.#config = config;
  }

  /** Bytes held back. */
  get heldBytes(): number {
    return this.#heldEnd - this.#heldStart + (this.#overflow?.sizeBytes ?? 0);
  }

  /**
   * Delivers the complete messages in the held and the new bytes. Returns a status if the call must end. Only the
   * message that is already begun is copied together; the following ones are read in place.
   */
  push(bytes: Uint8Array, start: number, end: number, sink: MessageSink): Status | undefined {
    let at = start;
    while (this.heldBytes > 0) {
      const to = Math.min(end, at + this.#missingBytes());
      this.hold(bytes, at, to);
      at = to;
      const wrong = this.resume(sink);
      if (wrong !== undefined) return wrong;
      if (this.#sinkStopped) this.hold(bytes, at, end);
      if (at === end || this.#sinkStopped) return undefined;
    }
    const rest = this.#deliver(bytes, at, end, sink);
    if (typeof rest !== "number") return rest;
    this.hold(bytes, rest, end);
    return undefined;
  }

  /** Keeps bytes without parsing them. */
  hold(bytes: Uint8Array, start: number, end: number): void {
    if (end > start) this.#hold(bytes, start, end);
  }

  /** Delivers the complete messages in the held bytes. */
  resume(sink: MessageSink): Status | undefined {
    const held = this.#held;
    if (held === undefined || this.heldBytes === 0) return undefined;
    const at = this.#deliver(held, this.#heldStart, this.#heldEnd, sink);
    if (typeof at !== "number") return at;
    this.#heldStart = at;
    if (this.heldBytes === 0) {
      this.#held = undefined;
      this.#heldStart = 0;
      this.#heldEnd = 0;
    }
    return undefined;
  }

  /** Returns where the first message that is not whole begins. */
  #deliver(bytes: Uint8Array, start: number, end: number, sink: MessageSink): number | Status {
    this.#sinkStopped = false;
    let at = start;
    while (end - at >= messagePrefixBytes) {
      const length = readUint32(bytes, at + 1);
      if (length > this.#config.sizeMax) return tooLarge(length, this.#config.sizeMax);
      const format = bytes[at] as number;
      const wrong = format === 0 ? undefined : this.#checkFormat(format);
      if (wrong !== undefined) return wrong;
      const from = at + messagePrefixBytes;
      if (end - from < length) break;
      at = from + length;
      const body = bytes.subarray(from, at);
      const message = format === 0 ? body : this.#inflate(body);
      if (!(message instanceof Uint8Array)) return message;
      // Held bytes are never overwritten, but a sink that kept a small part of the buffer would keep all of it alive.
      const mayKeep = bytes === this.#held && 2 * length >= bytes.length;
      if (sink.onMessage(message, mayKeep)) continue;
      this.#sinkStopped = true;
      break;
    }
    return at;
  }

  /** What the first held message lacks, or its prefix if that is not whole. */
  #missingBytes(): number {
    const { heldBytes } = this;
    if (this.#held === undefined || heldBytes < messagePrefixBytes) return messagePrefixBytes - heldBytes;
    return Math.max(0, messagePrefixBytes + readUint32(this.#held, this.#heldStart + 1) - heldBytes);
  }

  #checkFormat(format: number): Status | undefined {
    const { encoding, gunzip, server } = this.#config;
    if (format !== 1) {
      return { code: StatusCode.internal, message: `grpc: received unexpected payload format ${format}` };
    }
    if (encoding === undefined || encoding === "identity") {
      return { code: StatusCode.internal, message: "grpc: compressed flag set with identity or empty encoding" };
    }
    if (encoding !== "gzip" || gunzip === undefined) return unknownEncoding(encoding, server);
    return undefined;
  }

  #inflate(body: Uint8Array): Uint8Array | Status {
    const { gunzip, sizeMax } = this.#config;
    const message = gunzip?.(body, sizeMax) ?? "invalid";
    if (message === "too large") {
      return {
        code: StatusCode.resourceExhausted,
        message: `grpc: received message after decompression larger than max ${sizeMax}`,
      };
    }
    if (message === "invalid") {
      return { code: StatusCode.internal, message: "grpc: failed to decompress the message: gzip: invalid header" };
    }
    return message;
  }

  #hold(bytes: Uint8Array, start: number, end: number): void {
    const size = end - start;
    const heldBytes = this.heldBytes;
    if (this.#held === undefined || this.#overflow !== undefined || this.#held.length - this.#heldEnd < size) {
      if (this.#config.server && heldBytes >= blockBytes / 2 && size + blockBytes <= this.#missingBytes()) {
        this.#overflow ??= new BlockList();
        this.#overflow.append(bytes, start, end);
        return;
      }
      const grown = new Uint8Array(this.#capacity(heldBytes + size, bytes, start, end));
      if (this.#held !== undefined) grown.set(this.#held.subarray(this.#heldStart, this.#heldEnd));
      this.#overflow?.moveTo(grown, this.#heldEnd - this.#heldStart);
      this.#overflow = undefined;
      this.#held = grown;
      this.#heldStart = 0;
      this.#heldEnd = heldBytes;
    }
    this.#held.set(bytes.subarray(start, end), this.#heldEnd);
    this.#heldEnd += size;
  }

  /**
   * Twice what is needed, but no more than the current message's announced size, unless further messages already follow
   * it. A client trusts the announced size at once, up to a limit.
   */
  #capacity(needed: number, bytes: Uint8Array, start: number, end: number): number {
    let announced = Number.MAX_SAFE_INTEGER;
    if (this.#held !== undefined && this.heldBytes >= messagePrefixBytes) {
      announced = messagePrefixBytes + readUint32(this.#held, this.#heldStart + 1);
    } else if (this.heldBytes === 0 && end - start >= messagePrefixBytes) {
      announced = messagePrefixBytes + readUint32(bytes, start + 1);
    }
    if (needed > announced) return 2 * needed;
    if (this.#config.server || announced === Number.MAX_SAFE_INTEGER) return Math.min(2 * needed, announced);
    return needed > believedBytesMax ? announced : Math.min(believedBytesMax, announced);
  }
}

export function tooLarge(length: number, sizeMax: number): Status {
  return {
    code: StatusCode.resourceExhausted,
    message: `grpc: received message larger than max (${length} vs. ${sizeMax})`,
  };
}

export function unknownEncoding(encoding: string, server: boolean): Status {
  return {
    code: server ? StatusCode.unimplemented : StatusCode.internal,
    message: `grpc: Decompressor is not installed for grpc-encoding ${quote(encoding)}`,
  };
}
