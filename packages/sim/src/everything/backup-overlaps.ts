/** Finds the histories that need the operator because a manual backup and a leader's first upload overlapped, and neither saw the other. */

import { isFullBackup } from "./bucket.js";

/** It lasts from the writer's last listing before a history's first object until the bucket has its first full backup. */
interface FirstUpload {
  readonly isManual: boolean;
  /** The history whose proof the writer had lost, unless the operator had decided about it. */
  readonly predecessor: string | undefined;
  readonly startMs: number;
  endMs: number | undefined;
}

export class BackupOverlaps {
  readonly #byHistory = new Map<string, FirstUpload>();
  #settled: ReadonlySet<string | undefined> = new Set();
  /** When the last manual backup listed the store before it uploaded its files. */
  #manualStartMs = Number.POSITIVE_INFINITY;
  /** A manual backup has continued these histories, and has then set aside a successor that had begun meanwhile. */
  readonly #outlived = new Set<string | undefined>();

  uploading(name: string, isManual: boolean, listedAtMs: number): void {
    if (isManual) this.#noteManual(name, listedAtMs);
    const history = historyOf(name);
    const lost = /-origin-proof-([0-9a-f]{8})$/.exec(name)?.[1];
    const predecessor = this.#settled.has(lost) ? undefined : lost;
    if (history !== undefined && !this.#byHistory.has(history))
      this.#byHistory.set(history, { isManual, predecessor, startMs: listedAtMs, endMs: undefined });
  }

  stored(name: string, nowMs: number): void {
    const upload = this.#byHistory.get(historyOf(name) ?? "");
    if (upload !== undefined && isFullBackup(name)) upload.endMs ??= nowMs;
  }

  /** `set-current` has decided about all histories so far. */
  settle(): void {
    this.#settled = new Set(this.#byHistory.keys());
    this.#outlived.clear();
  }

  /** A history that comes from an undecided one is undecided too. */
  has(history: string): boolean {
    const own = this.#byHistory.get(history);
    if (own === undefined) return false;
    if (own.predecessor !== undefined && (this.#outlived.has(own.predecessor) || this.has(own.predecessor)))
      return true;
    return [...this.#byHistory.values()].some(
      (other) => other.isManual !== own.isManual && startsBeforeEnd(own, other) && startsBeforeEnd(other, own),
    );
  }

  #noteManual(name: string, listedAtMs: number): void {
    if (!name.startsWith(".")) this.#manualStartMs = listedAtMs;
    const aside = this.#byHistory.get(/^\.([0-9a-f]{8})-aside$/.exec(name)?.[1] ?? "");
    if (aside?.endMs !== undefined && this.#manualStartMs <= aside.endMs) this.#outlived.add(aside.predecessor);
  }
}

/** An upload that has stored no backup has begun no history. */
function startsBeforeEnd({ startMs }: FirstUpload, { endMs }: FirstUpload): boolean {
  return endMs !== undefined && startMs <= endMs;
}

/** A history begins with the note of its origin, or with a full backup. */
function historyOf(name: string): string | undefined {
  return /[.-]([0-9a-f]{8})-(?:origin|\d+-full)-/.exec(name)?.[1];
}
