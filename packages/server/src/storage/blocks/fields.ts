/** Little-endian fields and byte keys, read and compared in place. */

export function int32At(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at] as number) |
    ((bytes[at + 1] as number) << 8) |
    ((bytes[at + 2] as number) << 16) |
    ((bytes[at + 3] as number) << 24)
  );
}

export function setInt32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
  bytes[at + 2] = value >>> 16;
  bytes[at + 3] = value >>> 24;
}

export function uint16At(bytes: Uint8Array, at: number): number {
  return (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
}

export function uint48At(bytes: Uint8Array, at: number): number {
  return (int32At(bytes, at) >>> 0) + uint16At(bytes, at + 4) * 0x1_0000_0000;
}

export function setUint48(bytes: Uint8Array, at: number, value: number): void {
  const high = Math.floor(value / 0x1_0000_0000);
  setInt32(bytes, at, value);
  bytes[at + 4] = high;
  bytes[at + 5] = high >>> 8;
}

/** Compares bytes[start, end) with key[keyStart, keyEnd): negative when they sort before it. */
export function compareKey(
  bytes: Uint8Array,
  start: number,
  end: number,
  key: Uint8Array,
  keyStart = 0,
  keyEnd: number = key.length,
): number {
  const common = Math.min(end - start, keyEnd - keyStart);
  for (let i = 0; i < common; i++) {
    const difference = (bytes[start + i] as number) - (key[keyStart + i] as number);
    if (difference !== 0) return difference;
  }
  return end - start - (keyEnd - keyStart);
}
