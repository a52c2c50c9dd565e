/** Reads one HTTP/1.1 response with its whole body. Source: RFC 9112, 6.3. */

import type { PostRequest, PostResponse } from "../../env.js";
import { ChunkedBody, readHead, type StreamHead } from "./peer-stream.js";

export class ResponseReader {
  /** Whether the connection can carry another request. It is known once the response is complete. */
  allowsAnother = false;
  readonly #request: Pick<PostRequest, "onSign" | "responseBytesMax">;
  #unread: Buffer | undefined;
  #head: StreamHead | undefined;
  /** Undefined if the body comes in chunks, or ends with the connection. */
  #lengthBytes: number | undefined;
  #chunked: ChunkedBody | undefined;
  readonly #pieces: Uint8Array[] = [];
  #sizeBytes = 0;
  /** The last four bytes, which are an empty line at the end of a chunked body. */
  #tail = "";

  constructor(request: Pick<PostRequest, "onSign" | "responseBytesMax">) {
    this.#request = request;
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
    let bytes = this.#unread === undefined ? received : Buffer.concat([this.#unread, received]);
    for (let head = readHead(bytes); head !== undefined; head = readHead(bytes)) {
      const isVersion11 = bytes.toString("latin1", 0, 8) === "HTTP/1.1";
      bytes = bytes.subarray(head.size);
      if (head.status >= 200) {
        this.allowsAnother = isVersion11 && !/\bclose\b/i.test(head.headers["connection"] ?? "");
        this.#begin(head);
        return bytes;
      }
      this.#request.onSign?.();
    }
    this.#unread = bytes;
    return undefined;
  }

  #begin(head: StreamHead): void {
    this.#head = head;
    const length = head.headers["content-length"];
    if (head.status === 204 || head.status === 304) {
      this.#lengthBytes = 0;
    } else if (/\bchunked$/i.test(head.headers["transfer-encoding"] ?? "")) {
      this.#chunked = new ChunkedBody((piece) => this.#add(piece));
    } else if (length !== undefined) {
      if (!/^\d{1,15}$/.test(length)) throw new Error("the response's content-length is not a number");
      this.#lengthBytes = Number(length);
    }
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
