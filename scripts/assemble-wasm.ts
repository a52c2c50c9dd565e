/** Assembles the LZ4 decoder's WebAssembly text into a TypeScript module, which bundles and packages carry like any other. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import wabt from "wabt";

const sourcePath = "packages/server/src/platform/encoding/lz4-decoder.wat";
/** From the root of the repository. */
export const wasmModulePath = "packages/server/src/platform/encoding/gen/lz4-decoder.ts";

/** Returns the text of the module. */
export async function assembleWasm(root: string): Promise<string> {
  const parsed = (await wabt()).parseWat(sourcePath, readFileSync(join(root, sourcePath), "utf8"));
  parsed.validate();
  const base64 = Buffer.from(parsed.toBinary({}).buffer).toString("base64");
  const heading = "// Generated from ../lz4-decoder.wat by `npm run generate`. Do not edit.";
  return `${heading}\n\nexport const lz4DecoderBase64: string =\n  "${base64}";\n`;
}
