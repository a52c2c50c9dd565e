/**
 * CRC-32C (Castagnoli), the checksum of the write-ahead log and of .snap files.
 *
 * Table driven, eight bytes a step. For blocks above some 400 bytes the platform's native one is faster; both continue
 * from a finished value: `crc32c(crc32c(0, a), b)` is the checksum of a followed by b, as Go's crc32.Update has it.
 *
 * Source: Kounavis and Berry, "A Systematic Approach to Building High Performance, Software-based, CRC Generators"
 * (slicing-by-8); polynomial 0x1EDC6F41, reflected.
 */

const polynomial = 0x82f6_3b78;

/** tables[k * 256 + b]: the effect of byte b followed by k zero bytes. */
const tables: Int32Array = makeTables();

function makeTables(): Int32Array {
  const made = new Int32Array(8 * 256);
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc & 1) === 0 ? crc >>> 1 : (crc >>> 1) ^ polynomial;
    made[byte] = crc;
  }
  for (let i = 256; i < made.length; i++) {
    const shorter = made[i - 256] as number;
    made[i] = (shorter >>> 8) ^ (made[shorter & 0xff] as number);
  }
  return made;
}

/**
 * The checksum of what `crc` is the checksum of, followed by bytes[start, end). Starts at 0. The result is an unsigned
 * 32-bit number.
 */
export function crc32c(crc: number, bytes: Uint8Array, start = 0, end: number = bytes.length): number {
  // Of a constant outside the engine cannot be sure in a bundle, and would look it up for each byte.
  const table = tables;
  let state = ~crc;
  let i = start;
  for (const last = end - 7; i < last; i += 8) {
    state ^=
      (bytes[i] as number) |
      ((bytes[i + 1] as number) << 8) |
      ((bytes[i + 2] as number) << 16) |
      ((bytes[i + 3] as number) << 24);
    state =
      (table[1792 + (state & 0xff)] as number) ^
      (table[1536 + ((state >>> 8) & 0xff)] as number) ^
      (table[1280 + ((state >>> 16) & 0xff)] as number) ^
      (table[1024 + (state >>> 24)] as number) ^
      (table[768 + (bytes[i + 4] as number)] as number) ^
      (table[512 + (bytes[i + 5] as number)] as number) ^
      (table[256 + (bytes[i + 6] as number)] as number) ^
      (table[bytes[i + 7] as number] as number);
  }
  for (; i < end; i++) state = (state >>> 8) ^ (table[(state ^ (bytes[i] as number)) & 0xff] as number);
  return ~state >>> 0;
}

/**
 * The checksum of two runs of bytes, one after the other, from the checksum of each. The second has fewer than 2^32 bytes.
 * The result is an unsigned 32-bit number. Source: zlib's crc32_combine.
 */
export function combineCrc32c(first: number, second: number, secondBytes: number): number {
  return (afterZeros(first | 0, secondBytes) ^ second) >>> 0;
}

/** zeroTables[place * 16 + digit] is for digit · 16^place bytes. Each is made at its first use. */
const zeroTables = new Array<Int32Array | undefined>(8 * 16).fill(undefined);

/** The state of the register after `count` zero bytes. That is linear in the state, so each four bits are looked up alone. */
function afterZeros(start: number, count: number): number {
  let state = start;
  for (let place = 0, left = count; left !== 0; place++, left >>>= 4) {
    const digit = left & 0xf;
    if (digit === 0) continue;
    const table = zeroTables[place * 16 + digit] ?? makeZeroTable(place, digit);
    let next = 0;
    for (let at = 0; at < 8 * 16; at += 16, state >>>= 4) next ^= table[at + (state & 0xf)] as number;
    state = next;
  }
  return state;
}

/** table[k * 16 + n]: what becomes of the state n · 16^k. */
function makeZeroTable(place: number, digit: number): Int32Array {
  const table = new Int32Array(8 * 16);
  for (let at = 0; at < table.length; at++) {
    const state = afterZeros((at & 0xf) << (4 * (at >>> 4)), digit * 16 ** place - 1);
    table[at] = (state >>> 8) ^ (tables[state & 0xff] as number);
  }
  zeroTables[place * 16 + digit] = table;
  return table;
}
