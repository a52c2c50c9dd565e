/** The rows of the bucket `cluster` that hold idempotency keys. retries/stored-keys.ts describes them. */

import { latin1FromBytes } from "@etcd-ts/api";

export const storedKeysName = "idempotency";

export function isStoredKeysRow(key: Uint8Array): boolean {
  return latin1FromBytes(key).split("/")[0] === storedKeysName;
}
