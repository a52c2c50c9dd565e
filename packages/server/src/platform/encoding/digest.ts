import { createHash } from "node:crypto";
import { crc32c } from "@etcd-ts/api";
import type { crc32c as nativeCrc32c } from "@node-rs/crc32";
import type { Digest } from "../../env.js";
import { optionalNative } from "../optional-native.js";

const native = optionalNative<{ readonly crc32c: typeof nativeCrc32c }>("@node-rs/crc32");

/** Below this the call into native code costs more than it saves. */
const nativeCrcBytesMin = 200;

/** Checksums: OpenSSL's, and crc32c by the processor's instruction where that is faster. */
export const nodeDigest: Digest = {
  sha1: (bytes: Uint8Array) => new Uint8Array(createHash("sha1").update(bytes).digest()),
  sha256: (bytes: Uint8Array) => new Uint8Array(createHash("sha256").update(bytes).digest()),
  startSha256: () => {
    const hash = createHash("sha256");
    return { update: (bytes) => void hash.update(bytes), finish: () => new Uint8Array(hash.digest()) };
  },
  crc32c(crc: number, bytes: Uint8Array, start = 0, end = bytes.length) {
    if (end - start < nativeCrcBytesMin) return crc32c(crc, bytes, start, end);
    const part = start === 0 && end === bytes.length ? bytes : bytes.subarray(start, end);
    return native()?.crc32c(part, crc) ?? crc32c(crc, bytes, start, end);
  },
};
