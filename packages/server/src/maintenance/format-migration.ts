/**
 * Moves a member from data format 1 to data format 2. That is an online defragmentation: the copy is built beside the live
 * database, read back, compared with it, and only then named in CURRENT. A member that cannot migrate serves from data format 1.
 */

import type { Logger } from "../env.js";
import type { Quarantine } from "../quarantine/quarantine.js";
import { plainStatusOf, type Refusal } from "../refusal.js";
import type { BufferedBackend } from "../storage/backend/buffered-backend.js";
import type { LiveDatabase } from "../storage/backend/live-database.js";
import { migrationReserveBytes } from "../storage/snapshot/defragmentation.js";

/** Values that do not compress take a little more space in blocks than in well-filled pages. */
const growthMax = 1.15;

interface Migrating {
  readonly backend: BufferedBackend;
  readonly database: Pick<LiveDatabase, "format" | "diskFreeBytes">;
  readonly logger: Logger;
  readonly quarantine: Quarantine;
  defragment(): Promise<Refusal | undefined>;
}

/** Data that are not confirmed yet are migrated later, while the member serves. Never rejects. */
export async function migrateFormat(member: Migrating): Promise<void> {
  if (member.database.format !== 1) return;
  const { logger, quarantine } = member;
  if (!quarantine.may("migrate")) return migrateLater(member);
  let reason = lackOfSpace(member);
  if (reason === undefined) {
    logger.log("info", "migrating the database to data format 2", { "size-bytes": member.backend.sizeInUseBytes() });
    const refusal = await member.defragment();
    reason = refusal && plainStatusOf(refusal).message;
  }
  if (reason !== undefined) {
    logger.log("warn", "the database was not migrated to data format 2; the next start tries again", { reason });
  } else if (member.database.format === 1) {
    // It has joined a defragmentation that began while the data were unconfirmed.
    await migrateFormat(member);
  } else logger.log("info", "migrated the database to data format 2");
}

function migrateLater(member: Migrating): void {
  const { logger, quarantine } = member;
  const reason = quarantine.isActive ? "this member's data is corrupt" : "no majority has confirmed its data yet";
  logger.log("warn", "the database is not migrated to data format 2 until its data are confirmed", { reason });
  const retry = (): void => {
    if (!quarantine.may("migrate")) return;
    for (const unsubscribe of subscriptions) unsubscribe();
    void migrateFormat(member);
  };
  const subscriptions = [quarantine.onChange(retry), quarantine.data.onChange(retry)];
}

function lackOfSpace({ backend, database }: Migrating): string | undefined {
  const needed = Math.ceil(backend.sizeInUseBytes() * growthMax) + migrationReserveBytes;
  const free = database.diskFreeBytes() ?? needed;
  return free < needed ? `it needs ${needed} free bytes on the disk, and ${free} are free` : undefined;
}
