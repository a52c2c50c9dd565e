/** Connects `--auto-maintenance` to a member. */

import { isEtcdError } from "@etcd-ts/api";
import { AlarmType } from "@etcd-ts/api/etcdserverpb";
import type { MemberConfig } from "../config/member-config.js";
import type { Clock, Env } from "../env.js";
import { AutoDefragmenter } from "../maintenance/auto-defragmenter.js";
import { HistoryLimiter, type QuotaReading } from "../maintenance/history-limiter.js";
import { memoryLimitsOf, memoryQuotaBytes } from "../maintenance/memory-quota.js";
import type { Member } from "../member/member.js";
import { plainStatusOf } from "../refusal.js";
import { trustedOwnClient } from "../rpc/trusted-own-client.js";

export interface AutoMaintenance {
  start(): void;
  stop(): void;
}

/** What the quota counts for a row besides the key and the value, with the record's other fields. */
const rowOverheadBytes = 48;
/** Measuring adds up the whole index. */
const indexMeasureMs = 2000;

/** `clock` schedules the work. Undefined without the flag. */
export function autoMaintenance(
  { clock, process }: Pick<Env, "clock" | "process">,
  config: MemberConfig,
  member: Member,
): AutoMaintenance | undefined {
  if (!config.autoMaintenance) return undefined;
  const { logger, mvcc, memberId } = member;
  const { kv, lease, maintenance } = trustedOwnClient(member, config);
  const timed = { timeoutMs: member.requestTimeoutMs };
  const count = (action: string): void => void member.metrics.autoMaintenance.with(action).value++;
  const memory = memoryLimitsOf(process, config.memoryLimitBytes);
  const memoryQuota = memoryReader(
    member,
    clock,
    memory ? memoryQuotaBytes(memory.totalBytes) : Number.POSITIVE_INFINITY,
  );
  const limiter = new HistoryLimiter({
    ...{ clock, logger },
    quotas: () => ({ storage: storageQuota(member), memory: memoryQuota() }),
    revisions: () => ({ current: mvcc.currentRevision(), compacted: mvcc.compactRevision() }),
    mayCompact: () => member.isLeader && !mvcc.compactionPending && mvcc.revisionCount > mvcc.keyCount,
    alarm: () => {
      const alarms = member.alarms.get(AlarmType.NOSPACE);
      return alarms.some((alarm) => alarm.memberId === memberId) ? "own" : alarms.length > 0 ? "other" : "none";
    },
    compact: (revision) => kv.compact(revision, timed).then(() => count("compact")),
    disarm: () => maintenance.alarmDisarm(memberId, "NOSPACE", timed).then(() => count("disarm")),
  });
  const defragmenter = new AutoDefragmenter({
    ...{ clock, logger },
    sizes: () => ({
      ...{ total: member.backend.sizeBytes(), inUse: member.backend.sizeInUseBytes() },
      ...{ quota: member.quotaBytes, diskFree: member.database.diskFreeBytes() },
    }),
    isHealthy: () =>
      !member.quarantine.isActive &&
      member.alarms.get(AlarmType.NONE).length === 0 &&
      member.membership.voters().every(({ id }) => id === memberId || member.connections.isActive(id)),
    isLearner: () => member.isLearner,
    grant: (id, ttl) => lease.grant(ttl, { ...timed, id }).then(() => true, unlessLeaseExists),
    renew: async (id) => void (await lease.keepAliveOnce(id, timed)),
    revoke: async (id) => void (await lease.revoke(id, timed)),
    defragment: async () => {
      const refusal = await member.defragment();
      if (refusal !== undefined) throw new Error(plainStatusOf(refusal).message);
      count("defragment");
    },
  });
  const parts = [limiter, defragmenter];
  return {
    start: () => {
      for (const part of parts) part.start();
    },
    stop: () => {
      for (const part of parts) part.stop();
    },
  };
}

function unlessLeaseExists(error: unknown): false {
  if (isEtcdError(error) && error.reason === "leaseExist") return false;
  throw error;
}

function storageQuota({ backend, mvcc, settings, quotaBytes }: Member): QuotaReading {
  const { putBytes, puts, deletes } = mvcc.counts;
  return {
    used: backend.dataBytes(),
    limit: settings.quotaBackendBytes < 0 ? Number.POSITIVE_INFINITY : quotaBytes,
    written: putBytes + (puts + deletes) * rowOverheadBytes,
  };
}

/** Between two measurements, each revision counts with the average size of those in the index. */
function memoryReader({ mvcc, lessor }: Member, clock: Clock, limit: number): () => QuotaReading {
  let measuredAt = Number.NEGATIVE_INFINITY;
  let revisionBytes = 0;
  let puts = 0;
  let written = 0;
  return () => {
    if (clock.now() - measuredAt >= indexMeasureMs) {
      measuredAt = clock.now();
      // A small index consists mostly of what is allocated in advance.
      revisionBytes = mvcc.indexBytes / Math.max(mvcc.revisionCount, 100_000);
    }
    written += (mvcc.counts.puts - puts) * revisionBytes;
    puts = mvcc.counts.puts;
    return { used: Math.round(mvcc.revisionCount * revisionBytes) + lessor.sizeBytes, limit, written };
  };
}
