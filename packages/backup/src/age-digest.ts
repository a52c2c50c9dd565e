/**
 * A digest of an encrypted file in its own age header, so that a writer finds damage without the private key. It is a stanza that
 * age ignores, and it guards against accidents, not against forgery. Source: c2sp.org/age, "Header".
 *
 *     age-encryption.org/v1
 *     -> X25519 ...                       covered by the digest, as is the payload
 *     -> etcd-ts/sha256 DIGEST COUNTER
 *
 *     --- MAC
 *
 * The MAC depends on the digest, so the digest cannot cover it. COUNTER is therefore chosen so that the bytes from the digest's
 * stanza to the MAC add up to a multiple of 128, which no change of one of them preserves.
 */

import { createHash, createHmac, hkdfSync } from "node:crypto";
import { rm } from "./files.js";
import { whileRoom } from "./free-space.js";
import { createFile, piecesOf } from "./scratch.js";

type Bytes = AsyncIterable<Uint8Array>;

/** `unknown` means that the file was written by a release that recorded nothing in the header. */
export type DigestCheck = "matches" | "differs" | "unknown";

const digestType = "etcd-ts/sha256";
const digestPattern = new RegExp(`(?<=\n)-> ${digestType} ([0-9a-f]{64}) \\d+\n\n--- [A-Za-z0-9+/]{43}\n$`);
const headerEndPattern = /\n---[^\n]*\n/;
const headerBytesMax = 1 << 20;

/** The header comes first and depends on the payload, so the payload waits in a new file at `partPath`. */
export async function* withDigest(encrypted: Bytes, fileKey: Uint8Array, partPath: string): AsyncGenerator<Uint8Array> {
  try {
    const { stanzas, digest } = await withHeader(encrypted, async (header, payload) => {
      const stanzas = header.slice(0, header.lastIndexOf("\n---") + 1);
      const hash = createHash("sha256").update(stanzas, "latin1");
      const part = await createFile(partPath);
      try {
        for await (const piece of whileRoom(partPath, payload)) {
          hash.update(piece);
          await part.appendFile(piece);
        }
      } finally {
        await part.close();
      }
      return { stanzas, digest: hash.digest("hex") };
    });
    yield Buffer.from(stanzas + endOfHeader(stanzas, digest, fileKey), "latin1");
    yield* piecesOf(partPath);
  } finally {
    await rm(partPath, { force: true });
  }
}

/** Checks the digest of a file that `withDigest` or an earlier release has written. */
export function checkDigest(stored: Bytes): Promise<DigestCheck> {
  return withHeader(stored, async (header, payload) => {
    const match = digestPattern.exec(header);
    if (match === null) return header === "" || header.includes("etcd-ts/") ? "differs" : "unknown";
    const hash = createHash("sha256").update(header.slice(0, match.index), "latin1");
    for await (const piece of payload) hash.update(piece);
    return hash.digest("hex") === match[1] && hasParity(match[0]) ? "matches" : "differs";
  });
}

/** `header` ends with the line of the MAC, and is empty when the file has no such line. */
export async function withHeader<Result>(
  file: Bytes,
  use: (header: string, payload: Bytes) => Promise<Result> | Result,
): Promise<Result> {
  const pieces = (async function* () {
    yield* file;
  })();
  try {
    let head = "";
    while (!headerEndPattern.test(head) && head.length <= headerBytesMax) {
      const { done, value } = await pieces.next();
      if (done === true) break;
      head += Buffer.from(value).toString("latin1");
    }
    const end = headerEndPattern.exec(head);
    const size = end === null ? 0 : end.index + end[0].length;
    const payload = async function* (): Bytes {
      yield Buffer.from(head.slice(size), "latin1");
      yield* pieces;
    };
    return await use(head.slice(0, size), payload());
  } finally {
    await pieces.return();
  }
}

/** It takes 128 attempts on average, or about two milliseconds. */
function endOfHeader(stanzas: string, digest: string, fileKey: Uint8Array): string {
  const key = Buffer.from(hkdfSync("sha256", fileKey, "", "header", 32));
  for (let counter = 0; ; counter++) {
    const added = `-> ${digestType} ${digest} ${counter}\n\n---`;
    const mac = createHmac("sha256", key).update(stanzas, "latin1").update(added).digest("base64");
    const end = `${added} ${mac.replace("=", "")}\n`;
    if (hasParity(end)) return end;
  }
}

function hasParity(text: string): boolean {
  return Buffer.from(text).reduce((sum, byte) => sum + byte, 0) % 128 === 0;
}
