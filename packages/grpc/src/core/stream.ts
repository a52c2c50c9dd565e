/**
 * One HTTP/2 stream: its windows, what waits to be sent, and its sink. The connection owns the state; the sink gives it
 * meaning. Source: RFC 9113 §5.
 */
import type { BufferOwner } from "../call.js";
import type { HeaderBlock } from "./hpack-decoder.js";
import type { ErrorCode } from "./protocol.js";
import type { StreamQueue } from "./stream-queue.js";

/** Why a stream ended other than by both sides' END_STREAM. */
export type StreamClosure =
  /** The peer sent RST_STREAM. */
  | { readonly kind: "reset"; readonly code: ErrorCode }
  /** We sent RST_STREAM because the peer broke the protocol or a limit. */
  | { readonly kind: "failed"; readonly code: ErrorCode; readonly why: string }
  /** The peer's GOAWAY says that it has not processed this stream: it may be tried again elsewhere. */
  | { readonly kind: "unprocessed" }
  /** The connection is gone. */
  | { readonly kind: "lost"; readonly why: string };

/** Receives what happens on a stream. Nothing is called after `onClosed`, nor after the owner has reset the stream. */
export interface StreamSink {
  /** Whether it is a call in which the client sends many messages. */
  readonly isClientStream?: boolean;
  /** A further header block: a server sees trailers, a client the response's headers and trailers. */
  onHeaders(block: HeaderBlock, endStream: boolean): void;
  /**
   * `bytes[start..end)` is valid only during the call. The sink gives the window back with `consume` when it is done
   * with them. When `endStream` is true nothing follows.
   */
  onData(bytes: Uint8Array, start: number, end: number, endStream: boolean): void;
  onClosed(closure: StreamClosure): void;
  /** The unsent bytes have fallen below the low-water mark after being above the high one. */
  onWritable(): void;
}

/** The sink of a stream that has no handler yet, or no longer has one. */
export const idleSink: StreamSink = {
  onHeaders: () => undefined,
  onData: () => undefined,
  onClosed: () => undefined,
  onWritable: () => undefined,
};

/** Bytes `start..end` of a stream's unsent data; there may be free space after `end`. */
export interface Segment {
  readonly bytes: Uint8Array;
  /** Gets the bytes back when they have been sent or dropped. */
  readonly owner: BufferOwner | undefined;
  start: number;
  end: number;
}

/** Shared by the streams that have never had anything waiting, which are most: it stays empty. */
const noSegments: Segment[] = [];

/** Header block and trailers that wait are whole HPACK blocks. Only the core's own files touch these fields. */
export class Http2Stream {
  readonly id: number;
  sink: StreamSink;
  /** Both sides have ended, or the stream was reset. */
  closed = false;

  /** END_STREAM has come. */
  remoteEnded = false;
  /** What the peer may still send. */
  receiveWindow: number;
  /** Received, consumed, and not yet given back by WINDOW_UPDATE. */
  unreturnedBytes = 0;
  /** The stream's window is not given back for now. The connection's is, so other streams go on. */
  isWindowWithheld = false;
  /** It has got the window that `ReceiveWindows.narrow` takes from every stream. */
  isWindowRestored = false;
  /** Bytes of body that content-length still promises; −1 = it said nothing. */
  contentBytesLeft = -1;
  /** After an early response the server keeps reading the request, and does not reset the stream. */
  patient = false;
  /** Since when the peer's next bytes have been awaited; −1 if none are. */
  owedSinceMs = -1;

  /** Our headers are sent or queued: on a server, the response has begun. */
  headersSent = false;
  /** END_STREAM is sent or waits behind the data. */
  localEnding = false;
  /** END_STREAM has been written. */
  localEnded = false;
  /**
   * What may be sent beyond the window that the peer gives every stream: its WINDOW_UPDATEs, less what was sent. So a
   * change of that window costs nothing per stream.
   */
  sendCredit = 0;
  waitingHeaders: Uint8Array | undefined;
  /** What waits, oldest first. While it is empty it may be shared: it is then replaced, not changed. */
  segments: Segment[] = noSegments;
  unsentBytes = 0;
  waitingTrailers: Uint8Array | undefined;
  /** The sink was told to stop and waits for `onWritable`. */
  choked = false;
  /** Where it waits to write; the links are the queue's own. */
  queue: StreamQueue | undefined;
  previousQueued: Http2Stream | undefined;
  nextQueued: Http2Stream | undefined;

  constructor(id: number, sink: StreamSink, receiveWindow: number) {
    this.id = id;
    this.sink = sink;
    this.receiveWindow = receiveWindow;
  }
}
