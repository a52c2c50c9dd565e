/** Splits DER into its elements, for the fields that `node:crypto` does not expose. Source: ITU-T X.690. */

export const derTag = { boolean: 0x01, integer: 0x02, bitString: 0x03, sequence: 0x30 } as const;

export interface DerElement {
  readonly tag: number;
  /** A view of the bytes that were read. */
  readonly content: Uint8Array;
}

const lengthBytesMax = 4;

/** The elements that follow each other in `bytes`. Throws `RangeError` when they are malformed. */
export function derElements(bytes: Uint8Array): DerElement[] {
  const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const elements: DerElement[] = [];
  for (let at = 0; at < view.length;) {
    const first = view.readUInt8(at + 1);
    const lengthBytes = first < 0x80 ? 0 : first - 0x80;
    if (first === 0x80 || lengthBytes > lengthBytesMax) throw new RangeError("a DER length is indefinite or too long");
    const start = at + 2 + lengthBytes;
    const end = start + (lengthBytes === 0 ? first : view.readUIntBE(at + 2, lengthBytes));
    if (end > view.length) throw new RangeError("a DER element is cut off");
    elements.push({ tag: view.readUInt8(at), content: view.subarray(start, end) });
    at = end;
  }
  return elements;
}

/** The elements within a constructed one; none when it is absent. Throws `RangeError`. */
export function children(element: DerElement | undefined): DerElement[] {
  return element === undefined ? [] : derElements(element.content);
}

/** The content in hex; empty when the element is absent. */
export function hex(element: DerElement | undefined): string {
  return Buffer.from(element?.content ?? []).toString("hex");
}

/** The value of an INTEGER that limits something: infinite when it is absent, and −1 when it is negative. */
export function limitOf(element: DerElement | undefined): number {
  if (element === undefined) return Number.POSITIVE_INFINITY;
  return (element.content[0] ?? 0x80) >= 0x80 ? -1 : Number.parseInt(hex(element), 16);
}

/** The content of the first element, which must have this tag. Throws `RangeError`. */
export function derValue(bytes: Uint8Array, tag: number): Uint8Array {
  const [first] = derElements(bytes);
  if (first?.tag !== tag) throw new RangeError(`a DER element does not have the tag ${tag}`);
  return first.content;
}
