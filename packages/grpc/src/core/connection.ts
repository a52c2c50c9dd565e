/**
 * The state machine of one HTTP/2 connection, for both roles: bytes in, bytes out, time passed in. It enforces the
 * protocol's rules and limits, and hands header blocks and data to the sinks of its streams; the role interprets them.
 * Source: RFC 9113.
 */
import type { BufferOwner } from "../call.js";
import { assert } from "./assert.js";
import { ConnectionFrames } from "./connection-frames.js";
import { ConnectionTimeouts } from "./connection-timeouts.js";
import { ControlFrames, pingPurpose } from "./control-frames.js";
import { FloodGuard } from "./flood-guard.js";
import { FrameReader } from "./frame-reader.js";
import type { HeaderBlock } from "./hpack-decoder.js";
import { InputLag } from "./input-lag.js";
import type { ConnectionLimits, LimitName } from "./limits.js";
import type { ChunkPool, OutputChunk } from "./output.js";
import {
  clientPreface,
  ErrorCode,
  errorName,
  Flag,
  FrameType,
  initialWindowBytes,
  SettingId,
  streamIdMax,
} from "./protocol.js";
import { ReceiveWindows } from "./receive-windows.js";
import { type FramePlace, type OutputLoad, SendScheduler } from "./send-scheduler.js";
import { Http2Stream, idleSink, type StreamClosure, type StreamSink } from "./stream.js";
import { StreamFrames } from "./stream-frames.js";
import { StreamTable } from "./stream-table.js";
import { smallMessageBytes } from "./streaming-backlog.js";
import type { TimerWheel } from "./timer-wheel.js";

/** What a connection needs of the server or client it belongs to. */
export interface ConnectionRole {
  /** Server: a stream has been opened with this block; the role sets its sink or resets it. */
  onStream(stream: Http2Stream, block: HeaderBlock, endStream: boolean): void;
  /** A stream is gone, so that another may be opened. */
  onStreamClosed(): void;
  /** The peer's settings have changed; called at least once before anything else happens. */
  onSettings(): void;
  /** The peer takes no new streams. Those above `lastStreamId` have been closed as unprocessed before. */
  onGoAway(code: ErrorCode, debug: string): void;
  /** The connection is over, and every stream has been notified. Any remaining output should still be flushed. */
  onOver(why: string): void;
  /** There is something to flush; called once until `flush`. */
  onOutput(): void;
  /** The peer has reached a limit. */
  onLimit?(limit: LimitName): void;
}

export interface ConnectionConfig {
  readonly role: "server" | "client";
  readonly limits: ConnectionLimits;
  readonly pool: ChunkPool;
  /** Counts what is held for peers. */
  readonly load?: OutputLoad | undefined;
  /** Drives timeouts and keepalive; its `nowMs` is the time between two `receive`. */
  readonly timers: TimerWheel;
  /** False in a server that has read the preface already. */
  readonly expectPreface?: boolean;
  /** A random 32-bit number that the peer does not know. Without it the peer may choose stream numbers that collide. */
  readonly seed?: number | undefined;
}

/** The connection's cap allows at least this many messages of any size: several huge responses may complete at once. */
const largeMessagesMin = 8;
/** The windows stay narrow for so long after the last refusal. */
const narrowMs = 2000;
/** The number of stream table slots that are checked at a time for overdue messages. */
const placesPerLook = 16_384;

export class Http2Connection {
  /** The time of the last event, in the timer wheel's milliseconds. */
  nowMs: number;
  /** SETTINGS_MAX_CONCURRENT_STREAMS of the peer. */
  peerStreamsMax: number = Number.MAX_SAFE_INTEGER;
  readonly limits: ConnectionLimits;
  /** Parts of unfinished messages held for the streams' sinks; the sinks keep the count. */
  partialMessageBytes = 0;
  /** Set by `receive`: how long the socket should not be read, because the peer abandons streams too fast. */
  readDelayMs = 0;
  /** Frames that were handled so far. */
  frameCount = 0;

  readonly #role: ConnectionRole;
  readonly inputLag: InputLag = new InputLag();
  readonly #isServer: boolean;
  readonly #reader: FrameReader;
  readonly #scheduler: SendScheduler;
  readonly #control: ControlFrames;
  readonly #windows: ReceiveWindows;
  readonly #table: StreamTable;
  readonly #streamFrames: StreamFrames;
  readonly #connectionFrames: ConnectionFrames;
  readonly #guard: FloodGuard;
  readonly #timeouts: ConnectionTimeouts;

  #prefaceBytesRead: number;
  #over = false;
  #overWhy = "";
  #flushWanted = false;
  #draining = false;
  /** When the last stream was closed, or the connection made. */
  #lastStreamMs: number;
  /** When the windows may be wide again. */
  #narrowUntilMs = 0;
  /** Streams we have ended while the peer has not; they are reset at the next flush if it has not by then. */
  #lingering: Http2Stream[] = [];

  constructor(role: ConnectionRole, config: ConnectionConfig) {
    const { limits, timers } = config;
    const isServer = config.role === "server";
    this.#role = role;
    this.#isServer = isServer;
    this.limits = limits;
    this.nowMs = timers.nowMs;
    this.#lastStreamMs = timers.nowMs;
    this.#reader = new FrameReader({
      onFrame: (type, flags, streamId, bytes, start, end) => this.#onFrame(type, flags, streamId, bytes, start, end),
      onFrameTooLarge: (type, streamId) => this.#onFrameTooLarge(type, streamId),
    });
    const scheduler = new SendScheduler(
      { onOutput: () => this.#wantFlush(), onLocalEnd: (stream) => this.#onLocalEnd(stream) },
      limits,
      { pool: config.pool, load: config.load, isClient: !isServer },
    );
    this.#scheduler = scheduler;
    this.#control = new ControlFrames(scheduler);
    this.#windows = new ReceiveWindows(limits, this.#control);
    this.#table = new StreamTable(isServer ? 0 : -1, config.seed);
    this.#guard = new FloodGuard(this, limits);
    this.#connectionFrames = new ConnectionFrames(
      {
        now: () => this.nowMs,
        setPeerStreamsMax: (count) => {
          this.peerStreamsMax = count;
        },
        onSettings: () => role.onSettings(),
        onDrainPing: () => this.#onDrainPing(),
        onLagPing: () => this.inputLag.acknowledged(),
        onGoAway: (lastStreamId, code, debug) => this.#onGoAway(lastStreamId, code, debug),
        streamError: (streamId, code, why) => this.#streamError(streamId, code, why),
        fail: (code, why) => this.fail(code, why),
        reportLimit: (limit) => this.reportLimit(limit),
        wantFlush: () => this.#wantFlush(),
      },
      { isServer, limits, table: this.#table, scheduler, control: this.#control, guard: this.#guard },
    );
    this.#streamFrames = new StreamFrames(
      {
        onStream: (stream, block, endStream) => role.onStream(stream, block, endStream),
        onRemoteEnd: (stream) => this.#onRemoteEnd(stream),
        closeStream: (stream) => this.#close(stream),
        streamError: (streamId, code, why) => this.#streamError(streamId, code, why),
        fail: (code, why) => this.fail(code, why),
        refuseStream: (streamId, code) => {
          this.#writeReset(streamId, code);
          this.#guard.countAbandoned();
        },
        countAbandoned: () => this.#guard.countAbandoned(),
        reportLimit: (limit) => this.reportLimit(limit),
        countIdleFrame: () => this.#guard.countIdleFrame(),
      },
      { isServer, limits, table: this.#table, windows: this.#windows },
    );
    this.#timeouts = new ConnectionTimeouts(this, { limits, timers, isServer });
    this.#prefaceBytesRead = isServer && config.expectPreface !== false ? 0 : clientPreface.length;
  }

  /** Sends our side of the preface and starts the clock. */
  start(): void {
    if (!this.#isServer) this.#control.preface();
    const { limits } = this;
    const settings: [id: number, value: number][] = [[SettingId.initialWindowSize, limits.streamWindowBytes]];
    settings.push([SettingId.maxHeaderListSize, limits.headerListBytesMax]);
    if (limits.headerTableBytesMax !== 4096) settings.push([SettingId.headerTableSize, limits.headerTableBytesMax]);
    if (this.#isServer) settings.push([SettingId.maxConcurrentStreams, limits.streamsMax]);
    else settings.push([SettingId.enablePush, 0]);
    this.#control.settings(settings);
    const more = limits.connectionWindowBytes - initialWindowBytes;
    if (more > 0) this.#control.windowUpdate(0, more);
    this.#timeouts.start();
  }

  // --- for the adapter ---

  /** Takes what the socket received. The bytes are not kept. */
  receive(chunk: Uint8Array, nowMs: number): void {
    this.nowMs = nowMs;
    this.readDelayMs = 0;
    if (this.#over) return;
    this.#timeouts.received(nowMs);
    let at = 0;
    while (this.#prefaceBytesRead < clientPreface.length && at < chunk.length) {
      if (chunk[at++] !== clientPreface[this.#prefaceBytesRead++]) {
        this.fail(ErrorCode.protocolError, "bad connection preface");
        return;
      }
    }
    this.#reader.push(chunk, at);
    this.#timeouts.readUpTo(this.#reader, this.#streamFrames.midBlock, nowMs);
    if (this.readDelayMs > 0) this.reportLimit("abandoned-streams");
    this.#widenWhenDue();
  }

  /** What to write to the socket now. Each chunk goes back to the pool once written, with `sent`. */
  flush(): readonly OutputChunk[] {
    // Anything that sinks send during the flush is included in it.
    this.#flushWanted = true;
    this.#resetLingering();
    const chunks = this.#scheduler.flush();
    this.#flushWanted = false;
    return chunks;
  }

  /** The socket has written this many flushed bytes. */
  sent(bytes: number): void {
    this.#scheduler.sent(bytes);
    if (this.#scheduler.waiting) this.#wantFlush();
  }

  /** True while nothing more should be read: the peer does not read our responses to its control frames. */
  get congested(): boolean {
    return this.#scheduler.congested;
  }

  /** The connection is over: after the flush, close the socket. */
  get over(): boolean {
    return this.#over;
  }

  /** The socket is gone, or will be closed without a GOAWAY. */
  lost(why: string): void {
    this.#scheduler.socketLost();
    this.#finish(why);
  }

  // --- for the role ---

  /** Since when no stream has been open; undefined while one is. */
  get idleSinceMs(): number | undefined {
    return this.#table.size === 0 ? this.#lastStreamMs : undefined;
  }

  get streamCount(): number {
    return this.#table.size;
  }

  /** Whether streams are open, and each is a call in which the client sends many messages. */
  get hasOnlyClientStreams(): boolean {
    return this.#table.size > 0 && this.#table.list(({ sink }) => sink.isClientStream !== true).length === 0;
  }

  /** No new streams: we drain, the peer goes away, or it is over. */
  get closing(): boolean {
    return this.#over || this.#draining || this.#connectionFrames.peerGoingAway;
  }

  /** Client: opens a stream. The caller keeps to `peerStreamsMax`. */
  open(sink: StreamSink, block: Uint8Array, endStream: boolean): Http2Stream {
    assert(!this.#isServer && !this.closing, "only a client that is not closing opens streams");
    this.#table.lastId += 2;
    const { lastId } = this.#table;
    const stream = new Http2Stream(lastId, sink, this.limits.streamWindowBytes);
    this.#table.add(stream);
    this.sendHeaders(stream, block, endStream);
    return stream;
  }

  /** Client: ids are used up, or nearly; the connection must be replaced. */
  get exhausted(): boolean {
    return this.#table.lastId > streamIdMax - 4;
  }

  sendHeaders(stream: Http2Stream, block: Uint8Array, endStream: boolean): void {
    if (stream.closed) return;
    this.#scheduler.sendHeaders(stream, block, endStream);
  }

  /** Reserves `size` bytes of data and returns the offset in `target`. The stream must not be closed or ended. */
  reserveData(stream: Http2Stream, size: number): number {
    return this.#scheduler.reserveData(stream, size);
  }

  /** Queues data without a copy. The connection takes ownership of the bytes. */
  give(stream: Http2Stream, bytes: Uint8Array, owner?: BufferOwner): void {
    this.#scheduler.give(stream, bytes, owner);
  }

  /** As `reserveData`, for the last data of the stream: END_STREAM goes with them. */
  reserveLastData(stream: Http2Stream, size: number): number {
    return this.#scheduler.reserveLastData(stream, size);
  }

  /** Where the last reserved bytes are to be written. */
  get target(): Uint8Array {
    return this.#scheduler.target;
  }

  /**
   * Reserves a whole response in one step and finishes the stream, or returns −1: see `SendScheduler.reserveResponse`.
   */
  reserveResponse(stream: Http2Stream, head: Uint8Array, size: number, tail: Uint8Array): number {
    const at = this.#scheduler.reserveResponse(stream, head, size, tail);
    if (at >= 0) this.#onLocalEnd(stream);
    return at;
  }

  /**
   * Called when a message could not be written into the space reserved for it in `target`. None of it is sent: the
   * stream is reset, or the connection is ended if other frames already follow it.
   */
  failMessage(stream: Http2Stream, target: Uint8Array, place: FramePlace): void {
    const waits = stream.segments.at(-1)?.bytes === target;
    if (!waits && !this.#scheduler.takeBack(target, place)) {
      this.#scheduler.discardOutput();
      this.fail(ErrorCode.internalError, "a response could not be written");
      return;
    }
    // To the peer the stream is open, even where we have ended it with this message.
    this.#resetOwn(stream, ErrorCode.internalError);
  }

  /** Ends our side of a stream after its unsent data. */
  endStream(stream: Http2Stream, trailers: Uint8Array | undefined): void {
    if (stream.closed || stream.localEnding) return;
    this.#scheduler.end(stream, trailers);
  }

  /** Whether a stream may send another message. If not, the limit is reported and the caller resets the stream. */
  withinCaps(stream: Http2Stream, sizeBytes = 0): boolean {
    const { unsentStreamBytesMax, unsentConnectionBytesMax } = this.limits;
    if (stream.unsentBytes === 0 && sizeBytes <= smallMessageBytes) return true;
    const capBytes = Math.max(unsentConnectionBytesMax, largeMessagesMin * sizeBytes);
    if (stream.unsentBytes <= unsentStreamBytesMax && this.#scheduler.unsentBytes <= capBytes) return true;
    this.reportLimit("unread-responses");
    return false;
  }

  /** False: the connection's streams have too large a backlog, and this one should wait for its sink's `onWritable`. */
  canSend(stream: Http2Stream, sizeBytes: number): boolean {
    return this.#scheduler.streaming.admits(stream, sizeBytes);
  }

  reportLimit(limit: LimitName): void {
    this.#role.onLimit?.(limit);
  }

  /** What is held for the peer: bytes that wait with their streams, and those that the socket has. */
  get heldBytes(): number {
    return this.#scheduler.unsentBytes + this.#scheduler.framedBytes;
  }

  /** The bytes that the socket has written since the connection was made. */
  get takenBytes(): number {
    return this.#scheduler.takenBytes;
  }

  /** Bytes of DATA frames that were sent from the streams' backlogs. */
  get sentDataBytes(): number {
    return this.#scheduler.sentDataBytes;
  }

  /** Gives receive window back for bytes the handler is done with. */
  consume(stream: Http2Stream, bytes: number): void {
    this.#windows.consume(stream, bytes);
  }

  get hasNarrowWindows(): boolean {
    return this.#windows.isNarrow;
  }

  /** See `ReceiveWindows.narrow`. It is undone once this is no longer called. */
  narrowWindows(): void {
    this.#narrowUntilMs = this.nowMs + narrowMs;
    if (!this.#windows.isNarrow) this.#windows.narrow(this.#table.list());
  }

  #widenWhenDue(): void {
    if (this.#windows.isNarrow && this.nowMs >= this.#narrowUntilMs && !this.#over) this.#windows.widen();
  }

  /** Ends a stream at once, for reasons of our own; its sink is not notified. */
  reset(stream: Http2Stream, code: ErrorCode): void {
    if (!stream.closed) this.#resetOwn(stream, code);
  }

  #resetOwn(stream: Http2Stream, code: ErrorCode): void {
    // A stream whose headers have not left is idle to the server, for which a reset is a connection error. Source: RFC 9113 §6.4.
    if (this.#isServer || stream.waitingHeaders === undefined) this.#writeReset(stream.id, code);
    this.#close(stream);
  }

  /** Ends a stream because the peer broke a rule on it; counts against the peer. The sink is notified. */
  failStream(stream: Http2Stream, code: ErrorCode, why: string): void {
    this.#streamError(stream.id, code, why);
  }

  /** Ends the connection because the peer broke a rule. */
  fail(code: ErrorCode, why: string): void {
    if (this.#over) return;
    this.#control.goAway(this.#lastServedId, code, why);
    this.#finish(`${errorName(code)}: ${why}`);
  }

  /** Lets open streams finish and takes no new ones, then ends the connection. */
  drain(): void {
    if (this.#over || this.#draining) return;
    this.#draining = true;
    if (this.#isServer) {
      // Streams that are in flight are still accepted. The last stream id is fixed only when this PING is acknowledged.
      this.#control.goAway(streamIdMax, ErrorCode.noError, "graceful_stop");
      this.#control.ping(pingPurpose.drain);
    }
    this.#finishWhenDrained();
  }

  /** The owner leaves input unread for lack of time. */
  fellBehind(nowMs: number): void {
    if (this.#isServer && !this.over && this.inputLag.fellBehind(nowMs)) this.#control.ping(pingPurpose.lag);
  }

  /** Sends a GOAWAY and ends the connection with all its streams. */
  close(why: string): void {
    if (this.#over) return;
    this.#control.goAway(this.#lastServedId, ErrorCode.noError, "");
    this.#finish(why);
  }

  // --- frames ---

  #onFrame(type: number, flags: number, streamId: number, bytes: Uint8Array, start: number, end: number): boolean {
    this.frameCount++;
    if (!this.#connectionFrames.settingsSeen && !this.#mayComeFirst(type, flags)) {
      this.fail(ErrorCode.protocolError, "the first frame is not SETTINGS");
      return false;
    }
    if (this.#streamFrames.midBlock && type !== FrameType.continuation) {
      this.fail(ErrorCode.protocolError, "a header block was interrupted");
      return false;
    }
    switch (type) {
      case FrameType.data:
        this.#streamFrames.onData(flags, streamId, bytes, start, end);
        break;
      case FrameType.headers:
        this.#streamFrames.onHeaders(flags, streamId, bytes, start, end);
        break;
      case FrameType.priority:
        this.#streamFrames.onPriority(streamId, bytes, start, end);
        break;
      case FrameType.resetStream:
        this.#streamFrames.onReset(streamId, bytes, start, end);
        break;
      case FrameType.settings:
        this.#connectionFrames.onSettings(flags, streamId, bytes, start, end);
        break;
      case FrameType.pushPromise:
        this.fail(ErrorCode.protocolError, "PUSH_PROMISE is not allowed");
        break;
      case FrameType.ping:
        this.#connectionFrames.onPing(flags, streamId, bytes, start, end);
        break;
      case FrameType.goAway:
        this.#connectionFrames.onGoAway(streamId, bytes, start, end);
        break;
      case FrameType.windowUpdate:
        this.#connectionFrames.onWindowUpdate(streamId, bytes, start, end);
        break;
      case FrameType.continuation:
        this.#streamFrames.onContinuation(flags, streamId, bytes, start, end);
        break;
      default:
        // Unknown types are ignored. Source: RFC 9113 §4.1.
        this.#guard.countIdleFrame();
    }
    return !this.#over;
  }

  /** A server that refuses the connection says why in a GOAWAY, and sends nothing else (sockets/refusal.ts). */
  #mayComeFirst(type: number, flags: number): boolean {
    return type === FrameType.settings ? (flags & Flag.ack) === 0 : type === FrameType.goAway && !this.#isServer;
  }

  #onFrameTooLarge(type: number, streamId: number): void {
    // The frame cannot be skipped safely on any stream: its announced size is untrusted. Source: RFC 9113 §4.2.
    this.fail(ErrorCode.frameSizeError, `frame of type ${type} on stream ${streamId} is too large`);
  }

  // --- streams ---

  /** The last stream id for a GOAWAY: the last of the peer's streams that was processed. */
  get #lastServedId(): number {
    return this.#isServer ? Math.min(this.#table.lastId, this.#table.acceptsUpTo) : 0;
  }

  #onRemoteEnd(stream: Http2Stream): void {
    stream.remoteEnded = true;
    if (stream.localEnded) this.#close(stream);
  }

  #onLocalEnd(stream: Http2Stream): void {
    if (stream.remoteEnded) this.#close(stream);
    else if (this.#isServer) {
      stream.sink = this.#discard(stream);
      if (stream.patient) stream.owedSinceMs = this.nowMs;
      else this.#lingering.push(stream);
    }
  }

  /** A sink that discards whatever arrives after our response. */
  #discard(stream: Http2Stream): StreamSink {
    return { ...idleSink, onData: (_bytes, start, end) => this.consume(stream, end - start) };
  }

  /** A server that has responded before the client has finished sending resets the stream. Source: RFC 9113 §8.1. */
  #resetLingering(): void {
    if (this.#lingering.length === 0) return;
    const lingering = this.#lingering;
    this.#lingering = [];
    for (const stream of lingering) if (!stream.closed) this.reset(stream, ErrorCode.noError);
  }

  #close(stream: Http2Stream): void {
    if (stream.closed) return;
    stream.closed = true;
    this.#table.remove(stream);
    if (stream.unsentBytes > 0 || stream.queue !== undefined) this.#scheduler.drop(stream);
    this.#scheduler.streaming.forget(stream);
    if (this.#table.size === 0) this.#lastStreamMs = this.nowMs;
    if (this.closing) this.#finishWhenDrained();
    this.#role.onStreamClosed();
  }

  #streamError(streamId: number, code: ErrorCode, why: string): void {
    this.#writeReset(streamId, code);
    const stream = this.#table.get(streamId);
    if (stream !== undefined) {
      this.#close(stream);
      stream.sink.onClosed({ kind: "failed", code, why });
    }
    this.#guard.countStreamError();
  }

  // --- ends ---

  #onGoAway(lastStreamId: number, code: ErrorCode, debug: string): void {
    if (!this.#isServer) {
      for (const stream of this.#table.list()) {
        if (stream.id <= lastStreamId) continue;
        this.#close(stream);
        stream.sink.onClosed({ kind: "unprocessed" });
      }
    }
    this.#role.onGoAway(code, debug);
    this.#finishWhenDrained();
  }

  #onDrainPing(): void {
    if (!this.#draining || this.#table.acceptsUpTo !== streamIdMax) return;
    this.#table.acceptsUpTo = this.#table.lastId;
    this.#control.goAway(this.#table.lastId, ErrorCode.noError, "");
    this.#finishWhenDrained();
  }

  #finishWhenDrained(): void {
    if (!this.closing || this.#over || this.#table.size > 0) return;
    if (
      this.#isServer &&
      this.#draining &&
      this.#table.acceptsUpTo === streamIdMax &&
      !this.#connectionFrames.peerGoingAway
    )
      return;
    this.#finish(this.#connectionFrames.peerGoingAway ? "the peer went away" : "drained");
  }

  #finish(why: string): void {
    if (this.#over) return;
    this.#over = true;
    this.#overWhy = why;
    this.#timeouts.stop();
    const closure: StreamClosure = { kind: "lost", why };
    for (const stream of this.#table.takeAll()) {
      this.#close(stream);
      stream.sink.onClosed(closure);
    }
    this.#lingering = [];
    this.#role.onOver(why);
    this.#wantFlush();
  }

  /** Why it is over. */
  get overWhy(): string {
    return this.#overWhy;
  }

  // --- for the timeouts ---

  /** The peer's first SETTINGS have come. */
  get greeted(): boolean {
    return this.#connectionFrames.settingsSeen;
  }

  /**
   * Ends streams that have awaited their next bytes since `sinceMs` or earlier. Each call checks a part of the streams,
   * and returns true when it has reached the last.
   */
  failOwing(sinceMs: number): boolean {
    const owing = this.#table.part(placesPerLook, (stream) => stream.owedSinceMs >= 0 && stream.owedSinceMs <= sinceMs);
    for (const stream of owing) {
      if (stream.closed) continue;
      this.reportLimit("request-timeout");
      this.#streamError(stream.id, ErrorCode.cancel, "the message was not finished in time");
    }
    return this.#table.cameRound;
  }

  review(): void {
    this.#widenWhenDue();
    if (this.#scheduler.streaming.review()) this.#wantFlush();
  }

  sendKeepalive(): void {
    this.#control.ping(pingPurpose.keepalive);
  }

  // --- output ---

  #wantFlush(): void {
    if (this.#flushWanted) return;
    this.#flushWanted = true;
    this.#role.onOutput();
  }

  #writeReset(streamId: number, code: ErrorCode): void {
    this.#table.rememberReset(streamId);
    this.#control.reset(streamId, code);
  }
}
