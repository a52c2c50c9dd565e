/** Gathers output in one buffer and passes it on in pieces, so that printing needs little memory and few system calls. */

import { type JsonSink, writeBase64 } from "@etcd-ts/api";
import { escapedBytesPerByte, writeHexEscaped, writeQuoted } from "@etcd-ts/cli/go-text";

/** What a pipe holds. The buffer grows only for a single value that needs more. */
const pieceBytes = 64 * 1024;
/** Up to this length, copying a text in a loop is quicker than a call into Node. */
const shortTextLength = 64;

export class Output implements JsonSink {
  readonly #write: (bytes: Uint8Array) => void;
  #buffer = Buffer.allocUnsafeSlow(pieceBytes);
  #view = new DataView(this.#buffer.buffer);
  #end = 0;

  /** The bytes that `write` is given are valid only during the call. */
  constructor(write: (bytes: Uint8Array) => void) {
    this.#write = write;
  }

  /** As UTF-8. */
  text(text: string): void {
    this.#reserve(3 * text.length);
    const buffer = this.#buffer;
    let at = this.#end;
    let i = 0;
    if (text.length <= shortTextLength) {
      for (; i < text.length && text.charCodeAt(i) < 0x80; i++) buffer[at++] = text.charCodeAt(i);
    }
    this.#end = i === text.length ? at : at + buffer.write(text.slice(i), at);
  }

  bytes(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#buffer.set(bytes, this.#end);
    this.#end += bytes.length;
  }

  /** As a Go string literal. */
  quoted(bytes: Uint8Array): void {
    this.#reserve(escapedBytesPerByte * bytes.length + 2);
    this.#end = writeQuoted(bytes, this.#view, this.#end);
  }

  /** `\xNN` for every byte. */
  hex(bytes: Uint8Array): void {
    this.#reserve(escapedBytesPerByte * bytes.length);
    this.#end = writeHexEscaped(bytes, this.#view, this.#end);
  }

  base64(bytes: Uint8Array): void {
    this.#reserve(4 * Math.ceil(bytes.length / 3));
    this.#end = writeBase64(bytes, 0, bytes.length, this.#buffer, this.#end);
  }

  flush(): void {
    const end = this.#end;
    this.#end = 0;
    if (end > 0) this.#write(this.#buffer.subarray(0, end));
  }

  #reserve(size: number): void {
    if (this.#end + size <= this.#buffer.length) return;
    this.flush();
    if (size <= this.#buffer.length) return;
    this.#buffer = Buffer.allocUnsafeSlow(Math.max(size, 2 * this.#buffer.length));
    this.#view = new DataView(this.#buffer.buffer);
  }
}
