/** The codec of blocks on Node. `lz4-napi` only compresses: it can neither stop at a row nor decode into a given buffer. */

import type { compressSync } from "lz4-napi";
import type { Codec } from "../../storage/blocks/block.js";
import { type Lz4, portableLz4 } from "../../storage/blocks/lz4.js";
import { optionalNative } from "../optional-native.js";
import { nodeDigest } from "./digest.js";
import { startWasmDecoder } from "./lz4-wasm.js";

const native = optionalNative<{ readonly compressSync: typeof compressSync }>("lz4-napi");
let decoder: Lz4["decode"] | undefined;

/** Each part is loaded at its first use, and falls back to JavaScript. */
export const nodeCodec: Codec = {
  crc32c: nodeDigest.crc32c,
  lz4: {
    compress: (source) =>
      native()?.compressSync(Buffer.from(source.buffer, source.byteOffset, source.length)) ??
      portableLz4.compress(source),
    decode(source, start, end) {
      decoder ??= startWasmDecoder() ?? portableLz4.decode;
      return decoder(source, start, end);
    },
  },
};
