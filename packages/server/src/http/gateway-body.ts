/** Converts the JSON bodies of gateway requests into encoded messages. A long body is converted in slices. */

import { concatBytes, isJsonError, JsonReader } from "@etcd-ts/api";
import { type HttpBodyReceiver, type Status, StatusCode, type StreamReceiver } from "@etcd-ts/grpc";
import type { WorkQueue } from "../scheduler/scheduler.js";
import type { GatewayCall } from "./gateway-call.js";
import type { MemberExchange } from "./guarded-exchange.js";
import { JsonValueSplitter } from "./json-values.js";
import { scheduleStep } from "./scheduled.js";

export interface RequestReaderOptions {
  /** Full name of the requests' type. */
  readonly typeName: string;
  readonly exchange: MemberExchange;
  readonly queue: WorkQueue;
  /** A request message may have at most this size. */
  readonly requestBytesMax: number;
  readonly onTooLarge?: ((address: string) => void) | undefined;
}

/** Turns the JSON of requests into their bytes. */
export class RequestReader {
  readonly #options: RequestReaderOptions;
  /** Base64 makes bytes a third longer, names and punctuation the rest. */
  readonly textBytesMax: number;

  constructor(options: RequestReaderOptions) {
    this.#options = options;
    this.textBytesMax = 2 * options.requestBytesMax;
  }

  /**
   * Hands on a message's bytes, or what is wrong with its text: before it returns when the text is short, otherwise in
   * a later event-loop iteration. The text must not change until then. Nothing is handed on once the exchange has
   * ended.
   */
  read(json: Uint8Array, done: (request: Uint8Array | Status) => void): void {
    const { typeName, exchange, queue } = this.#options;
    const reader = new JsonReader(typeName, json);
    const step = (): void => {
      const isRead = stepOf(reader);
      if (isRead === false) scheduleStep(queue, exchange, step);
      else done(isRead === true ? this.#message(reader) : isRead);
    };
    step();
  }

  #message(reader: JsonReader): Uint8Array | Status {
    const { requestBytesMax } = this.#options;
    if (reader.sizeBytes <= requestBytesMax) return reader.message();
    const why = `grpc: received message larger than max (${reader.sizeBytes} vs. ${requestBytesMax})`;
    return this.tooLarge({ code: StatusCode.resourceExhausted, message: why });
  }

  /** Reports a request that is too large, and returns the status that refuses it. */
  tooLarge(status: Status = bodyTooLarge): Status {
    const { onTooLarge, exchange } = this.#options;
    onTooLarge?.(exchange.peer.address);
    return status;
  }
}

/** Returns true when everything has been read, or a status that says what is wrong. */
function stepOf(reader: JsonReader): boolean | Status {
  try {
    return reader.step();
  } catch (error) {
    if (!isJsonError(error)) throw error;
    return { code: StatusCode.invalidArgument, message: error.message };
  }
}

const bodyTooLarge: Status = { code: StatusCode.invalidArgument, message: "http: request body too large" };

/** The body of a method that takes one request: what follows the first JSON value is ignored. */
export class WholeBody implements HttpBodyReceiver {
  readonly #call: GatewayCall;
  readonly #reader: RequestReader;
  readonly #handle: (request: Uint8Array) => void;
  readonly #chunks: Uint8Array[] = [];
  #bytes = 0;

  constructor(call: GatewayCall, reader: RequestReader, handle: (request: Uint8Array) => void) {
    this.#call = call;
    this.#reader = reader;
    this.#handle = handle;
    call.onBodyRefused(() => this.#chunks.splice(0));
  }

  onData(bytes: Uint8Array): void {
    if (this.#call.ended) return;
    this.#bytes += bytes.length;
    if (this.#bytes > this.#reader.textBytesMax) this.#call.refuse(this.#reader.tooLarge());
    else this.#call.countBody(this.#bytes);
    if (this.#call.ended) this.#chunks.length = 0;
    else this.#chunks.push(bytes.slice());
  }

  onEnd(): void {
    if (this.#call.ended) return;
    this.#call.countBody(this.#bytes, { hasArrived: true });
    this.#reader.read(concatBytes(this.#chunks.splice(0)), (request) => {
      this.#call.countBody(0);
      if (request instanceof Uint8Array) this.#handle(request);
      else this.#call.refuse(request);
    });
  }
}

/** The body of a method that takes a stream of requests. */
export class StreamBody implements HttpBodyReceiver {
  readonly isStream = true;
  readonly #call: GatewayCall;
  readonly #reader: RequestReader;
  readonly #values: JsonValueSplitter;
  #receiver: StreamReceiver | undefined;
  /** A request is being read, or handed on. */
  #isBusy = false;
  /** The size of that request. */
  #busyBytes = 0;
  #bodyEnded = false;
  #halfClosed = false;

  constructor(call: GatewayCall, reader: RequestReader) {
    this.#call = call;
    this.#reader = reader;
    this.#values = new JsonValueSplitter(reader.textBytesMax);
    call.onBodyRefused(() => this.#values.clear());
  }

  open(receiver: StreamReceiver): void {
    this.#receiver = receiver;
  }

  onData(bytes: Uint8Array): void {
    if (this.#call.ended) return;
    if (!this.#values.push(bytes)) this.#call.refuse(this.#reader.tooLarge());
    this.deliver();
  }

  onEnd(): void {
    this.#bodyEnded = true;
    this.deliver();
  }

  /** Hands on what has come in, until the handler pauses it. A handler that resumes from within a message is fine. */
  deliver(): void {
    while (!this.#isBusy && !this.#call.ended && !this.#call.receivingPaused) {
      const value = this.#values.next() ?? (this.#bodyEnded ? this.#values.rest() : undefined);
      if (value === undefined) {
        this.#halfClose();
        break;
      }
      this.#isBusy = true;
      this.#busyBytes = value.length;
      let isLater = false;
      this.#reader.read(value.slice(), (request) => {
        this.#handOn(request);
        this.#isBusy = false;
        if (!isLater) return;
        this.#call.holdBody(false);
        this.deliver();
      });
      isLater = true;
      if (this.#isBusy) this.#call.holdBody(true);
    }
    this.#call.countBody(this.#values.heldBytes + (this.#isBusy ? this.#busyBytes : 0), { hasArrived: this.#isBusy });
    if (this.#call.ended) this.#values.clear();
  }

  #handOn(request: Uint8Array | Status): void {
    if (!(request instanceof Uint8Array)) return this.#call.refuse(request);
    this.#call.received(request);
    this.#receiver?.onMessage(request);
  }

  #halfClose(): void {
    if (!this.#bodyEnded || this.#halfClosed) return;
    this.#halfClosed = true;
    this.#receiver?.onHalfClose();
  }
}
