/** Reads one HTTP/1.1 response with its whole body. Source: RFC 9112, 6.3. */

import type { PostRequest, PostResponse } from "../../env.js";
import { ChunkedBody } from "./peer-stream.js";
import { HeadReader, type ResponseHead } from "./response-head.js";

export class ResponseReader {
  /** Whether the connection can carry another request. It is known once the response is complete. */
  allowsAnother = false;
  readonly #request: Pick<PostRequest, "onSign" | "responseBytesMax">;
  readonly #headReader: HeadReader;
  #head: ResponseHead | undefined;
  /** Undefined if the body comes in chunks, or ends with the connection. */
  #lengthBytes: number | undefined;
  #chunked: ChunkedBody | undefined;
  readonly #pieces: Uint8Array[] = [];
  #sizeBytes = 0;
  /** The last four bytes, which are an empty line at the end of a chunked body. */
  #tail = "";

  constructor(request: Pick<PostRequest, "onSign" | "responseBytesMax">) {
    this.#request = request;
    this.#headReader = new HeadReader(request.onSign);
  }

  /** Returns the response once it is complete. Throws if it is malformed or too long. */
  push(received: Buffer): PostResponse | undefined {
    const bytes = this.#head === undefined ? this.#readHead(received) : received;
    if (bytes === undefined) return undefined;
    if (this.#chunked !== undefined) {
      const fault = this.#chunked.push(bytes);
      if (fault !== undefined) throw fault;
      this.#tail = (this.#tail + bytes.toString("latin1", Math.max(0, bytes.length - 4))).slice(-4);
      return this.#chunked.hasEnded && this.#tail === "\r\n\r\n" ? this.#complete() : undefined;
    }
    const missingBytes = (this.#lengthBytes ?? Number.POSITIVE_INFINITY) - this.#sizeBytes;
    this.#add(bytes.subarray(0, Math.min(bytes.length, missingBytes)));
    if (bytes.length > missingBytes) this.allowsAnother = false;
    return bytes.length < missingBytes ? undefined : this.#complete();
  }

  /** The peer has closed the connection. Returns the response if that was its end. */
  end(): PostResponse | undefined {
    this.allowsAnother = false;
    return this.#lengthBytes === undefined && this.#chunked === undefined ? this.#complete() : undefined;
  }

  /** Returns what follows the head of the final response. */
  #readHead(received: Buffer): Buffer | undefined {
    const read = this.#headReader.push(received);
    if (read === undefined) return undefined;
    const { framing, isPersistent } = read.head;
    this.#head = read.head;
    this.allowsAnother = isPersistent;
    if (framing === "chunked") this.#chunked = new ChunkedBody((piece) => this.#add(piece));
    else if (framing !== "close") this.#lengthBytes = framing;
    return read.rest;
  }

  #add(piece: Uint8Array): void {
    const { responseBytesMax } = this.#request;
    this.#sizeBytes += piece.length;
    if (this.#sizeBytes > responseBytesMax) throw new RangeError(`response exceeds ${responseBytesMax} bytes`);
    this.#pieces.push(piece);
  }

  #complete(): PostResponse | undefined {
    const head = this.#head;
    return head && { status: head.status, headers: head.headers, body: Buffer.concat(this.#pieces) };
  }
}
