/** A gRPC call as its handler sees it, on an HTTP/2 stream. */
import {
  type BufferOwner,
  type CallObserver,
  type MessageWriter,
  type MetadataEntries,
  type OnError,
  type PeerInfo,
  type ServerCall,
  type Status,
  StatusCode,
  type StreamReceiver,
  sizeOfPieces,
  slowClient,
  tooLargeToSend,
} from "../call.js";
import type { Http2Connection } from "./connection.js";
import type { GrpcRequest } from "./grpc-request.js";
import type { HeaderBlock } from "./hpack-decoder.js";
import { parseTrailers } from "./message-head.js";
import { type Gunzip, MessageReader, messagePrefixBytes } from "./message-reader.js";
import { ErrorCode, frameHeaderBytes, readUint32, writeUint32 } from "./protocol.js";
import { narrowWindowBytes } from "./receive-windows.js";
import { okFrame, type ResponseHead, responseHead, trailersBlock, trailersOnlyBlock } from "./response-head.js";
import type { Http2Stream, StreamClosure, StreamSink } from "./stream.js";
import type { TimerEntry, TimerWheel } from "./timer-wheel.js";
import { smallUploadBytesMax, type UploadBudget, type Uploader } from "./upload-budget.js";

export interface ServerCallConfig {
  readonly connection: Http2Connection;
  readonly timers: TimerWheel;
  readonly gunzip: Gunzip | undefined;
  readonly peer: PeerInfo;
  /** Receives the exceptions of handlers and writers, after the call has ended. Without it they are rethrown. */
  readonly onError: OnError | undefined;
  /** See `ServerConnectionConfig`. */
  readonly refusal?: (() => string | undefined) | undefined;
  readonly partialMessages?: UploadBudget | undefined;
}

const deadlineStatus: Status = { code: StatusCode.deadlineExceeded, message: "context deadline exceeded" };
const okStatus: Status = { code: StatusCode.ok, message: "" };
const internalStatus: Status = { code: StatusCode.internal, message: "internal error" };
const cancelStatus: Status = { code: StatusCode.cancelled, message: "context canceled" };

/**
 * On a connection with more streams, the time between a request's headers and its end counts as lag. Flow control holds a
 * backlog of messages at the client, and lets their headers pass.
 */
const lightStreamsMax = 64;

/** A message's position, and the bytes of the response's other frames before and after it. */
interface MessagePlace {
  readonly at: number;
  readonly sizeBytes: number;
  readonly before: number;
  readonly after: number;
}

export class GrpcServerCall implements ServerCall, StreamSink, TimerEntry {
  ended = false;
  arrivedMs = 0;
  isScreened = false;
  // For the timer wheel.
  deadlineMs = 0;
  previousTimer: TimerEntry | undefined = undefined;
  nextTimer: TimerEntry | undefined = undefined;

  readonly #config: ServerCallConfig;
  readonly #stream: Http2Stream;
  readonly #request: GrpcRequest;
  readonly #head: ResponseHead;
  #headersSent = false;
  /** Made when a message does not lie whole in one frame. */
  #reader: MessageReader | undefined;
  #receiver: StreamReceiver | undefined;
  /** The request message of a unary call has been handed on. */
  #requestSeen = false;
  /** While the handler is called with it: a request that was put together in memory of its own. */
  #unsharedRequest: Uint8Array | undefined;
  #paused = false;
  #delivering = false;
  #halfCloseDue = false;
  /** How long the request has waited to be read. See `InputLag`. */
  #lagMs = 0;
  /** The size of the request, once its first bytes have come. */
  #requestBytes = 0;
  /** The status that `endLater` has yet to send. */
  #lateStatus: Status | undefined;
  /** Its deadline had passed before it was read. */
  #isSkipped = false;
  /** Received bytes whose window has not been given back. */
  #unconsumedBytes = 0;
  /** What the connection counts as held for this call. */
  #countedBytes = 0;
  /** It is made for the first large message. */
  #uploader: Uploader | undefined;
  /** Set while the handler has the call. */
  #observer: CallObserver | undefined;
  /** The observer's handle for this call. */
  #known = 0;
  #cancelCallback: ((status: Status) => void) | undefined;
  #drainCallback: (() => void) | undefined;

  constructor(config: ServerCallConfig, stream: Http2Stream, request: GrpcRequest) {
    this.#config = config;
    this.#stream = stream;
    this.#request = request;
    this.#head = responseHead(request.contentType);
  }

  get isClientStream(): boolean {
    return this.#request.handler.kind === "stream";
  }

  /** Hands the call to its handler. */
  start(endStream: boolean): void {
    const { handler, timeoutMs } = this.#request;
    const { connection, timers } = this.#config;
    this.#lagMs = Math.floor(connection.inputLag.ms);
    if (timeoutMs !== undefined) {
      const { inputLag, nowMs } = connection;
      this.#isSkipped = handler.kind === "request" && inputLag.skips(timeoutMs, nowMs);
      if (!this.#isSkipped) timers.schedule(this, nowMs - this.#lagMs + timeoutMs);
    }
    try {
      if (handler.kind === "stream") {
        this.arrivedMs = connection.nowMs;
        this.#observe(handler.observer);
        this.#receiver = handler.open(this);
      } else this.#stream.owedSinceMs = connection.nowMs;
      if (endStream) this.#halfClose();
    } catch (error) {
      this.#onThrown(error);
    }
  }

  // --- ServerCall ---

  get path(): string {
    return this.#request.path;
  }

  get metadata(): MetadataEntries {
    return this.#request.metadata;
  }

  get peer(): PeerInfo {
    return this.#config.peer;
  }

  get timeoutMs(): number | undefined {
    return this.#request.timeoutMs;
  }

  get startedMs(): number {
    return this.arrivedMs - this.#lagMs;
  }

  get unsentBytes(): number {
    return this.#stream.unsentBytes;
  }

  get connectionUnsentBytes(): number {
    return this.#config.connection.heldBytes;
  }

  get connectionSentBytes(): number {
    return this.#config.connection.sentDataBytes;
  }

  canSend(sizeBytes: number): boolean {
    return !this.ended && this.#config.connection.canSend(this.#stream, sizeBytes);
  }

  header(name: string): string | undefined {
    const { metadata } = this.#request;
    // An indexed loop is used for speed: each authenticated call looks up several headers.
    for (let i = 0; i < metadata.length; i++) {
      const entry = metadata[i];
      if (entry?.[0] === name && typeof entry[1] === "string") return entry[1];
    }
    return undefined;
  }

  send(sizeBytes: number, write: MessageWriter): boolean {
    if (this.ended) return false;
    this.#observer?.sent(sizeBytes, this.#known);
    return this.#send(sizeBytes, write);
  }

  sendPieces(pieces: readonly Uint8Array[], owner?: BufferOwner): boolean {
    if (this.ended) return false;
    const sizeBytes = sizeOfPieces(pieces);
    this.#observer?.sent(sizeBytes, this.#known);
    return this.#givePieces(sizeBytes, pieces, owner);
  }

  #givePieces(sizeBytes: number, pieces: readonly Uint8Array[], owner?: BufferOwner): boolean {
    if (!this.#maySend(sizeBytes)) return false;
    if (!this.#headersSent) this.#sendHeaders();
    const { connection } = this.#config;
    const at = connection.reserveData(this.#stream, messagePrefixBytes);
    writePrefix(connection.target, at, sizeBytes);
    for (const piece of pieces) connection.give(this.#stream, piece, owner);
    return !this.#stream.choked;
  }

  #send(sizeBytes: number, write: MessageWriter): boolean {
    if (!this.#maySend(sizeBytes)) return false;
    if (!this.#headersSent) this.#sendHeaders();
    this.#writeMessage(sizeBytes, write);
    return !this.#stream.choked;
  }

  respond(sizeBytes: number, write: MessageWriter): void {
    if (this.ended) return;
    if (this.#observer !== undefined) {
      this.#observer.sent(sizeBytes, this.#known);
      // The handler has succeeded, whether or not the message can be sent.
      this.#observeEnd(StatusCode.ok);
    }
    const { connection } = this.#config;
    if (!this.#headersSent && sizeBytes <= connection.limits.sendMessageBytesMax) {
      const at = connection.reserveResponse(this.#stream, this.#head.frame, sizeBytes + messagePrefixBytes, okFrame);
      if (at >= 0) {
        this.#finish(StatusCode.ok);
        const { target } = connection;
        try {
          writeMessage(target, at, sizeBytes, write);
        } catch (error) {
          this.#failMessage(error, target, { at, sizeBytes, before: this.#head.frame.length, after: okFrame.length });
        }
        return;
      }
    }
    this.#send(sizeBytes, write);
    this.end(okStatus);
  }

  respondPieces(pieces: readonly Uint8Array[], owner?: BufferOwner): void {
    if (this.ended) return;
    const sizeBytes = sizeOfPieces(pieces);
    this.#observer?.sent(sizeBytes, this.#known);
    this.#observeEnd(StatusCode.ok);
    this.#givePieces(sizeBytes, pieces, owner);
    this.end(okStatus);
  }

  keep(request: Uint8Array): Uint8Array {
    return request === this.#unsharedRequest ? request : request.slice();
  }

  end(given: Status): void {
    if (this.ended) return;
    const { connection, refusal } = this.#config;
    const why = given.code === StatusCode.ok ? undefined : refusal?.();
    const status = why === undefined ? given : { code: StatusCode.unavailable, message: why };
    this.#finish(status.code);
    if (this.#headersSent) connection.endStream(this.#stream, trailersBlock(status));
    else connection.sendHeaders(this.#stream, trailersOnlyBlock(this.#head, status), true);
  }

  endLater(status: Status, atMs: number): void {
    const { connection, refusal, timers } = this.#config;
    if (this.ended || this.#headersSent || refusal?.() !== undefined) return this.end(status);
    this.#stream.isWindowWithheld = true;
    if (this.#requestBytes > narrowWindowBytes) connection.narrowWindows();
    if (atMs <= connection.nowMs) return this.end(status);
    this.#finish(status.code);
    // An overloaded server holds thousands of these calls for a second or two.
    this.#reader = this.#cancelCallback = undefined;
    this.#lateStatus = status;
    timers.schedule(this, atMs);
  }

  pauseReceiving(): void {
    this.#paused = true;
    this.#stream.owedSinceMs = -1;
  }

  resumeReceiving(): void {
    if (!this.#paused || this.ended) return;
    this.#paused = false;
    if (this.#delivering) return;
    try {
      this.#delivering = true;
      const wrong = this.#reader?.resume(this);
      this.#delivering = false;
      this.#settle(wrong);
    } catch (error) {
      this.#onThrown(error);
    }
  }

  onCancel(callback: (status: Status) => void): void {
    this.#cancelCallback = callback;
  }

  onDrain(callback: () => void): void {
    this.#drainCallback = callback;
  }

  // --- StreamSink ---

  onHeaders(block: HeaderBlock): void {
    // Only trailers can come here; gRPC clients send none, and what they say is of no interest.
    if (parseTrailers(block) === undefined) {
      this.#config.connection.failStream(this.#stream, ErrorCode.protocolError, "malformed trailers");
      return;
    }
    if (this.ended) return;
    try {
      this.#halfClose();
    } catch (error) {
      this.#onThrown(error);
    }
  }

  onData(bytes: Uint8Array, start: number, end: number, endStream: boolean): void {
    try {
      this.#receive(bytes, start, end, endStream);
    } catch (error) {
      this.#onThrown(error);
    }
  }

  #receive(bytes: Uint8Array, start: number, end: number, endStream: boolean): void {
    const size = end - start;
    this.#unconsumedBytes += size;
    if (this.#requestBytes === 0 && !this.ended) this.#onFirstData(bytes, start, end);
    if (this.ended) return this.#giveBack();
    if (this.#isSkipped) return this.#discard(endStream);
    if (this.#reader === undefined && !this.#paused && isWholeMessage(bytes, start, end, this.#sizeMax)) {
      this.#delivering = true;
      this.onMessage(bytes.subarray(start + messagePrefixBytes, end));
      this.#delivering = false;
      if (endStream) this.#halfCloseDue = true;
      this.#settle(undefined);
      return;
    }
    this.#onPartialData(bytes, start, end, endStream);
  }

  #onFirstData(bytes: Uint8Array, start: number, end: number): void {
    const from = start + messagePrefixBytes;
    this.#requestBytes = end < from ? end - start : messagePrefixBytes + readUint32(bytes, start + 1);
    const { handler } = this.#request;
    if (this.#requestBytes <= end - start || !this.#config.connection.hasNarrowWindows || this.#isSkipped) return;
    // A compressed request cannot be judged by its beginning.
    if (handler.kind !== "request" || handler.screen === undefined || bytes[start] !== 0) return;
    this.#arrive();
    // The rest of the request would wait as long again.
    this.#lagMs *= 2;
    handler.screen(this, bytes.subarray(from, end));
    this.isScreened = true;
  }

  /** The call ends with its request if that is on its way, because a response before that would need a reset too. */
  #discard(endStream: boolean): void {
    const isNarrow = this.#config.connection.hasNarrowWindows;
    if (!endStream && !isNarrow) return this.#giveBack();
    this.#arrive();
    // Such a call keeps the windows narrow, but only a refusal may make them so.
    if (isNarrow) this.endLater(deadlineStatus, 0);
    else this.end(deadlineStatus);
  }

  /** The request of a unary call has come, or as much of it as is needed to judge it. */
  #arrive(): void {
    const { handler, timeoutMs } = this.#request;
    const { nowMs, streamCount } = this.#config.connection;
    this.arrivedMs = nowMs;
    if (timeoutMs !== undefined && streamCount > lightStreamsMax && !this.#isSkipped)
      this.#lagMs = Math.max(0, Math.floor(nowMs + timeoutMs - this.deadlineMs));
    if (this.#observer === undefined) this.#observe(handler.observer);
  }

  onClosed(closure: StreamClosure): void {
    if (this.ended) return this.#config.timers.cancel(this);
    const status = closure.kind === "failed" ? { code: StatusCode.internal, message: closure.why } : cancelStatus;
    this.#finish(status.code);
    this.#reportCancelled(status);
  }

  onWritable(): void {
    if (this.ended) return;
    try {
      this.#drainCallback?.();
    } catch (error) {
      this.#onThrown(error);
    }
  }

  // --- MessageSink ---

  onMessage(message: Uint8Array, mayKeep = false): boolean {
    const { handler } = this.#request;
    if (handler.kind === "stream") {
      this.#observer?.received(message, this.#known);
      this.#receiver?.onMessage(message);
    } else if (!this.#requestSeen) {
      this.#requestSeen = true;
      this.#stream.owedSinceMs = -1;
      this.#arrive();
      this.#observer?.received(message, this.#known);
      if (mayKeep) this.#unsharedRequest = message;
      handler.handle(this, message);
      this.#unsharedRequest = undefined;
    }
    return !this.#paused && !this.ended;
  }

  // --- TimerEntry ---

  onDeadline(): void {
    if (this.#lateStatus !== undefined)
      this.#config.connection.sendHeaders(this.#stream, trailersOnlyBlock(this.#head, this.#lateStatus), true);
    if (this.ended) return;
    // Trailers that are queued after unread data would not reach the client.
    if (this.#stream.unsentBytes === 0) this.end(deadlineStatus);
    else this.#abort(ErrorCode.cancel, deadlineStatus.code);
    this.#reportCancelled(deadlineStatus);
  }

  // --- what handlers throw ---

  /** Ends the call, if that has not been done, and lets the handler release what it holds. */
  #onThrown(error: unknown): void {
    this.#delivering = false;
    if (!this.ended) {
      this.end(internalStatus);
      this.#reportCancelled(internalStatus);
    }
    this.#report(error);
  }

  #reportCancelled(status: Status): void {
    const callback = this.#cancelCallback;
    this.#cancelCallback = undefined;
    try {
      callback?.(status);
    } catch (error) {
      this.#report(error);
    }
  }

  #report(error: unknown): void {
    const { onError } = this.#config;
    if (onError === undefined) throw error;
    onError(error);
  }

  /**
   * Called when a message could not be written at `at`. `before` and `after` are the bytes of the response's other
   * frames.
   */
  #failMessage(error: unknown, target: Uint8Array, place: MessagePlace): void {
    const { at, sizeBytes, before, after } = place;
    const dataBytes = messagePrefixBytes + sizeBytes;
    const start = at - frameHeaderBytes - before;
    if (!this.ended) this.#finish(StatusCode.internal);
    this.#config.connection.failMessage(this.#stream, target, { start, end: at + dataBytes + after, dataBytes });
    this.#report(error);
  }

  #observe(observer: CallObserver | undefined): void {
    if (observer === undefined) return;
    this.#observer = observer;
    this.#known = observer.started(this);
  }

  #observeEnd(code: StatusCode): void {
    if (this.#observer === undefined) return;
    this.#observer.ended(code, this.#known);
    this.#observer = undefined;
  }

  // --- receiving ---

  get #sizeMax(): number {
    return this.#config.connection.limits.receiveMessageBytesMax;
  }

  #onPartialData(bytes: Uint8Array, start: number, end: number, endStream: boolean): void {
    this.#reader ??= new MessageReader({
      sizeMax: this.#sizeMax,
      encoding: this.#request.encoding,
      gunzip: this.#config.gunzip,
      server: true,
    });
    if (endStream) this.#halfCloseDue = true;
    let wrong: Status | undefined;
    if (this.#paused) this.#reader.hold(bytes, start, end);
    else {
      this.#delivering = true;
      wrong = this.#reader.push(bytes, start, end, this);
      this.#delivering = false;
    }
    this.#settle(wrong);
  }

  /** After messages were delivered: returns their window, checks the limits, and handles the end of the request. */
  #settle(wrong: Status | undefined): void {
    const { connection } = this.#config;
    if (this.ended) {
      this.#giveBack();
      return;
    }
    if (wrong !== undefined) {
      if (wrong.code === StatusCode.resourceExhausted) connection.reportLimit("request-size");
      this.#refuse(wrong);
      return;
    }
    this.#countHeld();
    if (this.ended || this.#paused) return;
    this.#giveBack();
    const held = this.#reader?.heldBytes ?? 0;
    const owes = this.#request.handler.kind === "stream" ? held > 0 : !this.#requestSeen;
    // Each part restarts the timeout: a slow upload, or a busy stream that is always within a message, makes progress.
    this.#stream.owedSinceMs = owes ? connection.nowMs : -1;
    if (this.#halfCloseDue) this.#halfClose();
  }

  #giveBack(): void {
    if (this.#unconsumedBytes === 0) return;
    this.#config.connection.consume(this.#stream, this.#unconsumedBytes);
    this.#unconsumedBytes = 0;
  }

  #countHeld(): void {
    const held = this.#reader?.heldBytes ?? 0;
    if (held === this.#countedBytes) return;
    const { connection, partialMessages } = this.#config;
    connection.partialMessageBytes += held - this.#countedBytes;
    this.#countedBytes = held;
    if (connection.partialMessageBytes > connection.limits.partialMessageBytesMax) return this.#refuseUnfinished();
    if (held > smallUploadBytesMax) this.#uploader ??= this.#newUploader();
    if (this.#uploader !== undefined) partialMessages?.hold(this.#uploader, held);
  }

  #newUploader(): Uploader {
    return {
      setWaiting: (isWaiting) => {
        this.#stream.isWindowWithheld = isWaiting;
        this.#config.connection.consume(this.#stream, 0);
      },
      refuse: () => this.#refuseUnfinished(),
    };
  }

  #refuseUnfinished(): void {
    this.#reader = undefined;
    this.#config.connection.reportLimit("partial-messages");
    this.#refuse({ code: StatusCode.resourceExhausted, message: "grpc: too many unfinished messages" });
  }

  #halfClose(): void {
    this.#halfCloseDue = false;
    this.#stream.owedSinceMs = -1;
    const { handler } = this.#request;
    // grpc-go ignores trailing bytes that are less than a whole prefix.
    if ((this.#reader?.heldBytes ?? 0) >= messagePrefixBytes) {
      const code = handler.kind === "stream" ? StatusCode.internal : StatusCode.unknown;
      this.#refuse({ code, message: "unexpected EOF" });
    } else if (handler.kind === "stream") this.#receiver?.onHalfClose();
    else if (!this.#requestSeen) this.#refuse({ code: StatusCode.unknown, message: "EOF" });
  }

  /** Ends the call because of the client's input, and notifies the handler if it has the call. */
  #refuse(status: Status): void {
    this.end(status);
    if (this.#requestSeen || this.#receiver !== undefined) this.#reportCancelled(status);
  }

  // --- sending ---

  /** False when the call had to be ended instead. */
  #maySend(sizeBytes: number): boolean {
    const { connection } = this.#config;
    const sizeMax = connection.limits.sendMessageBytesMax;
    if (sizeBytes > sizeMax) {
      connection.reportLimit("response-size");
      this.end(tooLargeToSend(sizeBytes, sizeMax));
      return false;
    }
    if (connection.withinCaps(this.#stream, sizeBytes)) return true;
    this.#abort(ErrorCode.enhanceYourCalm, StatusCode.resourceExhausted);
    this.#reportCancelled(slowClient);
    return false;
  }

  #abort(code: ErrorCode, status: StatusCode): void {
    this.#finish(status);
    this.#config.connection.reset(this.#stream, code);
  }

  #sendHeaders(): void {
    this.#headersSent = true;
    this.#config.connection.sendHeaders(this.#stream, this.#head.block, false);
  }

  #writeMessage(sizeBytes: number, write: MessageWriter): void {
    const { connection } = this.#config;
    const at = connection.reserveData(this.#stream, sizeBytes + messagePrefixBytes);
    const { target } = connection;
    try {
      writeMessage(target, at, sizeBytes, write);
    } catch (error) {
      this.#failMessage(error, target, { at, sizeBytes, before: 0, after: 0 });
      this.#reportCancelled(internalStatus);
    }
  }

  #finish(code: StatusCode): void {
    this.ended = true;
    this.#observeEnd(code);
    const { connection, timers } = this.#config;
    timers.cancel(this);
    connection.partialMessageBytes -= this.#countedBytes;
    if (this.#uploader !== undefined) this.#config.partialMessages?.hold(this.#uploader, 0);
    this.#countedBytes = 0;
    this.#stream.owedSinceMs = -1;
    if (!this.#delivering) this.#giveBack();
  }
}

/** Writes the length prefix and the message. The target is read first: the writer may cause other output. */
export function writeMessage(target: Uint8Array, at: number, sizeBytes: number, write: MessageWriter): void {
  writePrefix(target, at, sizeBytes);
  write(target, at + messagePrefixBytes);
}

function writePrefix(target: Uint8Array, at: number, sizeBytes: number): void {
  target[at] = 0;
  writeUint32(target, at + 1, sizeBytes);
}

/** The usual case: a frame that is exactly one plain message within the limit. */
export function isWholeMessage(bytes: Uint8Array, start: number, end: number, sizeMax: number): boolean {
  const size = end - start - messagePrefixBytes;
  return size >= 0 && bytes[start] === 0 && readUint32(bytes, start + 1) === size && size <= sizeMax;
}
