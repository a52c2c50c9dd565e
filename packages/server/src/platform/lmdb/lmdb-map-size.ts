/**
 * How much address space LMDB's map of a file takes. lmdb-js maps the file again at twice its size when it outgrows the
 * map, and keeps the earlier maps. It crashes the process when a map is refused, so under a limit (`ulimit -v`) the space
 * is checked first.
 */

import { readFileSync } from "node:fs";

/** Address space only. With it, a database within etcd's largest recommended quota is never mapped again. */
const preferredBytesMin = 16 * 2 ** 30;
/** A map leaves this much for the heap, threads and other databases. */
const reservedBytes = 256 * 2 ** 20;
/** A map is a multiple of this, which every page size divides. */
const stepBytes = 16 * 2 ** 20;
/** Under a limit, a map takes no more than this part of what is left, unless the file needs it. */
const limitedShare = 1 / 16;

/** The size of the first map of a file. Throws when the process has no room for it. */
export function initialMapSize(fileBytes: number, availableBytes: number = availableAddressSpace()): number {
  const preferred = Math.min(Math.max(preferredBytesMin, 2 * fileBytes), availableBytes * limitedShare);
  const size = Math.ceil(Math.max(preferred, fileBytes + stepBytes) / stepBytes) * stepBytes;
  checkAddressSpace(size, availableBytes);
  return size;
}

/** Throws unless there is room for one more map of that size. */
export function checkAddressSpace(mapBytes: number, availableBytes: number = availableAddressSpace()): void {
  const neededBytes = mapBytes + reservedBytes;
  if (neededBytes <= availableBytes) return;
  const [needed, left] = [neededBytes, availableBytes].map((bytes) => Math.ceil(bytes / 2 ** 20));
  throw new Error(
    `the database needs ${needed} MiB of address space and ${left} MiB are left: raise the limit (ulimit -v, LimitAS)`,
  );
}

/** V8 aborts when a thread gets no address space, and the database and its commit thread need some too. */
export function hasRoomForThread(): boolean {
  return availableAddressSpace() >= 2 ** 30;
}

/** Infinite where there is no limit, or the system does not report it. */
export function availableAddressSpace(): number {
  try {
    const limit = /^Max address space\s+(\d+)/m.exec(readFileSync("/proc/self/limits", "latin1"))?.[1];
    if (limit === undefined) return Number.POSITIVE_INFINITY;
    const usedKib = /^VmSize:\s+(\d+)/m.exec(readFileSync("/proc/self/status", "latin1"))?.[1] ?? "0";
    return Number(limit) - Number(usedKib) * 1024;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}
