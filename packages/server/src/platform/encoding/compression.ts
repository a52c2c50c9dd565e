import { promisify } from "node:util";
import type { Compression } from "../../env.js";

/** Loaded when it is first used: most members never send or receive a snapshot. */
const zlib = (): typeof import("node:zlib") => process.getBuiltinModule("node:zlib");

/** Output in one piece takes one round trip to the thread pool. A full piece makes zlib ask for another. */
function chunkSizeFor(bytes: number): number {
  return Math.min(bytes, 8 << 20) + 1024;
}

/** Brotli at level 1 is several times faster than deflate at its fastest, and shrinks Kubernetes objects more. */
export const nodeCompression: Compression = {
  compress: (bytes) => {
    const { brotliCompress, constants } = zlib();
    const chunkSize = chunkSizeFor(bytes.length);
    return promisify(brotliCompress)(bytes, { chunkSize, params: { [constants.BROTLI_PARAM_QUALITY]: 1 } });
  },
  decompress: async (bytes, sizeMax) => {
    const chunkSize = chunkSizeFor(sizeMax);
    const raw = await promisify(zlib().brotliDecompress)(bytes, { chunkSize, maxOutputLength: sizeMax });
    // Not a Buffer, whose `slice` does not copy.
    return new Uint8Array(raw.buffer, raw.byteOffset, raw.length);
  },
};
