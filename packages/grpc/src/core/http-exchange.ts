/** A plain HTTP request on an HTTP/2 stream. */
import type { OnError, PeerInfo } from "../call.js";
import { type HttpBodyReceiver, type HttpExchange, type HttpHandler, type HttpHeaders, originForm } from "../http.js";
import type { Http2Connection } from "./connection.js";
import type { HeaderBlock } from "./hpack-decoder.js";
import { encodeHeaderBlock } from "./hpack-encoder.js";
import type { HeaderField } from "./hpack-table.js";
import { parseTrailers, type RequestHead } from "./message-head.js";
import { ErrorCode } from "./protocol.js";
import type { Http2Stream, StreamSink } from "./stream.js";
import { utf8Bytes } from "./text.js";

/** Fields of HTTP/1.1 that have no meaning here. */
const droppedFields: ReadonlySet<string> = new Set(["connection", "keep-alive", "transfer-encoding", "upgrade"]);

export class Http2Exchange implements HttpExchange, StreamSink {
  readonly protocol = "HTTP/2.0";
  readonly method: string;
  readonly target: string;
  readonly headers: HttpHeaders;
  readonly peer: PeerInfo;
  ended = false;

  readonly #onError: OnError | undefined;
  readonly #connection: Http2Connection;
  readonly #stream: Http2Stream;
  #receiver: HttpBodyReceiver | undefined;
  #opened = false;
  #paused = false;
  /** Body that came while paused. */
  #held: Uint8Array[] = [];
  #endDue = false;
  #cancelCallback: (() => void) | undefined;
  #drainCallback: (() => void) | undefined;

  constructor(
    connection: Http2Connection,
    stream: Http2Stream,
    head: RequestHead,
    { peer, onError }: { readonly peer: PeerInfo; readonly onError?: OnError | undefined },
  ) {
    this.#onError = onError;
    this.#connection = connection;
    this.#stream = stream;
    // Some plain HTTP clients, such as curl, treat an early stream reset as a failure and lose the response.
    stream.patient = true;
    this.method = head.method;
    this.target = originForm(head.path);
    this.headers = headersOf(head);
    this.peer = peer;
  }

  /** Calls the handler. */
  start(handler: HttpHandler, endStream: boolean): void {
    this.#guard(() => {
      handler(this);
      if (this.ended) return;
      if (endStream) this.#receiver?.onEnd();
      else this.#expectBody();
    });
  }

  /** Starts the timeout for the next part of the body. */
  #expectBody(): void {
    if (this.ended || this.#paused || this.#stream.remoteEnded || this.#receiver?.isStream === true) return;
    this.#stream.owedSinceMs = this.#connection.nowMs;
  }

  /** An exception in a handler ends only its own exchange. */
  #guard(run: () => void): void {
    try {
      run();
    } catch (error) {
      // A response that is already complete is left as it is.
      if (!this.ended && this.#opened) {
        this.#connection.reset(this.#stream, ErrorCode.internalError);
        this.onClosed();
      } else this.respond(500, {}, "Internal Server Error\n");
      if (this.#onError === undefined) throw error;
      this.#onError(error);
    }
  }

  receive(receiver: HttpBodyReceiver): void {
    this.#receiver = receiver;
  }

  pauseReceiving(): void {
    this.#paused = true;
    this.#stream.owedSinceMs = -1;
  }

  resumeReceiving(): void {
    this.#paused = false;
    this.#guard(() => this.#deliverHeld());
    this.#expectBody();
  }

  #deliverHeld(): void {
    while (this.#held.length > 0 && !this.#paused && !this.ended) {
      const chunk = this.#held.shift() as Uint8Array;
      this.#receiver?.onData(chunk);
      this.#connection.consume(this.#stream, chunk.length);
    }
    if (this.#endDue && this.#held.length === 0 && !this.#paused && !this.ended) this.#end();
  }

  respond(status: number, headers: HttpHeaders, body: Uint8Array | string): void {
    if (this.ended) return;
    if (this.#opened) return this.end();
    const bytes = typeof body === "string" ? utf8Bytes(body) : body;
    const withLength = { ...headers, "content-length": String(bytes.length) };
    const empty = bytes.length === 0 || this.method === "HEAD";
    this.ended = true;
    this.#connection.sendHeaders(this.#stream, this.#block(status, withLength), empty);
    if (empty) return;
    const at = this.#connection.reserveLastData(this.#stream, bytes.length);
    this.#connection.target.set(bytes, at);
  }

  open(status: number, headers: HttpHeaders): void {
    if (this.ended || this.#opened) return;
    this.#opened = true;
    this.#connection.sendHeaders(this.#stream, this.#block(status, headers), false);
  }

  send(bytes: Uint8Array): boolean {
    return this.#send(bytes, { isOwned: false });
  }

  give(bytes: Uint8Array): boolean {
    return this.#send(bytes, { isOwned: true });
  }

  #send(bytes: Uint8Array, { isOwned }: { readonly isOwned: boolean }): boolean {
    if (this.ended || !this.#opened || this.method === "HEAD") return !this.ended;
    if (!this.#connection.withinCaps(this.#stream, bytes.length)) {
      this.#connection.reset(this.#stream, ErrorCode.enhanceYourCalm);
      this.onClosed();
      return false;
    }
    if (bytes.length === 0) return !this.#stream.choked;
    if (isOwned) this.#connection.give(this.#stream, bytes);
    else {
      const at = this.#connection.reserveData(this.#stream, bytes.length);
      this.#connection.target.set(bytes, at);
    }
    return !this.#stream.choked;
  }

  end(): void {
    if (this.ended || !this.#opened) return;
    this.ended = true;
    this.#connection.endStream(this.#stream, undefined);
  }

  abort(): void {
    if (this.ended) return;
    this.ended = true;
    this.#connection.reset(this.#stream, ErrorCode.internalError);
  }

  onCancel(callback: () => void): void {
    this.#cancelCallback = callback;
  }

  onDrain(callback: () => void): void {
    this.#drainCallback = callback;
  }

  // --- StreamSink ---

  onHeaders(block: HeaderBlock): void {
    if (parseTrailers(block) === undefined) {
      this.#connection.failStream(this.#stream, ErrorCode.protocolError, "malformed trailers");
    } else this.#guard(() => this.#onEnd());
  }

  onData(bytes: Uint8Array, start: number, end: number, endStream: boolean): void {
    if (start < end) {
      if (this.#paused) this.#held.push(bytes.slice(start, end));
      else {
        this.#guard(() => this.#receiver?.onData(bytes.subarray(start, end)));
        this.#connection.consume(this.#stream, end - start);
        this.#expectBody();
      }
    }
    if (endStream) this.#guard(() => this.#onEnd());
  }

  onClosed(): void {
    if (this.ended) return;
    this.ended = true;
    this.#guard(() => this.#cancelCallback?.());
  }

  onWritable(): void {
    if (!this.ended) this.#guard(() => this.#drainCallback?.());
  }

  #onEnd(): void {
    if (this.#paused) this.#endDue = true;
    else this.#end();
  }

  #end(): void {
    this.#endDue = false;
    this.#stream.owedSinceMs = -1;
    if (!this.ended) this.#receiver?.onEnd();
  }

  #block(status: number, headers: HttpHeaders): Uint8Array {
    const fields: HeaderField[] = [{ name: ":status", value: String(status) }];
    for (const [name, value] of Object.entries(headers)) {
      const lower = name.toLowerCase();
      if (!droppedFields.has(lower)) fields.push({ name: lower, value });
    }
    return encodeHeaderBlock(fields);
  }
}

function headersOf(head: RequestHead): HttpHeaders {
  const headers = Object.create(null) as { [name: string]: string; host?: string };
  if (head.authority !== undefined) headers.host = head.authority;
  for (const { name, value } of head.fields) {
    if (name === "host") continue;
    const known = headers[name];
    headers[name] = known === undefined ? value : `${known}${name === "cookie" ? "; " : ", "}${value}`;
  }
  return headers;
}
