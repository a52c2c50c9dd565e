/** Names, compresses and removes the old files of a rotated log. Source: gopkg.in/natefinch/lumberjack.v2. */

import {
  closeSync,
  existsSync,
  fchmodSync,
  fchownSync,
  fstatSync,
  openSync,
  readdirSync,
  readSync,
  rmSync,
  type Stats,
  writeFileSync,
} from "node:fs";
import { join, parse } from "node:path";
import { gzipSync } from "node:zlib";
import type { LogRotation } from "../../config/log-settings.js";

export const ownerOnly = 0o600;
const dayMs = 24 * 3600 * 1000;
const stepBytes = 2 ** 20;

/** Returns `etcd-2026-12-18T16-44-26.123.log` for `etcd.log`, or a later name if that one is taken. */
export function rotatedName(path: string, { localTime }: LogRotation): string {
  const { dir, name, ext } = parse(path);
  for (let now = Date.now(); ; now++) {
    const offsetMs = localTime ? new Date(now).getTimezoneOffset() * 60_000 : 0;
    const time = new Date(now - offsetMs).toISOString().slice(0, -1).replaceAll(":", "-");
    const rotated = join(dir, `${name}-${time}${ext}`);
    if (!existsSync(rotated) && !existsSync(`${rotated}.gz`)) return rotated;
  }
}

/** Removes before it compresses, since the disk may be full. It yields after each short step. */
export function* tidyRotatedFiles(path: string, { compress, daysMax, backupsMax }: LogRotation): Generator<void> {
  const oldestMs = daysMax > 0 ? Date.now() - daysMax * dayMs : Number.NEGATIVE_INFINITY;
  const kept: string[] = [];
  for (const [file, timeMs] of rotatedFiles(path)) {
    if (timeMs >= oldestMs && (backupsMax <= 0 || kept.length < backupsMax)) kept.push(file);
    else for (const each of [file, `${file}.gz`]) rmSync(each, { force: true });
  }
  if (compress) for (const file of kept.filter(existsSync)) yield* compressFile(file);
}

/** Gives an open file the owner and mode of another, as far as this user and the file system allow. */
export function copyAccess({ uid, gid, mode }: Stats, fd: number): void {
  if (!succeeds(() => fchownSync(fd, uid, gid))) succeeds(() => fchownSync(fd, -1, gid));
  succeeds(() => fchmodSync(fd, mode & 0o777));
}

/** Runs a step whose failure is no reason to stop logging. */
export function succeeds(step: () => void): boolean {
  try {
    step();
    return true;
  } catch {
    return false;
  }
}

/** Lists paths without `.gz` and their times, newest first. */
function rotatedFiles(path: string): readonly (readonly [string, number])[] {
  const { dir, name, ext } = parse(path);
  const files = new Map<string, number>();
  for (const entry of readdirSync(dir)) {
    const [, stem, date, time = "", end] = /^(.*)-(\d{4}-\d\d-\d\d)T(\d\d-\d\d-\d\d\.\d{3})(.*)$/.exec(entry) ?? [];
    const timeMs = Date.parse(`${date}T${time.replaceAll("-", ":")}Z`);
    if (stem !== name || (end !== ext && end !== `${ext}.gz`) || Number.isNaN(timeMs)) continue;
    files.set(join(dir, `${name}-${date}T${time}${ext}`), timeMs);
  }
  return [...files].sort(([, left], [, right]) => right - left);
}

/** Each step appends one gzip member (RFC 1952, section 2.2). Node's streaming gzip would use the shared thread pool. */
function* compressFile(path: string): Generator<void> {
  const source = openSync(path, "r");
  let target: number | undefined;
  let obsolete = `${path}.gz`;
  try {
    target = openSync(`${path}.gz`, "w", ownerOnly);
    copyAccess(fstatSync(source), target);
    const buffer = Buffer.allocUnsafe(stepBytes);
    for (let count = readSync(source, buffer); count > 0; count = readSync(source, buffer)) {
      writeFileSync(target, gzipSync(buffer.subarray(0, count)));
      yield;
    }
    obsolete = path;
  } finally {
    closeSync(source);
    if (target !== undefined) closeSync(target);
    rmSync(obsolete, { force: true });
  }
}
