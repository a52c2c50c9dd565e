import type { compressSync, uncompressSync } from "lz4-napi";
import type { Codec } from "../../storage/blocks/block.js";
import { originalSize, portableLz4 } from "../../storage/blocks/lz4.js";
import { optionalNative } from "../optional-native.js";
import { nodeDigest } from "./digest.js";

const native = optionalNative<{
  readonly compressSync: typeof compressSync;
  readonly uncompressSync: typeof uncompressSync;
}>("lz4-napi");

/** Checksums and LZ4 for blocks, native where the modules load. */
export const nodeCodec: Codec = {
  crc32c: nodeDigest.crc32c,
  lz4: {
    compress: (source) =>
      native()?.compressSync(Buffer.from(source.buffer, source.byteOffset, source.length)) ??
      portableLz4.compress(source),
    // The portable decoder has the last word on damaged input: it keeps the rows before the damage.
    decompress: (source, target) => decompressNatively(source, target) || portableLz4.decompress(source, target),
  },
};

function decompressNatively(source: Uint8Array, target: Uint8Array): boolean {
  // The module allocates whatever size the input claims.
  if (originalSize(source) !== target.length) return false;
  try {
    const original = native()?.uncompressSync(source);
    if (original?.length !== target.length) return false;
    target.set(original);
    return true;
  } catch {
    return false;
  }
}
