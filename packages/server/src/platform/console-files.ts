/** Where the build leaves the files of the console (`scripts/console-page.ts`), and how they are read. */

import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { brotliCompress, constants, gzip } from "node:zlib";
import type { ConsoleFile } from "../http/console.js";
import { bundledFile } from "./bundled-file.js";

/** Beside the bundled programs, whichever way this one was started. */
const directory = bundledFile("console/") ?? fileURLToPath(new URL("../../bundle/console/", import.meta.url));

export async function readConsoleFile(name: string): Promise<ConsoleFile | undefined> {
  let plain: Uint8Array;
  try {
    plain = await readFile(`${directory}${name}`);
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return undefined;
    throw error;
  }
  const tag = createHash("sha256").update(plain).digest("base64url").slice(0, 16);
  // The highest quality takes over twice as long and saves little, and the first page waits for this.
  const br = await promisify(brotliCompress)(plain, { params: { [constants.BROTLI_PARAM_QUALITY]: 10 } });
  return { plain, br, gzip: await promisify(gzip)(plain, { level: 9 }), tag };
}
