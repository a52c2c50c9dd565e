import { gunzipSync } from "node:zlib";
import type { Gunzip } from "../core/message-reader.js";

/** Header, no data, and the two numbers at the end. Source: RFC 1952 §2.3. */
const gzipBytesMin = 18;

/** Inflates in the loop: the output is bounded by the message limit, so that the work is too. */
export const nodeGunzip: Gunzip = (bytes, sizeMax) => {
  if (announcedSize(bytes) > sizeMax) return "too large";
  try {
    const message = gunzipSync(bytes, { maxOutputLength: Math.max(1, sizeMax) });
    return new Uint8Array(message.buffer, message.byteOffset, message.length);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ERR_BUFFER_TOO_LARGE" ? "too large" : "invalid";
  }
};

/** The size in a gzip member's trailer, modulo 2³². A size that is too small is detected during inflation. */
function announcedSize(bytes: Uint8Array): number {
  if (bytes.length < gzipBytesMin || bytes[0] !== 0x1f || bytes[1] !== 0x8b) return 0;
  return new DataView(bytes.buffer, bytes.byteOffset + bytes.length - 4).getUint32(0, true);
}
