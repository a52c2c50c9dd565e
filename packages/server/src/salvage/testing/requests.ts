/** Requests for the histories that the salvage's tests write. */

import { createHash } from "node:crypto";
import { bytesFromLatin1 as bytes, crc32c } from "@etcd-ts/api";
import type { InternalRaftRequestInit } from "@etcd-ts/api/etcdserverpb";

export function put(key: string, value: string, more: object = {}): InternalRaftRequestInit {
  return { put: { key: bytes(key), value: bytes(value), ...more } };
}

export function del(key: string): InternalRaftRequestInit {
  return { deleteRange: { key: bytes(key) } };
}

/** Does not compress, and is longer than the part of a row in which a flipped bit is corrected. */
export function noise(seed: string, size = 700): string {
  return createHash("shake256", { outputLength: size }).update(seed).digest().toString("latin1");
}

/** Appends the text's CRC-32C. All such values of one size have the same checksum. */
export function withCrc(text: string): string {
  const trailer = Buffer.alloc(4);
  trailer.writeUInt32LE(crc32c(0, bytes(text)));
  return text + trailer.toString("latin1");
}

export const auth: readonly InternalRaftRequestInit[] = [
  { authUserAdd: { name: "root", hashedPassword: btoa("hash of root") } },
  { authRoleAdd: { name: "root" } },
  { authUserGrantRole: { user: "root", role: "root" } },
  { authUserAdd: { name: "alice", hashedPassword: btoa("hash of alice") } },
  { authEnable: {} },
];
