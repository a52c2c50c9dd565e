/** Measures a member's rows of the table of resources (`api/src/diagnosis/resource-table.ts`) when they are asked for. */

import {
  type Amounts,
  certificateUse,
  type Resource,
  type ResourceUse,
  resourceUse,
  type ValidityPeriod,
} from "@etcd-ts/api";
import { type TlsContents, validitiesOf } from "@etcd-ts/grpc";
import { diskRows, spareFiles } from "../cluster-report/disk-rows.js";
import type { MemberConfig } from "../config/member-config.js";
import { walBytesLimit } from "../consensus/log-keeper.js";
import type { Env } from "../env.js";
import type { Member } from "../member/member.js";
import { NodeDisk } from "../platform/disk/disk.js";
import { diskUseAt } from "../platform/disk/disk-use.js";
import { processFacts } from "../platform/process/process-facts.js";
import { fileDescriptorLimit, openFiles } from "../platform/process/process-metrics.js";

/** Each gives what a new connection would use now, which is not what the files hold while they do not fit each other. */
export interface TlsInUse {
  readonly server?: (() => TlsContents) | undefined;
  readonly peerServer?: (() => TlsContents) | undefined;
  readonly peerClient?: (() => TlsContents) | undefined;
}

export interface ResourceSources {
  readonly tls: TlsInUse;
  /** A limit of 0 means that there is none. */
  connections(): Partial<Record<Resource, Amounts>>;
}

/** Anybody may ask for the rows, so they are kept until measuring them has taken at most this share of the time. */
const timeShareMax = 1 / 100;
/** One pause of the process during a measurement must not keep old rows for long. */
const keptMsMax = 5000;

export function resourceMeter(
  { clock, disk }: Pick<Env, "clock" | "disk">,
  config: MemberConfig,
  member: Member,
  sources: ResourceSources,
): () => readonly ResourceUse[] {
  let rows: readonly ResourceUse[] = [];
  let expiresMs = Number.NEGATIVE_INFINITY;
  return () => {
    const beganMs = clock.now();
    if (beganMs < expiresMs) return rows;
    rows = [
      ...(disk instanceof NodeDisk ? measureDisks(config, member) : []),
      ...limitedRows({ ...quotasOf(member), ...sources.connections(), "file-descriptors": fileDescriptors() }),
      ...certificateRows(config, member, sources.tls),
    ];
    expiresMs = beganMs + Math.min(keptMsMax, (clock.now() - beganMs) / timeShareMax);
    return rows;
  };
}

function limitedRows(all: Partial<Record<Resource, Amounts>>): readonly ResourceUse[] {
  return Object.entries(all).flatMap(([name, amounts]) =>
    amounts.limit > 0 ? resourceUse(name as Resource, amounts) : [],
  );
}

/** A WAL on the disk of the data has no rows of its own. */
function measureDisks({ dataDir, walDir }: MemberConfig, member: Member): readonly ResourceUse[] {
  const { backend, settings, quotaBytes } = member;
  const data = diskUseAt(`${dataDir}/member`);
  const wal = diskUseAt(walDir ?? `${dataDir}/member/wal`);
  const growthBytes = settings.quotaBackendBytes < 0 ? Number.POSITIVE_INFINITY : quotaBytes - backend.dataBytes();
  const database = { sizeBytes: backend.sizeInUseBytes(), growthBytes: Math.max(0, growthBytes) };
  const walBytesMax = walBytesLimit(settings);
  if (data !== undefined && data.device === wal?.device) return diskRows("data", data, { database, walBytesMax });
  return [...(data ? diskRows("data", data, { database }) : []), ...(wal ? diskRows("wal", wal, { walBytesMax }) : [])];
}

/** A learner does not enforce its storage quota. */
function quotasOf({ backend, settings, quotaBytes, isLearner, metrics }: Member): Partial<Record<Resource, Amounts>> {
  const hasQuota = settings.quotaBackendBytes >= 0 && !isLearner;
  return {
    "storage-quota": { used: backend.dataBytes(), limit: hasQuota ? quotaBytes : 0 },
    "memory-quota": { used: metrics.memoryQuotaUsedBytes, limit: metrics.memoryQuotaBytes },
  };
}

/** Idle connections may take all but the member's own descriptors without harm, so a share of the limit would say nothing. */
function fileDescriptors(): Amounts {
  const limit = fileDescriptorLimit();
  // The limit could be read at the start, so no descriptor is left to read it now.
  if (limit === 0) return { used: processFacts.fileDescriptorLimit, limit: processFacts.fileDescriptorLimit };
  return { used: openFiles(), limit, ...spareFiles };
}

function certificateRows(config: MemberConfig, { clock, membership }: Member, tls: TlsInUse): readonly ResourceUse[] {
  const nowMs = clock.wallTime();
  const peerUrls = [
    ...config.listenPeerUrls.map(({ text }) => text),
    ...membership.members().flatMap((m) => m.peerUrls),
  ];
  const usesPeerTls = peerUrls.some((url) => /^(https|unixs):/i.test(url));
  const hasPeerClient = usesPeerTls && !["", config.peerTls.certFile].includes(config.peerTls.clientCertFile);
  const [server, peer, peerClient] = [
    tls.server?.(),
    usesPeerTls ? tls.peerServer?.() : undefined,
    hasPeerClient ? tls.peerClient?.() : undefined,
  ].map((contents) => contents && validitiesOf(contents, nowMs));
  const rowOf = (resource: Resource, ...periods: readonly (ValidityPeriod | undefined)[]): readonly ResourceUse[] =>
    periods
      .flatMap((period) => (period ? certificateUse(resource, period, nowMs) : []))
      .sort((a, b) => a.limit - b.limit)
      .slice(0, 1);
  return [
    ...rowOf("server-certificate", server?.certificate),
    ...rowOf("client-ca", server?.authority),
    ...rowOf("peer-certificate", peer?.certificate),
    ...rowOf("peer-client-certificate", peerClient?.certificate),
    ...rowOf("peer-ca", peer?.authority, peerClient?.authority),
  ];
}
