import { crc32c } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { KeyValueHasher } from "./hash.js";
import { encodeRevisionKey } from "./revision-key.js";

test("the hash is the CRC of all rows in order, whatever their sizes and whenever it is read", () => {
  const hasher = new KeyValueHasher(crc32c, { compactRevision: -1, revision: 100 }, undefined);
  let expected = crc32c(0, Buffer.from("key"));
  for (const [at, size] of [0, 5, 4000, 40, 4079, 4096, 4097, 1, 20_000, 3].entries()) {
    const [value, tombstone] = [Buffer.alloc(size, at), at % 3 === 0];
    hasher.write(at + 2, 0, tombstone, value);
    expected = crc32c(crc32c(expected, encodeRevisionKey(at + 2, 0, tombstone)), value);
    if (at % 4 === 1) expect(hasher.hash).toBe(expected);
  }
});
