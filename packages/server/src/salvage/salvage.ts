/**
 * Makes a snapshot of what is intact in the data directories of a cluster's stopped members, and says what is not. The
 * directories are only read. docs/internals/salvage.md has the reasons.
 */

import { lockForReading } from "../bootstrap/reading-lock.js";
import { refuseNewerData } from "../bootstrap/restore-state.js";
import type { MemberConfig } from "../config/member-config.js";
import { DiskError, type DiskLock } from "../env.js";
import { revisionAbove } from "../storage/revision-jump.js";
import { DatabaseImage } from "../storage/snapshot/database-image.js";
import { saveImage } from "../storage/snapshot/save-image.js";
import { type Base, chooseBase } from "./base.js";
import type { Report, SalvageFinding } from "./findings.js";
import { bump, reportLaterRows, settleAuth, settleKeys } from "./finish.js";
import { type Plan, plan } from "./plan.js";
import { rebuild } from "./rebuild.js";
import { replay, reportUnapplied } from "./replay.js";
import { openSource, type SalvageEnv, type Source } from "./source.js";

export interface SalvageOptions {
  /** The order of the directories does not matter. */
  readonly directories: readonly MemberConfig[];
  /** The snapshot is written to this path. */
  readonly file: string;
  /** Exists and is empty. It gets a database of the live keys. */
  readonly scratchDirectory: string;
  /** Without it, the revision jumps by the clock. */
  readonly bumpRevision: number | undefined;
  /** Used only if authentication is on and the user root is lost. */
  readonly rootPassword: Uint8Array | undefined;
  onFinding(finding: SalvageFinding): void;
}

export interface Salvaged {
  readonly keys: number;
  /** It includes the bump. */
  readonly revision: number;
  /** Entries that only a log had. */
  readonly appliedEntries: number;
  readonly isAuthEnabled: boolean;
}

/** Rejects, and writes no snapshot, while a member runs, for directories of different histories, or when none can be read. */
export async function salvage(env: SalvageEnv, options: SalvageOptions): Promise<Salvaged> {
  // Among equally good databases the path decides, so that the order of the arguments does not.
  const directories = options.directories.toSorted((left, right) => (left.dataDir < right.dataDir ? -1 : 1));
  const report: Report = (kind, ...parts) => options.onFinding({ kind, parts });
  const locks: DiskLock[] = [];
  const sources: Source[] = [];
  try {
    for (const config of directories) {
      if (!(await env.disk.exists(`${config.dataDir}/member`)))
        throw new Error(`${config.dataDir} is no data directory`);
      try {
        locks.push(await lockForReading(env.disk, config));
      } catch (error) {
        if (!(error instanceof DiskError && error.code === "EIO")) throw error;
        report(
          "warning",
          `${config.dataDir} cannot be locked, so make sure that its member is stopped: ${error.message}`,
        );
      }
    }
    for (const config of directories) {
      await openSource(env, config).then(
        (source) => sources.push(source),
        (error: Error) => report("warning", `the database in ${config.dataDir} cannot be used: ${error.message}`),
      );
    }
    if (sources.length === 0) throw new Error("no database can be read; restore a backup");
    const planned = await plan(env, directories, sources, report);
    const base = await chooseBase(env, planned, options.scratchDirectory, report);
    return await writeSnapshot(env, planned, base, options, report);
  } finally {
    for (const source of sources) source.close();
    for (const lock of locks) await lock.release();
  }
}

async function writeSnapshot(
  env: SalvageEnv,
  { others, unapplied }: Plan,
  { start: { entries, end }, surveyed }: Base,
  { file, scratchDirectory, bumpRevision, rootPassword }: SalvageOptions,
  report: Report,
): Promise<Salvaged> {
  const rebuilt = await rebuild(env, surveyed, scratchDirectory);
  const { backend, machine, membership, mvcc } = rebuilt;
  try {
    refuseNewerData(backend, membership);
    const isAuthInDoubt = await replay(rebuilt, entries, rebuilt.flaws, report);
    const maybeAhead = others.filter((other) => other.end === undefined || other.end > (end ?? 0));
    for (const { source } of maybeAhead) reportLaterRows(source, mvcc.currentRevision(), report);
    const hasAuthElsewhere = maybeAhead.some(({ tables }) => tables.isAuthEnabled);
    const mayHaveAuth =
      reportUnapplied(unapplied, report) || isAuthInDoubt || hasAuthElsewhere || surveyed.tables.mayHaveAuth;
    settleKeys(surveyed, rebuilt, report);
    const isAuthEnabled = await settleAuth(env, surveyed, rebuilt, { mayHaveAuth, rootPassword }, report);
    const keys = mvcc.keyCount;
    const revision = await bump(surveyed, rebuilt, (last) =>
      bumpRevision === undefined ? revisionAbove(last, [env.clock.wallTime()]) : last + bumpRevision,
    );
    const pinned = await backend.pinDurable(machine.applied.index);
    const image = await DatabaseImage.open(env.clock, pinned, new AbortController().signal);
    await saveImage(env, image, file, { hasChecksum: true }).finally(() => image.close());
    return { keys, revision, appliedEntries: entries.length, isAuthEnabled };
  } finally {
    await backend.close();
  }
}
