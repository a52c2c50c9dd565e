/**
 * Cuts a stream of bytes into the JSON values in it, which may stand on lines of their own or directly after one
 * another. Only brackets and quotes are examined; whether a value is sound is for its parser to say.
 */
export class JsonValueSplitter {
  readonly #valueBytesMax: number;
  /** The received bytes, from 0 to `#end`. The rest is free space. */
  #bytes: Uint8Array = new Uint8Array(0);
  #end = 0;
  /** How many of them have been scanned. */
  #scanned = 0;
  /** Where the value being read began; undefined between values. */
  #start: number | undefined;
  #depth = 0;
  #inString = false;
  #escaped = false;

  /** A value longer than `valueBytesMax` makes `push` return false. */
  constructor(valueBytesMax: number) {
    this.#valueBytesMax = valueBytesMax;
  }

  /** The bytes that were pushed and not yet returned. */
  get heldBytes(): number {
    return this.#end - (this.#start ?? this.#scanned);
  }

  /** Drops the bytes that are held. */
  clear(): void {
    this.#bytes = new Uint8Array(0);
    this.#end = 0;
    this.#take(0, 0);
  }

  /** Takes a copy of the bytes. False: a value is too long, and nothing more will come. */
  push(bytes: Uint8Array): boolean {
    const from = this.#start ?? this.#scanned;
    const kept = this.#end - from;
    if (kept + bytes.length > this.#valueBytesMax) return false;
    if (this.#end + bytes.length > this.#bytes.length) this.#makeRoom(from, kept + bytes.length);
    this.#bytes.set(bytes, this.#end);
    this.#end += bytes.length;
    return true;
  }

  /** Twice what is needed, so that a long value in small pieces is not copied for each of them. */
  #makeRoom(from: number, needed: number): void {
    const roomy = new Uint8Array(2 * needed);
    roomy.set(this.#bytes.subarray(from, this.#end));
    this.#bytes = roomy;
    this.#end -= from;
    this.#scanned -= from;
    if (this.#start !== undefined) this.#start = 0;
  }

  /** The next whole value, a view until the next `push`; undefined until more has been pushed. */
  next(): Uint8Array | undefined {
    while (this.#scanned < this.#end) {
      const byte = this.#bytes[this.#scanned] ?? 0;
      const start = this.#start;
      if (start !== undefined && this.#endsBefore(byte)) return this.#take(start, this.#scanned);
      this.#scanned++;
      if (start === undefined && isSpace(byte)) continue;
      this.#start ??= this.#scanned - 1;
      if (this.#endsWith(byte)) return this.#take(this.#start, this.#scanned);
    }
    // A stream that is quiet after a long value does not keep its large buffer.
    if (this.#bytes.length > 4 * this.heldBytes) this.#makeRoom(this.#start ?? this.#scanned, this.heldBytes);
    return undefined;
  }

  /** Returns the bytes that remain at the end of the input, if any: a number, a word, or the start of a truncated value. */
  rest(): Uint8Array | undefined {
    return this.#start === undefined ? undefined : this.#take(this.#start, this.#end);
  }

  /** Words and numbers end before white space and before what begins another value. */
  #endsBefore(byte: number): boolean {
    return this.#depth === 0 && !this.#inString && (isSpace(byte) || byte === quote || isOpening(byte));
  }

  #endsWith(byte: number): boolean {
    if (this.#inString) {
      if (this.#escaped) this.#escaped = false;
      else if (byte === backslash) this.#escaped = true;
      else if (byte === quote) this.#inString = false;
      return !this.#inString && this.#depth === 0;
    }
    if (byte === quote) this.#inString = true;
    else if (isOpening(byte)) this.#depth++;
    else if (isClosing(byte)) {
      this.#depth = Math.max(0, this.#depth - 1);
      return this.#depth === 0;
    }
    return false;
  }

  #take(start: number, end: number): Uint8Array {
    const value = this.#bytes.subarray(start, end);
    this.#start = undefined;
    this.#scanned = end;
    this.#depth = 0;
    this.#inString = false;
    this.#escaped = false;
    return value;
  }
}

const quote = 0x22;
const backslash = 0x5c;

function isSpace(byte: number): boolean {
  return byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09;
}

function isOpening(byte: number): boolean {
  return byte === 0x7b || byte === 0x5b;
}

function isClosing(byte: number): boolean {
  return byte === 0x7d || byte === 0x5d;
}
