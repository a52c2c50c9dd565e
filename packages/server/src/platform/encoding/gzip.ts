import { constants, gzip } from "node:zlib";

/** Compresses off the event loop, at the fastest level: metrics still shrink to a tenth. */
export function nodeGzip(body: Uint8Array | string): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    gzip(body, { level: constants.Z_BEST_SPEED }, (error, bytes) => (error === null ? resolve(bytes) : reject(error)));
  });
}
