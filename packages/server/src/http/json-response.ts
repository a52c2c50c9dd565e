/**
 * The response of a gateway's call: messages become JSON piece by piece, no faster than the client takes them. Long
 * ones share the loop with all others.
 *  A message of a stream leaves as one HTTP chunk however long it is, as from Go's server: clients such as Python's
 *  etcd3gw parse each chunk alone.
 */

import { type Base64Writer, JsonStream } from "@etcd-ts/api";
import type { HttpHeaders } from "@etcd-ts/grpc";
import type { WorkQueue } from "../scheduler/scheduler.js";
import type { MemberExchange } from "./guarded-exchange.js";
import { scheduleStep } from "./scheduled.js";

/** What all responses of a gateway share. */
export interface ResponseTools {
  readonly queue: WorkQueue;
  readonly writeBase64: Base64Writer;
}

export interface ResponseListener {
  /** Called when more can be sent after `send` returned false. */
  onDrain(): void;
  /** `heldBytes` are in memory now, and the client has taken `takenBytes` more. */
  onProgress(heldBytes: number, takenBytes: number): void;
}

export interface ResponseShape {
  /** Full name of the messages' type. */
  readonly typeName: string;
  /** The headers of a successful response. */
  readonly headers: HttpHeaders;
  /** A streaming response has any number of messages, each as a line `{"result":…}`. Any other has exactly one message. */
  readonly streaming: boolean;
}

interface Message {
  readonly json: JsonStream;
  readonly sizeBytes: number;
}

/** Written at once: about a tenth of a millisecond of work. One for all, since an exchange copies what it is sent. */
const chunk = new Uint8Array(64 * 1024);
const linePrefix = new TextEncoder().encode('{"result":');
const lineSuffix = new TextEncoder().encode("}\n");
/** The part of the chunk that messages may fill. */
const messageRoom = chunk.subarray(0, chunk.length - lineSuffix.length);

export class JsonResponse {
  readonly #exchange: MemberExchange;
  readonly #shape: ResponseShape;
  readonly #tools: ResponseTools;
  readonly #listener: ResponseListener;
  /** These messages are not completely written yet. The first one may be written in part. */
  #messages: Message[] = [];
  #isFirstBegun = false;
  /** The JSON so far of a streamed message that is longer than `chunk`. */
  #line: LongLine | undefined;
  #isOpen = false;
  /** The exchange takes no more for now. */
  #isChoked = false;
  #isStepDue = false;
  /** `send` has returned false, and `onDrain` has not been called since. */
  #owesDrain = false;
  /** What follows the last message; undefined while there may be more. */
  #lastText: string | undefined;
  /** The number of bytes of the last write, while the exchange has not passed them on. */
  #chokedBytes = 0;
  /** The number of bytes passed on since the listener was last told. */
  #takenBytes = 0;
  /** The number of bytes of the messages that have not been written to their end. */
  unsentBytes = 0;

  constructor(exchange: MemberExchange, shape: ResponseShape, tools: ResponseTools, listener: ResponseListener) {
    this.#exchange = exchange;
    this.#shape = shape;
    this.#tools = tools;
    this.#listener = listener;
    exchange.onDrain(() => {
      this.#isChoked = false;
      this.#takenBytes += this.#chokedBytes;
      this.#chokedBytes = 0;
      this.#goOn();
    });
  }

  /** Begins the response, unless it has begun. */
  open(status: number, headers: HttpHeaders): void {
    if (this.#isOpen) return;
    this.#isOpen = true;
    this.#exchange.open(status, headers);
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Sends a message. Its pieces must not change any more. False: no more until `onDrain`. */
  send(pieces: readonly Uint8Array[]): boolean {
    const json = new JsonStream(this.#shape.typeName, pieces, this.#tools.writeBase64);
    const sizeBytes = pieces.reduce((sum, piece) => sum + piece.length, 0);
    this.#messages.push({ json, sizeBytes });
    this.unsentBytes += sizeBytes;
    // Most messages are short, and leave at once.
    if (this.#messages.length === 1 && !this.#isChoked) this.#write();
    if (this.#messages.length === 0 && !this.#isChoked) {
      this.#report();
      return true;
    }
    this.#owesDrain = true;
    this.#goOn();
    return false;
  }

  /** Ends the response once the messages have been sent, with a final text. */
  end(lastText: string): void {
    this.#lastText = lastText;
    this.#goOn();
  }

  /** Drops the messages of which nothing has left. */
  dropWaiting(): void {
    this.#messages.length = this.#isFirstBegun ? 1 : 0;
    this.unsentBytes = this.#messages[0]?.sizeBytes ?? 0;
    this.#report();
  }

  #report(): void {
    // The transport counts what it holds of an HTTP/2 stream.
    const writtenBytes = this.#exchange.protocol === "HTTP/2.0" ? 0 : this.#chokedBytes;
    const heldBytes = this.unsentBytes + (this.#line?.sizeBytes ?? 0) + writtenBytes;
    this.#listener.onProgress(this.#exchange.ended ? 0 : heldBytes, this.#takenBytes);
    this.#takenBytes = 0;
  }

  #wrote({ length }: Uint8Array, hasRoom: boolean): void {
    this.#isChoked = !hasRoom;
    if (hasRoom) this.#takenBytes += length;
    else this.#chokedBytes = length;
  }

  #goOn(): void {
    this.#advance();
    this.#report();
  }

  #advance(): void {
    if (this.#isStepDue || this.#exchange.ended) return;
    if (this.#messages.length > 0) {
      if (!this.#isChoked) this.#scheduleWrite();
    } else if (this.#lastText !== undefined) {
      // After the end nothing would tell when a long line has left.
      if (this.#chokedBytes > chunk.length) return;
      if (this.#lastText !== "") this.#exchange.send(new TextEncoder().encode(this.#lastText));
      this.#exchange.end();
    } else if (this.#owesDrain && !this.#isChoked) {
      this.#owesDrain = false;
      this.#listener.onDrain();
    }
  }

  #scheduleWrite(): void {
    this.#isStepDue = true;
    scheduleStep(this.#tools.queue, this.#exchange, () => {
      this.#isStepDue = false;
      this.#write();
      this.#goOn();
    });
  }

  /** Does one step of the work on the first message. */
  #write(): void {
    const { streaming, headers } = this.#shape;
    const [message] = this.#messages;
    if (message === undefined) return;
    if (streaming) return this.#writeLine(message);
    const end = message.json.fill(messageRoom, 0);
    this.#isFirstBegun = true;
    if (message.json.ended) {
      this.#dropFirst(message);
      if (!this.#isOpen) return this.#exchange.respond(200, headers, chunk.subarray(0, end));
    }
    this.open(200, headers);
    const part = chunk.subarray(0, end);
    this.#wrote(part, this.#exchange.send(part));
  }

  #writeLine(message: Message): void {
    const { json } = message;
    this.open(200, this.#shape.headers);
    if (this.#line === undefined || !json.ended) {
      const part = this.#encodeLinePart(json);
      if (this.#line === undefined && json.ended) {
        this.#dropFirst(message);
        this.#wrote(part, this.#exchange.send(part));
        return;
      }
      this.#line ??= new LongLine();
      return this.#line.add(part);
    }
    const line = this.#line.join();
    if (line === undefined) return;
    this.#dropFirst(message);
    this.#wrote(line, this.#exchange.give?.(line) ?? this.#exchange.send(line));
  }

  /** A view of `chunk`. */
  #encodeLinePart(json: JsonStream): Uint8Array {
    if (!this.#isFirstBegun) chunk.set(linePrefix);
    const end = json.fill(messageRoom, this.#isFirstBegun ? 0 : linePrefix.length);
    this.#isFirstBegun = true;
    if (!json.ended) return chunk.subarray(0, end);
    chunk.set(lineSuffix, end);
    return chunk.subarray(0, end + lineSuffix.length);
  }

  #dropFirst(message: Message): void {
    this.#messages.shift();
    this.unsentBytes -= message.sizeBytes;
    this.#isFirstBegun = false;
    this.#line = undefined;
  }
}

/** Parts that `LongLine.join` copies in one step. */
const joinedPartsMax = 8;

/** A line whose length is known only when all its parts are there. */
class LongLine {
  readonly #parts: Uint8Array[] = [];
  sizeBytes = 0;
  #whole: Uint8Array | undefined;
  #joinedBytes = 0;

  /** Copies the part. */
  add(part: Uint8Array): void {
    this.#parts.push(part.slice());
    this.sizeBytes += part.length;
  }

  /** Joins some more parts; returns the line when all are joined. */
  join(): Uint8Array | undefined {
    this.#whole ??= new Uint8Array(this.sizeBytes);
    for (const part of this.#parts.splice(0, joinedPartsMax)) {
      this.#whole.set(part, this.#joinedBytes);
      this.#joinedBytes += part.length;
    }
    return this.#parts.length === 0 ? this.#whole : undefined;
  }
}
