/**
 * The sending half of a connection. Control frames are written at once; data waits with its stream while the socket
 * holds enough, and streams are served round-robin, one frame each. A message that fits everywhere goes straight into
 * the output.
 */
import type { BufferOwner } from "../call.js";
import { assert } from "./assert.js";
import { dynamicTableOff } from "./hpack-encoder.js";
import type { ConnectionLimits } from "./limits.js";
import { type ChunkPool, Output, type OutputChunk } from "./output.js";
import {
  Flag,
  FrameType,
  frameHeaderBytes,
  framePayloadBytesMax,
  initialWindowBytes,
  windowBytesMax,
  writeFrameHeader,
} from "./protocol.js";
import type { Http2Stream, Segment } from "./stream.js";
import { StreamQueue } from "./stream-queue.js";
import { StreamingBacklog, smallMessageBytes } from "./streaming-backlog.js";

/** Segments are this long where many small messages wait on a stream. */
const segmentBytesUsual = 4096;

/** The calls that the scheduler makes to its connection. */
export interface SchedulerOwner {
  /** There is something to flush. May be called more often than needed. */
  onOutput(): void;
  /** END_STREAM of the stream has been written. */
  onLocalEnd(stream: Http2Stream): void;
}

/** Counts the bytes that are held for the peers of all connections. */
export interface OutputLoad {
  /** Adds to the count. A negative number subtracts. */
  add(bytes: number): void;
}

/** Frames of a response in the output, and the data in them. */
export interface FramePlace {
  readonly start: number;
  readonly end: number;
  readonly dataBytes: number;
}

export interface SchedulerParts {
  readonly pool: ChunkPool;
  readonly load: OutputLoad | undefined;
  readonly isClient?: boolean;
}

export class SendScheduler {
  /** The connection's send window. */
  connectionWindow: number = initialWindowBytes;
  /** The window of every stream, but for its own credit: the peer's SETTINGS_INITIAL_WINDOW_SIZE. */
  #streamWindow: number = initialWindowBytes;
  /** No open stream has more credit. */
  #creditMax = 0;
  /** The buffer in which the last `reserveData` or `reserveControl` reserved space. */
  target: Uint8Array = new Uint8Array(0);
  /** Headers or data have been written since the owner has set this to false. */
  wrote = false;
  /** A control frame that follows the next output, and causes no write of its own. */
  appendix: Uint8Array | undefined;
  /** All bytes that the socket has written. */
  takenBytes = 0;
  /** All bytes that have left the streams' backlogs in DATA frames. */
  sentDataBytes = 0;
  readonly streaming: StreamingBacklog;
  /** Bytes of all streams that wait. */
  #unsentBytes = 0;
  /** Bytes handed to the socket that it still holds. */
  #inFlightBytes = 0;
  /** The socket is gone, with what it held. */
  #socketGone = false;

  readonly #owner: SchedulerOwner;
  readonly #isClient: boolean;
  readonly #limits: ConnectionLimits;
  readonly #pool: ChunkPool;
  readonly #load: OutputLoad | undefined;
  readonly #output: Output;
  /** Streams that can write, in round-robin order. */
  readonly #ready: StreamQueue = new StreamQueue();
  /** Streams with data and a window of their own that wait for the connection's. */
  readonly #blocked: StreamQueue = new StreamQueue();
  #writable: Http2Stream[] = [];
  #announceTableOff = false;

  constructor(owner: SchedulerOwner, limits: ConnectionLimits, { pool, load, isClient }: SchedulerParts) {
    this.#isClient = isClient === true;
    this.#owner = owner;
    this.#limits = limits;
    this.#pool = pool;
    this.#load = load;
    this.#output = new Output(pool);
    this.streaming = new StreamingBacklog(limits.unsentConnectionBytesMax);
  }

  get unsentBytes(): number {
    return this.#unsentBytes;
  }

  /** Bytes framed and not yet gone from the socket. */
  get framedBytes(): number {
    return this.#output.sizeBytes + this.#inFlightBytes;
  }

  /** True when responses to control frames have piled up because the peer does not read. */
  get congested(): boolean {
    return this.framedBytes > this.#limits.socketBytesMax + framePayloadBytesMax + this.#limits.controlBytesMax;
  }

  /** Whether streams are ready to write as soon as the socket accepts more. */
  get waiting(): boolean {
    return this.#ready.first !== undefined || (this.#blocked.first !== undefined && this.connectionWindow > 0);
  }

  /** Reserves `size` bytes in `target` for control frames, and returns their offset. */
  reserveControl(size: number): number {
    const at = this.#output.reserve(size);
    this.target = this.#output.bytes;
    this.#owner.onOutput();
    return at;
  }

  /** Our next header block says that the peer's table is not used: it announced one smaller than the default. */
  announceTableOff(): void {
    this.#announceTableOff = true;
  }

  /** Sends a header block: a stream's first, or a response's. */
  sendHeaders(stream: Http2Stream, block: Uint8Array, endStream: boolean): void {
    assert(!stream.localEnding, "headers come before the end");
    stream.waitingHeaders = block;
    stream.headersSent = true;
    stream.localEnding = endStream;
    if (this.#ready.first === undefined && this.framedBytes < this.#limits.socketBytesMax) this.#writeShare(stream);
    else this.#enqueue(stream);
    this.#owner.onOutput();
  }

  /**
   * Reserves `size` bytes in `target` for a stream's data, and returns their offset; the caller writes them before
   * anything else is sent.
   */
  reserveData(stream: Http2Stream, size: number): number {
    assert(!stream.localEnding, "data come before the end");
    this.#owner.onOutput();
    return this.#fits(stream, size) ? this.#reserveFrame(stream, size, 0) : this.#reserveSegment(stream, size);
  }

  /** Queues a stream's data and takes ownership of the bytes, which are not copied until they are sent. */
  give(stream: Http2Stream, bytes: Uint8Array, owner?: BufferOwner): void {
    assert(!stream.localEnding, "data come before the end");
    this.#push(stream, { bytes, owner, start: 0, end: bytes.length });
    this.#queued(stream, bytes.length);
    this.#owner.onOutput();
  }

  /** As `reserveData`, and ends the stream with it. */
  reserveLastData(stream: Http2Stream, size: number): number {
    assert(!stream.localEnding, "data come before the end");
    this.#owner.onOutput();
    this.#beginEnding(stream);
    if (!this.#fits(stream, size)) return this.#reserveSegment(stream, size);
    const at = this.#reserveFrame(stream, size, Flag.endStream);
    this.#ended(stream);
    return at;
  }

  /**
   * Sends headers, one message of `size` bytes and trailers in one step when all of it can leave now: returns where
   * the message goes in `target`, or −1 when it has to wait and nothing was sent. `head` and `tail` are whole HEADERS
   * frames whose stream id is filled in here.
   */
  reserveResponse(stream: Http2Stream, head: Uint8Array, size: number, tail: Uint8Array): number {
    if (!this.#fits(stream, size) || this.#announceTableOff) return -1;
    this.wrote = true;
    const at = this.#output.reserve(head.length + frameHeaderBytes + size + tail.length);
    const target = this.#output.bytes;
    this.target = target;
    copyFrame(target, at, head, stream.id);
    const data = at + head.length;
    writeFrameHeader(target, data, size, FrameType.data, 0, stream.id);
    copyFrame(target, data + frameHeaderBytes + size, tail, stream.id);
    stream.sendCredit -= size;
    this.connectionWindow -= size;
    stream.headersSent = true;
    stream.localEnding = true;
    stream.localEnded = true;
    this.#owner.onOutput();
    return data + frameHeaderBytes;
  }

  /** Ends the stream after its queued data: with trailers, or with END_STREAM alone. */
  end(stream: Http2Stream, trailers: Uint8Array | undefined): void {
    assert(!stream.localEnding, "a stream ends once");
    this.#beginEnding(stream);
    stream.waitingTrailers = trailers;
    const first = this.#ready.first === undefined && stream.unsentBytes === 0;
    if (first && this.framedBytes < this.#limits.socketBytesMax) this.#writeShare(stream);
    else this.#enqueue(stream);
    this.#owner.onOutput();
  }

  /**
   * Withdraws the frames in `target[start..end)`, whose content could not be written, and restores `dataBytes` of the
   * window. Returns false if other frames already follow them.
   */
  takeBack(target: Uint8Array, { start, end, dataBytes }: FramePlace): boolean {
    if (!this.#output.takeBack(target, start, end)) return false;
    this.connectionWindow += dataBytes;
    return true;
  }

  /** Discards all frames that have not been flushed, because one of them is incomplete. */
  discardOutput(): void {
    // The chunks do not return to the pool, because a writer may still be using them.
    this.#output.take();
  }

  /** Forgets what a stream has not sent: it was reset. */
  drop(stream: Http2Stream): void {
    stream.queue?.remove(stream);
    this.#wait(stream, -stream.unsentBytes);
    this.#releaseSegments(stream, stream.segments.length);
    stream.waitingHeaders = undefined;
    stream.waitingTrailers = undefined;
  }

  /** False when the window would pass its maximum. */
  addConnectionWindow(bytes: number): boolean {
    if (this.connectionWindow + bytes > windowBytesMax) return false;
    this.connectionWindow += bytes;
    return true;
  }

  /** False when the window would pass its maximum. */
  addStreamWindow(stream: Http2Stream, bytes: number): boolean {
    if (this.#windowOf(stream) + bytes > windowBytesMax) return false;
    stream.sendCredit += bytes;
    if (stream.sendCredit > this.#creditMax) this.#creditMax = stream.sendCredit;
    this.#wake(stream);
    return true;
  }

  /**
   * Changes the window of every stream. Returns true if `lookAtWindows` must be called, because streams may be waiting
   * for a larger window or a window may have passed the maximum.
   */
  setStreamWindow(bytes: number): boolean {
    const grows = bytes > this.#streamWindow;
    this.#streamWindow = bytes;
    return grows && (this.#unsentBytes > 0 || bytes + this.#creditMax > windowBytesMax);
  }

  /** Wakes those of the streams whose windows have opened. Returns false if a window has passed its maximum. */
  lookAtWindows(streams: readonly Http2Stream[]): boolean {
    this.#creditMax = 0;
    for (const stream of streams) {
      this.#creditMax = Math.max(this.#creditMax, stream.sendCredit);
      this.#wake(stream);
    }
    return this.#streamWindow + this.#creditMax <= windowBytesMax;
  }

  /** Frames what may leave now and hands it out; the caller reports with `sent` when the socket has written it. */
  flush(): readonly OutputChunk[] {
    do {
      while (this.framedBytes < this.#limits.socketBytesMax) {
        // Those that waited for the connection's window have waited longest.
        const stream = (this.connectionWindow > 0 ? this.#blocked.first : undefined) ?? this.#ready.first;
        if (stream === undefined) break;
        stream.queue?.remove(stream);
        this.#writeShare(stream);
      }
      // Sinks may send more from this callback, so the loop runs once more.
    } while (this.#reportWritable() && this.framedBytes < this.#limits.socketBytesMax);
    if (this.appendix !== undefined && this.#output.sizeBytes > 0) {
      const at = this.#output.reserve(this.appendix.length);
      this.#output.bytes.set(this.appendix, at);
      this.appendix = undefined;
    }
    if (!this.#socketGone) this.#hold(this.#output.sizeBytes);
    return this.#output.take();
  }

  /** The socket has written this many flushed bytes. */
  sent(bytes: number): void {
    this.takenBytes += bytes;
    if (!this.#socketGone) this.#hold(-bytes);
  }

  /** Stops counting the bytes that the lost socket held, whether or not it still reports them. */
  socketLost(): void {
    if (this.#socketGone) return;
    this.#hold(-this.#inFlightBytes);
    this.#socketGone = true;
  }

  #hold(bytes: number): void {
    this.#inFlightBytes += bytes;
    this.#load?.add(bytes);
  }

  /** Adds `bytes`, which may be negative, to the stream's backlog. */
  #wait(stream: Http2Stream, bytes: number): void {
    stream.unsentBytes += bytes;
    this.#unsentBytes += bytes;
    if (!stream.localEnding) this.streaming.sizeBytes += bytes;
    this.#load?.add(bytes);
  }

  #beginEnding(stream: Http2Stream): void {
    stream.localEnding = true;
    this.streaming.sizeBytes -= stream.unsentBytes;
  }

  #reportWritable(): boolean {
    this.streaming.wake();
    const writable = this.#writable;
    if (writable.length > 0) this.#writable = [];
    for (const stream of writable) {
      if (stream.closed || !stream.choked || stream.unsentBytes > this.#limits.unsentLowWaterBytes) continue;
      stream.choked = false;
      stream.sink.onWritable();
    }
    return this.#ready.first !== undefined;
  }

  #windowOf(stream: Http2Stream): number {
    return this.#streamWindow + stream.sendCredit;
  }

  #fits(stream: Http2Stream, size: number): boolean {
    return (
      stream.unsentBytes === 0 &&
      stream.waitingHeaders === undefined &&
      this.#ready.first === undefined &&
      this.#blocked.first === undefined &&
      size <= framePayloadBytesMax &&
      size <= this.#streamWindow + stream.sendCredit &&
      size <= this.connectionWindow &&
      this.framedBytes + size < this.#limits.socketBytesMax
    );
  }

  #reserveFrame(stream: Http2Stream, size: number, flags: number): number {
    this.wrote = true;
    const at = this.#output.reserve(frameHeaderBytes + size);
    this.target = this.#output.bytes;
    writeFrameHeader(this.target, at, size, FrameType.data, flags, stream.id);
    stream.sendCredit -= size;
    this.connectionWindow -= size;
    return at + frameHeaderBytes;
  }

  #reserveSegment(stream: Http2Stream, size: number): number {
    let segment = stream.segments.at(-1);
    if (segment === undefined || segment.bytes.length - segment.end < size) {
      // A client with many streams may leave a small response unread on each, so a segment's size follows the stream's
      // backlog.
      const bytes = this.#pool.acquireSegment(Math.max(size, Math.min(stream.unsentBytes, segmentBytesUsual)));
      segment = { bytes, owner: this.#pool.segmentOwner, start: 0, end: 0 };
      this.#push(stream, segment);
    }
    const at = segment.end;
    segment.end += size;
    this.target = segment.bytes;
    this.#queued(stream, size);
    return at;
  }

  #push(stream: Http2Stream, segment: Segment): void {
    if (stream.segments.length === 0) stream.segments = [segment];
    else stream.segments.push(segment);
  }

  /** `size` bytes more wait in the segments of the stream. */
  #queued(stream: Http2Stream, size: number): void {
    this.#wait(stream, size);
    if (stream.unsentBytes >= this.#limits.unsentHighWaterBytes) stream.choked = true;
    this.#wake(stream);
  }

  /** Lets a stream write its data if its own window allows. */
  #wake(stream: Http2Stream): void {
    if (stream.unsentBytes === 0 || this.#windowOf(stream) <= 0 || stream.queue !== undefined) return;
    if (!this.#isUrgent(stream)) this.#ready.push(stream);
    else if (this.#blocked.first === undefined) this.#ready.unshift(stream);
    else this.#blocked.unshift(stream);
  }

  /** A client's small message on an open stream, such as a lease's renewal, passes its backlog of calls. */
  #isUrgent({ localEnding, unsentBytes, waitingHeaders }: Http2Stream): boolean {
    return this.#isClient && !localEnding && waitingHeaders === undefined && unsentBytes <= smallMessageBytes;
  }

  #enqueue(stream: Http2Stream): void {
    if (stream.queue === undefined) this.#ready.push(stream);
  }

  /** Writes a stream's share of one round: its headers, one DATA frame and its trailers, as far as they are due. */
  #writeShare(stream: Http2Stream): void {
    if (stream.closed) return;
    if (stream.waitingHeaders !== undefined) {
      const block = stream.waitingHeaders;
      stream.waitingHeaders = undefined;
      const last = stream.localEnding && stream.unsentBytes === 0 && stream.waitingTrailers === undefined;
      this.#writeBlock(stream, block, last);
      if (last) return this.#ended(stream);
    }
    if (stream.unsentBytes > 0) {
      if (!this.#writeData(stream)) return;
      if (stream.unsentBytes > 0) {
        this.#wake(stream);
        return;
      }
      if (stream.localEnded) return this.#ended(stream);
    }
    if (!stream.localEnding || stream.localEnded) return;
    if (stream.waitingTrailers !== undefined) this.#writeBlock(stream, stream.waitingTrailers, true);
    else this.#writeEmptyEnd(stream);
    stream.waitingTrailers = undefined;
    this.#ended(stream);
  }

  #ended(stream: Http2Stream): void {
    stream.localEnded = true;
    this.#owner.onLocalEnd(stream);
  }

  /** One DATA frame; false when a window is closed. */
  #writeData(stream: Http2Stream): boolean {
    const window = this.#windowOf(stream);
    const size = Math.min(stream.unsentBytes, framePayloadBytesMax, window, this.connectionWindow);
    if (size <= 0) {
      if (window > 0 && this.#isUrgent(stream)) this.#blocked.unshift(stream);
      else if (window > 0) this.#blocked.push(stream);
      return false;
    }
    const last = size === stream.unsentBytes && stream.localEnding && stream.waitingTrailers === undefined;
    this.wrote = true;
    let at = this.#output.reserve(frameHeaderBytes + size);
    const target = this.#output.bytes;
    writeFrameHeader(target, at, size, FrameType.data, last ? Flag.endStream : 0, stream.id);
    at += frameHeaderBytes;
    let left = size;
    let used = 0;
    while (left > 0) {
      const segment = stream.segments[used] as Segment;
      const count = Math.min(left, segment.end - segment.start);
      target.set(segment.bytes.subarray(segment.start, segment.start + count), at);
      segment.start += count;
      at += count;
      left -= count;
      if (segment.start === segment.end) used++;
    }
    if (used > 0) this.#releaseSegments(stream, used);
    stream.sendCredit -= size;
    this.connectionWindow -= size;
    this.#wait(stream, -size);
    this.sentDataBytes += size;
    if (last) stream.localEnded = true;
    if (stream.choked && stream.unsentBytes <= this.#limits.unsentLowWaterBytes) this.#writable.push(stream);
    return true;
  }

  /** Drops the first segments of a stream. */
  #releaseSegments(stream: Http2Stream, count: number): void {
    for (const { bytes, owner } of stream.segments.splice(0, count)) owner?.give(bytes);
  }

  #writeEmptyEnd(stream: Http2Stream): void {
    const at = this.#output.reserve(frameHeaderBytes);
    writeFrameHeader(this.#output.bytes, at, 0, FrameType.data, Flag.endStream, stream.id);
  }

  #writeBlock(stream: Http2Stream, block: Uint8Array, endStream: boolean): void {
    this.wrote = true;
    let bytes = block;
    if (this.#announceTableOff) {
      this.#announceTableOff = false;
      bytes = new Uint8Array(block.length + 1);
      bytes[0] = dynamicTableOff;
      bytes.set(block, 1);
    }
    let type: number = FrameType.headers;
    let from = 0;
    do {
      const size = Math.min(bytes.length - from, framePayloadBytesMax);
      const at = this.#output.reserve(frameHeaderBytes + size);
      const last = from + size === bytes.length;
      const flags = (last ? Flag.endHeaders : 0) | (type === FrameType.headers && endStream ? Flag.endStream : 0);
      writeFrameHeader(this.#output.bytes, at, size, type, flags, stream.id);
      this.#output.bytes.set(bytes.subarray(from, from + size), at + frameHeaderBytes);
      from += size;
      type = FrameType.continuation;
    } while (from < bytes.length);
  }
}

function copyFrame(target: Uint8Array, at: number, frame: Uint8Array, streamId: number): void {
  for (let i = 0; i < frame.length; i++) target[at + i] = frame[i] as number;
  target[at + 5] = streamId >>> 24;
  target[at + 6] = streamId >>> 16;
  target[at + 7] = streamId >>> 8;
  target[at + 8] = streamId;
}

/** A whole HEADERS frame around a block, for `reserveResponse`. */
export function headersFrame(block: Uint8Array, endStream: boolean): Uint8Array {
  assert(block.length <= framePayloadBytesMax, "a prepared block fits into one frame");
  const frame = new Uint8Array(frameHeaderBytes + block.length);
  const flags = Flag.endHeaders | (endStream ? Flag.endStream : 0);
  writeFrameHeader(frame, 0, block.length, FrameType.headers, flags, 0);
  frame.set(block, frameHeaderBytes);
  return frame;
}
