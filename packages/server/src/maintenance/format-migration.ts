/**
 * Moves a member from data format 1 to format 2. That is an online defragmentation: the copy is built beside the live
 * database, read back, compared with it, and only then named in CURRENT. A member that cannot migrate serves from format 1.
 */

import type { Member } from "../member/member.js";
import { plainStatusOf } from "../refusal.js";
import { migrationReserveBytes } from "../storage/snapshot/defragmentation.js";

/** Values that do not compress take a little more room in blocks than in well-filled pages. */
const growthMax = 1.15;

type Migrating = Pick<Member, "backend" | "database" | "defragment" | "logger" | "quarantine">;

/** To be called after the data was compared with that of the peers. Never rejects. */
export async function migrateFormat(member: Migrating): Promise<void> {
  if (member.database.format !== 1) return;
  const { logger } = member;
  let reason = obstacle(member);
  if (reason === undefined) {
    logger.log("info", "migrating the database to data format 2", { "size-bytes": member.backend.sizeInUseBytes() });
    const refusal = await member.defragment();
    reason = refusal && plainStatusOf(refusal).message;
  }
  if (reason === undefined) logger.log("info", "migrated the database to data format 2");
  else logger.log("warn", "the database was not migrated to data format 2; the next start tries again", { reason });
}

function obstacle({ backend, database, quarantine }: Migrating): string | undefined {
  if (quarantine.isActive) return "this member's data is corrupt";
  const needed = Math.ceil(backend.sizeInUseBytes() * growthMax) + migrationReserveBytes;
  const free = database.diskFreeBytes() ?? needed;
  return free < needed ? `it needs ${needed} free bytes on the disk, and ${free} are free` : undefined;
}
