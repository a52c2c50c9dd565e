/** The whole database as a file, as `etcdctl snapshot save` makes it. */

import { toBytes } from "../basics/bytes.js";
import type { Api } from "../gateway/api.js";
import { Code, GatewayError } from "../gateway/gateway.js";

interface WireSnapshot {
  /** What is still to come after this part. */
  readonly remaining_bytes?: string;
  readonly blob?: string;
}

/** A member may need a while to prepare the snapshot of a large database. */
const timeoutMs = 5 * 60_000;

/** `onProgress` gets how many bytes have come, of how many. The browser keeps large files on its disk. */
export async function readSnapshot(
  api: Api,
  signal: AbortSignal,
  onProgress: (done: number, total: number) => void,
): Promise<Blob> {
  const parts: Blob[] = [];
  let done = 0;
  let remaining = 0;
  for await (const response of api.gateway.stream<WireSnapshot>("maintenance/snapshot", [{}], { signal, timeoutMs })) {
    const bytes = toBytes(atob(response.blob ?? ""));
    parts.push(new Blob([bytes as BlobPart]));
    done += bytes.length;
    remaining = Number(response.remaining_bytes ?? 0);
    onProgress(done, done + remaining);
  }
  if (done === 0 || remaining > 0) throw new GatewayError(Code.unavailable, "the snapshot broke off");
  return new Blob(parts);
}
