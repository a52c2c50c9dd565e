/** Fences: the conditions under which the holder of a lock, a term or a job writes. */

import type { ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import type { CallOptions } from "./caller.js";
import { ConcurrencyError } from "./concurrency/errors.js";
import { toText } from "./keys.js";
import type { Compare } from "./ops.js";

/** The options of a write. A lock, a term or a job can be passed in their place. */
export interface WriteOptions extends CallOptions {
  /** The write happens only while this holds. Otherwise the call rejects with the reason `ownershipLost`, and has no effect. */
  readonly fence?: Compare | undefined;
}

/** Where a fence was acquired. */
interface Origin {
  readonly client: object;
  readonly clusterId: bigint | undefined;
  /** Aborted when the holder has lost or released it. */
  readonly ended: AbortSignal;
  /** A write of that client has shown that the key is gone. */
  onFailed(error: ConcurrencyError): void;
}

const origins: WeakMap<Compare, Origin> = new WeakMap();

/** Records where the condition comes from, and returns it. */
export function fenceOf(fence: Compare, origin: Origin): Compare {
  origins.set(fence, origin);
  return fence;
}

/** Unlike the `signal` of a lock, this is aborted by a release too. */
export function endOf(fence: Compare): AbortSignal | undefined {
  return origins.get(fence)?.ended;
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
