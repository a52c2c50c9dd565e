/** A gRPC call as its client sees it, on an HTTP/2 stream. */
import { type MessageWriter, type Status, StatusCode } from "../call.js";
import type { CancelSignal, ClientCall, ClientCallOptions, ClientReceiver, ClientStatus } from "../client-call.js";
import type { Http2Connection } from "./connection.js";
import { type ResponseHeaderFields, readResponseHeaders, readTrailers, statusOfResetCode } from "./grpc-response.js";
import type { HeaderBlock } from "./hpack-decoder.js";
import { parseResponse, parseTrailers, type ResponseHead } from "./message-head.js";
import { type Gunzip, MessageReader, messagePrefixBytes } from "./message-reader.js";
import { ErrorCode } from "./protocol.js";
import { isWholeMessage, writeMessage } from "./server-call.js";
import type { Http2Stream, StreamClosure, StreamSink } from "./stream.js";
import { slotMs, type TimerEntry, type TimerWheel } from "./timer-wheel.js";

export interface ClientCallConfig {
  readonly connection: Http2Connection;
  readonly timers: TimerWheel;
  readonly gunzip: Gunzip | undefined;
}

const cancelStatus: Status = { code: StatusCode.cancelled, message: "context canceled" };
const deadlineStatus: Status = { code: StatusCode.deadlineExceeded, message: "context deadline exceeded" };

/** The parsed form of a response's header block, cached as the block's memo. */
interface Judged {
  readonly head: ResponseHead;
  readonly headers: ResponseHeaderFields;
}

export class GrpcClientCall implements ClientCall, StreamSink, TimerEntry {
  ended = false;
  // For the timer wheel.
  deadlineMs = 0;
  previousTimer: TimerEntry | undefined = undefined;
  nextTimer: TimerEntry | undefined = undefined;

  readonly #config: ClientCallConfig;
  readonly #receiver: ClientReceiver;
  readonly #sizeMax: number;
  /** Undefined while the call waits for a free stream. */
  #stream: Http2Stream | undefined;
  /** What was sent before the stream was opened. */
  #early: { readonly bytes: Uint8Array; readonly last: boolean }[] = [];
  #halfClosed = false;
  /** The number of messages that the caller has tried to send, and the size of the last one. */
  #messageCount = 0;
  #lastSizeBytes = 0;
  #headersSeen = false;
  #encoding: string | undefined;
  #reader: MessageReader | undefined;
  #paused = false;
  #delivering = false;
  #unconsumedBytes = 0;
  /** The server's status, which waits for messages that are held back. */
  #statusDue: Status | undefined;
  #signal: CancelSignal | undefined;
  readonly #onAbort = (): void => this.cancel();

  constructor(config: ClientCallConfig, options: ClientCallOptions, receiver: ClientReceiver) {
    this.#config = config;
    this.#receiver = receiver;
    this.#sizeMax = options.receiveMessageBytesMax ?? config.connection.limits.receiveMessageBytesMax;
    this.#signal = options.signal;
  }

  /** Watches the signal and the deadline. */
  arm(timeoutMs: number | undefined, nowMs: number): void {
    if (this.#signal?.aborted === true) return this.cancel();
    this.#signal?.addEventListener("abort", this.#onAbort);
    if (timeoutMs !== undefined) this.#config.timers.schedule(this, nowMs + timeoutMs);
  }

  /** The call's stream has been opened. */
  opened(stream: Http2Stream): void {
    this.#stream = stream;
    const early = this.#early;
    this.#early = [];
    for (const { bytes, last } of early) {
      const write: MessageWriter = (target, at) => target.set(bytes, at);
      if (last) this.#writeLast(stream, bytes.length, write);
      else this.#write(stream, bytes.length, write);
    }
    if (this.#halfClosed) this.#config.connection.endStream(stream, undefined);
  }

  /** The call ends before its stream was opened, or with it. */
  fail(status: Status, unprocessed: boolean): void {
    if (!this.ended) this.#finish({ ...status, unprocessed });
  }

  // --- ClientCall ---

  get unsentBytes(): number {
    return this.#stream?.unsentBytes ?? 0;
  }

  send(sizeBytes: number, write: MessageWriter): boolean {
    const stream = this.#stream;
    if (!this.#maySend(sizeBytes)) return false;
    if (stream === undefined) {
      this.#sendEarly(sizeBytes, write, { last: false });
      return true;
    }
    this.#write(stream, sizeBytes, write);
    return !stream.choked;
  }

  sendLast(sizeBytes: number, write: MessageWriter): void {
    if (!this.#maySend(sizeBytes)) return;
    this.#halfClosed = true;
    if (this.#stream === undefined) this.#sendEarly(sizeBytes, write, { last: true });
    else this.#writeLast(this.#stream, sizeBytes, write);
  }

  halfClose(): void {
    if (this.ended || this.#halfClosed) return;
    this.#halfClosed = true;
    if (this.#stream !== undefined) this.#config.connection.endStream(this.#stream, undefined);
  }

  cancel(): void {
    this.#abort(cancelStatus);
  }

  pauseReceiving(): void {
    this.#paused = true;
  }

  resumeReceiving(): void {
    if (!this.#paused || this.ended) return;
    this.#paused = false;
    if (this.#delivering) return;
    this.#delivering = true;
    const wrong = this.#reader?.resume(this);
    this.#delivering = false;
    this.#settle(wrong);
  }

  // --- StreamSink ---

  onHeaders(block: HeaderBlock, endStream: boolean): void {
    if (this.#headersSeen) {
      if (!endStream) return this.#malformed("a HEADERS frame cannot appear in the middle of a stream");
      const fields = parseTrailers(block);
      if (fields === undefined) return this.#malformed("malformed trailers");
      return this.#onStatus(readTrailers(fields));
    }
    const judged = judge(block);
    if (judged === undefined) return this.#malformed("malformed header: missing HTTP status");
    const { head, headers } = judged;
    if (head.status < 200) {
      if (endStream) this.#malformed(`protocol error: informational header with status code ${head.status}`);
      return;
    }
    this.#headersSeen = true;
    if (headers.refused !== undefined) return this.#abort(headers.refused);
    if (endStream) return this.#onStatus(readTrailers(head.fields));
    this.#encoding = headers.encoding;
    this.#receiver.onHeaders?.(headers.metadata);
  }

  onData(bytes: Uint8Array, start: number, end: number, endStream: boolean): void {
    if (!this.#headersSeen) return this.#malformed("received DATA before headers");
    this.#unconsumedBytes += end - start;
    let wrong: Status | undefined;
    if (this.#reader === undefined && !this.#paused && isWholeMessage(bytes, start, end, this.#sizeMax)) {
      this.#delivering = true;
      this.#receiver.onMessage(bytes.subarray(start + messagePrefixBytes, end));
      this.#delivering = false;
    } else if (start < end) wrong = this.#onPartialData(bytes, start, end);
    this.#settle(wrong);
    if (endStream && !this.ended) this.#onStatus(readTrailers([]));
  }

  onClosed(closure: StreamClosure): void {
    // The status has come already; it only waits for the messages before it.
    if (this.#statusDue !== undefined) return;
    switch (closure.kind) {
      case "reset": {
        if (closure.code === ErrorCode.cancel && this.#isDeadlineDue()) return this.fail(deadlineStatus, false);
        // REFUSED_STREAM is no exception. In spite of RFC 9113 §8.7, haproxy sends it for a request that it has forwarded.
        return this.fail(statusOfResetCode(closure.code), false);
      }
      case "failed":
        return this.fail({ code: StatusCode.internal, message: closure.why }, false);
      case "unprocessed": {
        const message = "the stream is rejected because server is draining the connection";
        if (!this.ended) this.#finish({ code: StatusCode.unavailable, message, unprocessed: true, wasSent: true });
        return;
      }
      case "lost":
        return this.fail({ code: StatusCode.unavailable, message: closure.why }, false);
    }
  }

  /**
   * The server keeps the same deadline and resets the call when it passes, sometimes before our timer fires. grpc-go
   * also reports such a reset as an exceeded deadline.
   */
  #isDeadlineDue(): boolean {
    return this.deadlineMs > 0 && this.#config.timers.nowMs + slotMs >= this.deadlineMs;
  }

  onWritable(): void {
    if (!this.ended) this.#receiver.onDrain?.();
  }

  // --- MessageSink ---

  onMessage(message: Uint8Array, mayKeep: boolean): boolean {
    this.#receiver.onMessage(message, mayKeep);
    return !this.#paused && !this.ended;
  }

  // --- TimerEntry ---

  onDeadline(): void {
    this.#abort(deadlineStatus);
  }

  // --- receiving ---

  #onPartialData(bytes: Uint8Array, start: number, end: number): Status | undefined {
    this.#reader ??= new MessageReader({
      sizeMax: this.#sizeMax,
      encoding: this.#encoding,
      gunzip: this.#config.gunzip,
      server: false,
    });
    if (this.#paused) {
      this.#reader.hold(bytes, start, end);
      return undefined;
    }
    this.#delivering = true;
    const wrong = this.#reader.push(bytes, start, end, this);
    this.#delivering = false;
    return wrong;
  }

  #settle(wrong: Status | undefined): void {
    if (this.ended) return this.#giveBack();
    if (wrong !== undefined) return this.#abort(wrong);
    if (this.#paused) return;
    this.#giveBack();
    if (this.#statusDue !== undefined) this.#onStatus(this.#statusDue);
  }

  #giveBack(): void {
    if (this.#stream === undefined || this.#unconsumedBytes === 0) return;
    this.#config.connection.consume(this.#stream, this.#unconsumedBytes);
    this.#unconsumedBytes = 0;
  }

  #onStatus(status: Status): void {
    const held = this.#reader?.heldBytes ?? 0;
    if (held > 0 && this.#paused) {
      this.#statusDue = status;
      return;
    }
    const truncated = held > 0 && status.code === StatusCode.ok;
    const final: Status = truncated ? { code: StatusCode.internal, message: "unexpected EOF" } : status;
    // The server has finished the call, but our side of the stream may still be open.
    if (this.#stream !== undefined) this.#config.connection.reset(this.#stream, ErrorCode.noError);
    this.#finish({ ...final, unprocessed: this.#refusesRequestSize(final) });
  }

  /** Whether the server has refused the call's only message unread. A proxy uses the same text for a response, with its size. */
  #refusesRequestSize({ code, message }: Status): boolean {
    if (code !== StatusCode.resourceExhausted || this.#messageCount !== 1) return false;
    return message.startsWith(`grpc: received message larger than max (${this.#lastSizeBytes} vs. `);
  }

  #malformed(message: string): void {
    if (this.ended) return;
    const stream = this.#stream;
    this.#finish({ code: StatusCode.internal, message, unprocessed: false });
    if (stream !== undefined) this.#config.connection.failStream(stream, ErrorCode.protocolError, message);
  }

  // --- sending ---

  #maySend(sizeBytes: number): boolean {
    if (this.ended || this.#halfClosed) return false;
    const { connection } = this.#config;
    const sizeMax = connection.limits.sendMessageBytesMax;
    this.#messageCount++;
    this.#lastSizeBytes = sizeBytes;
    if (sizeBytes > sizeMax) {
      const message = `trying to send message larger than max (${sizeBytes} vs. ${sizeMax})`;
      this.#abort({ code: StatusCode.resourceExhausted, message }, { isUnsent: this.#messageCount === 1 });
      return false;
    }
    const earlyBytes = this.#early.reduce((sum, { bytes }) => sum + bytes.length, 0);
    const stream = this.#stream;
    const within =
      stream === undefined ? earlyBytes <= connection.limits.unsentStreamBytesMax : connection.withinCaps(stream);
    if (!within) this.#abort({ code: StatusCode.resourceExhausted, message: "the server does not read fast enough" });
    return within;
  }

  #sendEarly(sizeBytes: number, write: MessageWriter, { last }: { last: boolean }): void {
    const bytes = new Uint8Array(sizeBytes);
    write(bytes, 0);
    this.#early.push({ bytes, last });
  }

  #write(stream: Http2Stream, sizeBytes: number, write: MessageWriter): void {
    if (stream.closed || stream.localEnding) return;
    const { connection } = this.#config;
    const at = connection.reserveData(stream, sizeBytes + messagePrefixBytes);
    writeMessage(connection.target, at, sizeBytes, write);
  }

  #writeLast(stream: Http2Stream, sizeBytes: number, write: MessageWriter): void {
    if (stream.closed || stream.localEnding) return;
    const { connection } = this.#config;
    const at = connection.reserveLastData(stream, sizeBytes + messagePrefixBytes);
    writeMessage(connection.target, at, sizeBytes, write);
  }

  // --- the end ---

  #abort(status: Status, { isUnsent = false } = {}): void {
    if (this.ended) return;
    const unprocessed = isUnsent || this.#stream === undefined;
    if (this.#stream !== undefined) this.#config.connection.reset(this.#stream, ErrorCode.cancel);
    this.#finish({ ...status, unprocessed });
  }

  #finish(status: ClientStatus): void {
    this.ended = true;
    this.#config.timers.cancel(this);
    this.#signal?.removeEventListener("abort", this.#onAbort);
    if (!this.#delivering) this.#giveBack();
    this.#early = [];
    this.#receiver.onEnd(status);
  }
}

function judge(block: HeaderBlock): Judged | undefined {
  const memo = block.memo as Judged | undefined;
  if (memo !== undefined) return memo;
  const head = parseResponse(block);
  if (head === undefined) return undefined;
  const judged = { head, headers: readResponseHeaders(head) };
  block.memo = judged;
  return judged;
}

/** Joins two header blocks: the part that was encoded once, and the part that changes from call to call. */
export function joinBlocks(first: Uint8Array, second: Uint8Array): Uint8Array {
  if (second.length === 0) return first;
  const block = new Uint8Array(first.length + second.length);
  block.set(first);
  block.set(second, first.length);
  return block;
}
