/**
 * The digests that a proof (proof.ts) is made of. Those of an encrypted backup lie in clear, so they are truncated HMACs. Those of
 * a plain backup, and of all files of 1.0.0, are CRCs, from which a short value can be computed.
 */

import { createHmac, createSecretKey } from "node:crypto";
import { crc32c, emptyBytes } from "@etcd-ts/api";
import type { KeyRecord, Proof, StateChange } from "@etcd-ts/api/backuppb";

/** Both are empty for unkeyed digests. */
export type DigestKey = Pick<Proof, "digestKey" | "salt">;

export const unkeyed: DigestKey = { digestKey: emptyBytes, salt: emptyBytes };

/** Digests of keys have 52 bits, so that two keys of even a large store hardly ever share one. All others have 32. */
export const keyDigestMax: number = 2 ** 52 - 1;

export interface Digester {
  ofKey(key: Uint8Array): number;
  ofRecord(record: KeyRecord): number;
  ofRow(key: Uint8Array, value: Uint8Array): number;
  /** Returns 0 for a change that members may record differently, such as the time to live of a lease. */
  ofChange(change: StateChange): number;
}

export function digesterOf({ digestKey }: DigestKey): Digester {
  return digestKey.length === 0 ? crcDigester : hmacDigester(digestKey);
}

export function isUserOrRole(bucket: string): boolean {
  return bucket === "authUsers" || bucket === "authRoles";
}

function hmacDigester(digestKey: Uint8Array): Digester {
  const secret = createSecretKey(digestKey);
  const digest = (bitCount: number, label: string, ...parts: readonly Uint8Array[]): number => {
    const hmac = createHmac("sha256", secret).update(`${label}\n`);
    for (const part of parts) hmac.update(part);
    // Node returns a string faster than a buffer.
    return Number.parseInt(hmac.digest("hex").slice(0, bitCount / 4), 16);
  };
  return {
    ofKey: (key) => digest(52, "key", key),
    ofRecord: ({ main, sub, isTombstone, value }) => digest(32, `record ${main} ${sub} ${isTombstone}`, value),
    ofRow: (key, value) => digest(32, `row ${key.length}`, key, value),
    ofChange: ({ index, bucket, key, existed, exists, value }) => {
      const label = `change ${index} ${bucket} ${exists} ${key.length}`;
      if (bucket === "lease") return existed === exists ? 0 : digest(32, label, key);
      return isUserOrRole(bucket) ? digest(32, label, key, value) : 0;
    },
  };
}

const crcDigester: Digester = {
  ofKey: (key) => {
    let low = 0;
    for (const byte of key) low = Math.imul(low ^ byte, 0x0100_0193) + 1;
    return mixed(crc32c(0, key)) * 2 ** 20 + (mixed(low) >>> 12);
  },
  ofRecord: ({ main, sub, isTombstone, value }) =>
    mixed(mixed(mixed(main) + 2 * sub + Number(isTombstone)) ^ crc32c(0, value)),
  ofRow: (key, value) => mixed(mixed(crc32c(0, key)) ^ crc32c(0, value)),
  ofChange: ({ index, bucket, key, existed, exists, value }) => {
    const seed = mixed(index) + Number(exists);
    if (bucket === "lease") return existed === exists ? 0 : mixed(mixed(seed) ^ crc32c(0, key));
    return isUserOrRole(bucket) ? mixed(mixed(seed) ^ crcDigester.ofRow(key, value)) : 0;
  },
};

/** A CRC is linear, so sums of CRCs would miss regular differences. Source: the finalizer of MurmurHash3. */
function mixed(value: number): number {
  let bits = Math.imul(value ^ (value >>> 16), 0x85eb_ca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2_ae35);
  return (bits ^ (bits >>> 16)) >>> 0;
}
