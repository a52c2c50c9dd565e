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
  for (let at = 0; at < view.length; ) {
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

/** The content of the first element, which must have this tag. Throws `RangeError`. */
export function derValue(bytes: Uint8Array, tag: number): Uint8Array {
  const [first] = derElements(bytes);
  if (first?.tag !== tag) throw new RangeError(`a DER element does not have the tag ${tag}`);
  return first.content;
}
