/** Reads the head of an HTTP/1.1 response, and finds out how its body ends. Source: RFC 9112, 4 to 6; RFC 9110, 5.3 and 15.2. */

export const headBytesMax: number = 16 * 1024;

export interface ResponseHead {
  readonly status: number;
  /** The names are in lower case. The different values of a repeated header are joined with commas. */
  readonly headers: Readonly<Record<string, string>>;
  /** A number is the body's length in bytes. With `close`, the body ends with the connection. */
  readonly framing: number | "chunked" | "close";
  /** Whether the connection may carry another request afterwards. */
  readonly isPersistent: boolean;
}

/** Passes over interim responses. */
export class HeadReader {
  readonly #onInterim: (() => void) | undefined;
  #unread: Buffer | undefined;

  constructor(onInterim?: () => void) {
    this.#onInterim = onInterim;
  }

  /** Returns the head of the final response once it is complete, and the bytes behind it. Throws if it is malformed. */
  push(received: Buffer): { readonly head: ResponseHead; readonly rest: Buffer } | undefined {
    let rest = this.#unread === undefined ? received : Buffer.concat([this.#unread, received]);
    for (let head = readHead(rest); head !== undefined; head = readHead(rest)) {
      rest = rest.subarray(head.size);
      if (head.status >= 200) return { head, rest };
      this.#onInterim?.();
    }
    this.#unread = rest;
    return undefined;
  }
}

/** The head of a response and its size in bytes; undefined while it is not all here. Throws when it is none. */
export function readHead(bytes: Buffer): (ResponseHead & { readonly size: number }) | undefined {
  const end = bytes.indexOf("\r\n\r\n");
  // A line that begins with a blank continues the one before.
  const text = bytes.toString("latin1", 0, end < 0 ? bytes.length : end).replace(/\r\n[ \t]+/g, " ");
  const [first = "", ...lines] = text.split("\r\n");
  if (!"HTTP/1.".startsWith(first.slice(0, 7))) throw new Error("the response is not HTTP/1.1");
  if (bytes.length > headBytesMax && (end < 0 || end > headBytesMax))
    throw new Error("the head of the response is too long");
  if (end < 0) return undefined;
  const status = Number(/^HTTP\/1\.[01] ([1-9]\d\d)(?: |$)/.exec(first)?.[1]);
  if (Number.isNaN(status)) throw new Error("the response has no status");
  if (status === 101) throw new Error("the response switches to a protocol that was not requested");
  const headers = headersOf(lines);
  const framing = framingOf(status, headers);
  // Whoever sends both may mean another end of the body than this reader finds.
  const isAmbiguous = headers["transfer-encoding"] !== undefined && headers["content-length"] !== undefined;
  const closes = first[7] === "0" || framing === "close" || listOf(headers["connection"]).includes("close");
  return { status, headers, framing, isPersistent: !closes && !isAmbiguous, size: end + 4 };
}

function headersOf(lines: readonly string[]): Record<string, string> {
  const headers = new Map<string, string>();
  for (const line of lines) {
    const colon = line.indexOf(":");
    if (colon <= 0) throw new Error("a header of the response has no name");
    const name = line.slice(0, colon).trimEnd().toLowerCase();
    const value = line.slice(colon + 1).trim();
    const earlier = headers.get(name);
    headers.set(name, earlier === undefined || earlier === value ? value : `${earlier}, ${value}`);
  }
  return Object.fromEntries(headers);
}

function framingOf(status: number, headers: ResponseHead["headers"]): ResponseHead["framing"] {
  const { "transfer-encoding": codings, "content-length": lengths } = headers;
  if (status < 200 || status === 204 || status === 304) return 0;
  if (codings !== undefined) return listOf(codings).at(-1) === "chunked" ? "chunked" : "close";
  if (lengths === undefined) return "close";
  const [length = "", ...others] = listOf(lengths);
  if (!/^\d{1,15}$/.test(length)) throw new Error("the response's content-length is not a number");
  if (others.some((other) => other !== length)) throw new Error("the response has different values of content-length");
  return Number(length);
}

/** Returns the elements of a header's list, in lower case. */
export function listOf(value: string | undefined): readonly string[] {
  return value?.split(",").flatMap((element) => element.trim().toLowerCase() || []) ?? [];
}
