/** How much a process can hold for its clients, derived from its file and memory limits. */

import { answerBudget } from "@etcd-ts/grpc";

/** Files that a member keeps for itself. Source: etcd embed/etcd.go, reservedInternalFDNum. */
const reservedFiles = 150;
/** A connection with TLS and a watch takes about half of this. */
const memoryPerConnectionBytes = 64 * 1024;

/** The most client connections. `fileLimit` is 0 where the system does not report one. */
export function connectionsMax(limits: { readonly fileLimit: number; readonly memoryBytes: number }): number {
  const byFiles = limits.fileLimit === 0 ? Number.POSITIVE_INFINITY : limits.fileLimit - reservedFiles;
  return Math.max(16, Math.floor(Math.min(byFiles, limits.memoryBytes / memoryPerConnectionBytes)));
}

/** The backlog of one connection at which its streams are reset: well above that at which its reads wait. */
export function connectionBacklogBytesMax(memoryBytes: number): number {
  return Math.max(256 * 1024 * 1024, answerBudget(memoryBytes).totalBytes);
}
