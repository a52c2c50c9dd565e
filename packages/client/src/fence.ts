/** Fences: the conditions under which the holder of a lock, a term or a job writes. */

import type { ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import type { CallOptions } from "./caller.js";
import { ConcurrencyError } from "./concurrency/errors.js";
import { type Bytes, toText } from "./keys.js";
import { type Compare, compare } from "./ops.js";

/** The options of a write. A lock, a term or a job can be passed in their place. */
export interface WriteOptions extends CallOptions {
  /** The write happens only while this holds. Otherwise the call rejects with the reason `ownershipLost`, and has no effect. */
  readonly fence?: Compare | undefined;
}

/** Where a fence was acquired. */
interface Origin {
  readonly client: object;
  readonly clusterId: bigint | undefined;
  /** A write of that client has shown that the key is gone. */
  onFailed(error: ConcurrencyError): void;
}

const origins: WeakMap<Compare, Origin> = new WeakMap();

/** The condition that the key, which was created at `revision`, still exists. */
export function fenceOf(
  { key, revision }: { readonly key: Bytes; readonly revision: number },
  origin: Origin,
): Compare {
  const fence = compare.createRevision(key, "=", revision);
  origins.set(fence, origin);
  return fence;
}

/** The error of a write whose fence did not hold. Only a write of the holder's own client proves the loss to the holder. */
export function fenceError(fence: Compare, client: object, { clusterId }: ResponseHeader): Error {
  const origin = origins.get(fence);
  const key = JSON.stringify(toText(fence.key ?? new Uint8Array()));
  if (origin?.client === client) {
    const error = new ConcurrencyError("ownershipLost", `${key}; nothing was written`);
    origin.onFailed(error);
    return error;
  }
  if (origin?.clusterId !== undefined && origin.clusterId !== clusterId) {
    return new TypeError(`the lock ${key} belongs to another cluster, so it cannot fence this write`);
  }
  return new ConcurrencyError(
    "ownershipLost",
    `${key} is gone, or in another cluster or namespace; nothing was written`,
  );
}
