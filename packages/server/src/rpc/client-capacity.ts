/** How much a process can hold for its clients, derived from its file and memory limits. */

import { responseBudget } from "@etcd-ts/grpc";

/** Files that a member keeps for itself. Source: etcd embed/etcd.go, reservedInternalFDNum. */
const reservedFiles = 150;
/** A connection with TLS and a watch takes about half of this. */
const memoryPerConnectionBytes = 64 * 1024;

export interface ConnectionResources {
  /** It is 0 where the system reports none. */
  readonly fileLimit: number;
  readonly memoryBytes: number;
  /** The operator's limit, unless it is 0. It replaces the one by memory, but the process still keeps its own files. */
  readonly configured?: number | undefined;
}

export function connectionsMax({ fileLimit, memoryBytes, configured = 0 }: ConnectionResources): number {
  const byFiles = fileLimit === 0 ? Number.POSITIVE_INFINITY : Math.max(16, fileLimit - reservedFiles);
  return Math.min(byFiles, configured > 0 ? configured : Math.floor(memoryBytes / memoryPerConnectionBytes));
}

/** The backlog of one connection at which its streams are reset: well above that at which its reads wait. */
export function connectionBacklogBytesMax(memoryBytes: number): number {
  return Math.max(256 * 1024 * 1024, responseBudget(memoryBytes).totalBytes);
}

/** The requests that are still arriving, over gRPC or as JSON, share a quarter of the memory that the program leaves. */
export function partialMessageBytesMax(memoryBytes: number): number {
  const programBytes = 128 << 20;
  return Math.max(32 << 20, (memoryBytes - programBytes) / 4);
}
