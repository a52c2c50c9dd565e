/** The logging, metrics and error handling around a requested defragmentation. */

import { StatusCode } from "@etcd-ts/grpc";
import type { Clock, Logger } from "../env.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import type { Refusal } from "../refusal.js";
import type { BufferedBackend } from "../storage/backend/buffered-backend.js";
import type { LiveDatabase } from "../storage/backend/live-database.js";
import { isDamage } from "../storage/checksums/damage.js";
import { isLackOfSpace } from "../storage/disk-space.js";
import type { Defragmentation } from "../storage/snapshot/defragmentation.js";

export interface DefragmentParts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: MemberMetrics;
  readonly defragmentation: Defragmentation;
}

/** See `Member.defragment`. */
export async function defragment(
  { backend, database }: { readonly backend: BufferedBackend; readonly database: LiveDatabase },
  { clock, logger, metrics, defragmentation }: DefragmentParts,
): Promise<Refusal | undefined> {
  const startedAt = clock.now();
  const before = backend.sizeBytes();
  logger.log("info", "defragmenting", sizesOf(backend));
  metrics.defragInflight = 1;
  try {
    await backend.flush();
    await defragmentation.run(database);
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    logger.log("warn", "failed to defragment", { error: text });
    return isDamage(error)
      ? "corrupt"
      : { code: isLackOfSpace(error) ? StatusCode.resourceExhausted : StatusCode.unknown, message: text };
  } finally {
    metrics.defragInflight = defragmentation.isRunning ? 1 : 0;
  }
  const seconds = (clock.now() - startedAt) / 1000;
  metrics.backendDefragSeconds.observe(seconds);
  backend.refreshSize();
  logger.log("info", "finished defragmenting directory", {
    "current-db-size-bytes-diff": backend.sizeBytes() - before,
    ...sizesOf(backend),
    took: `${seconds.toFixed(3)}s`,
  });
  return undefined;
}

function sizesOf(backend: BufferedBackend): Readonly<Record<string, number>> {
  return { "current-db-size-bytes": backend.sizeBytes(), "current-db-size-in-use-bytes": backend.sizeInUseBytes() };
}
