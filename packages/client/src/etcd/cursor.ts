/**
 * The cursor of a page: a checksum and the page's last key without the listed prefix, in base64url.
 *
 * A cursor comes back from a browser, so anybody can have made it. The checksum only finds one that is damaged or belongs to
 * another list. What keeps a forged one harmless is that it is appended to the prefix, and that it has no revision, with which
 * it could show values that have since been deleted.
 */

import { createHash } from "node:crypto";
import { brand, concatBytes } from "@etcd-ts/api";
import { toBytes } from "../keys.js";

/** A cursor that is damaged, or that was made for another keyspace, `prefix` or direction. */
export class InvalidCursorError extends TypeError {
  static {
    brand(InvalidCursorError, "InvalidCursorError");
  }

  override readonly name = "InvalidCursorError";

  constructor() {
    super("the cursor is damaged, or belongs to another keyspace, prefix or direction; start again without a cursor");
  }
}

/** The list that a cursor belongs to. `prefix` includes the keyspace's own. */
interface Listing {
  readonly prefix: string;
  readonly reverse: boolean;
}

const checksumBytes = 6;

/** `key` is a whole key, which starts with the prefix. */
export function cursorOf(key: Uint8Array, { prefix, reverse }: Listing): string {
  const hash = createHash("sha256")
    .update(JSON.stringify([prefix, reverse]))
    .update(key)
    .digest();
  return Buffer.concat([hash.subarray(0, checksumBytes), key.subarray(toBytes(prefix).length)]).toString("base64url");
}

/** The whole key at which the cursor's page ended. Throws `InvalidCursorError`. */
export function keyOfCursor(cursor: unknown, listing: Listing): Uint8Array {
  if (typeof cursor !== "string") throw new InvalidCursorError();
  const key = concatBytes([toBytes(listing.prefix), Buffer.from(cursor, "base64url").subarray(checksumBytes)]);
  // This also refuses the characters that Node's decoder skips.
  if (cursorOf(key, listing) !== cursor) throw new InvalidCursorError();
  return key;
}
