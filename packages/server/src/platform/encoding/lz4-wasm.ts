/** Runs lz4-decoder.wat, which takes a third of the portable decoder's time. */

import { type Lz4, portableLz4, sizeBytes } from "../../storage/blocks/lz4.js";
import { availableAddressSpace } from "../lmdb/lmdb-map-size.js";
import { lz4DecoderBase64 } from "./gen/lz4-decoder.js";

interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer };
  decode(input: number, inputEnd: number, output: number, outputEnd: number): number;
}

/** TypeScript declares it only for browsers. */
declare const WebAssembly: {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (module: object) => { readonly exports: Exports };
};

/** The decoder may write so far beyond the end of its output. */
const overrunBytes = 64;

/** Undefined where WebAssembly cannot start, as with `--jitless` or on a processor without SIMD instructions. */
export function startWasmDecoder(): Lz4["decode"] | undefined {
  // V8 reserves up to 10 GiB of address space for an instance. Under a limit, the database needs that space.
  if (Number.isFinite(availableAddressSpace())) return undefined;
  try {
    return decoderOf(new WebAssembly.Instance(new WebAssembly.Module(Buffer.from(lz4DecoderBase64, "base64"))).exports);
  } catch {
    return undefined;
  }
}

function decoderOf({ memory: { buffer }, decode }: Exports): Lz4["decode"] {
  const memory = new Uint8Array(buffer);
  return (source, start, end) => {
    const output = source.length;
    if (output + end + overrunBytes > memory.length) return portableLz4.decode(source, start, end);
    memory.set(source);
    const decodedEnd = decode(sizeBytes, source.length, output, output + end);
    if (decodedEnd < output + end) memory.fill(0, decodedEnd, output + end);
    return memory.subarray(output + start, output + end);
  };
}
