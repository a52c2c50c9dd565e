/**
 * Makes a snapshot of what is intact in the data directories of a cluster's stopped members, and says what is not. The
 * directories are only read. docs/internals/salvage.md has the reasons.
 */

import { lockForReading } from "../bootstrap/reading-lock.js";
import { refuseNewerData } from "../bootstrap/restore-state.js";
import type { MemberConfig } from "../config/member-config.js";
import type { DiskLock } from "../env.js";
import { DatabaseImage } from "../storage/snapshot/database-image.js";
import { saveImage } from "../storage/snapshot/save-image.js";
import { caughtUp } from "./caught-up.js";
import type { Report, SalvageFinding } from "./findings.js";
import { bump, settleAuth, settleKeys } from "./finish.js";
import type { NamedRows } from "./mended-rows.js";
import { type Plan, plan } from "./plan.js";
import { rebuild, type Survey, survey } from "./rebuild.js";
import { replay, reportUnapplied } from "./replay.js";
import { openSource, type SalvageEnv, type Source } from "./source.js";

export interface SalvageOptions {
  /** The first one's checksums decide. */
  readonly directories: readonly MemberConfig[];
  /** The snapshot. */
  readonly file: string;
  /** Exists and is empty. It gets a database of the live keys. */
  readonly scratchDirectory: string;
  readonly bumpRevision: number;
  /** Used only if authentication is on and the user root is lost. */
  readonly rootPassword: Uint8Array | undefined;
  onFinding(finding: SalvageFinding): void;
}

export interface Salvaged {
  readonly keys: number;
  /** With the bump. */
  readonly revision: number;
  /** Entries that only a log had. */
  readonly appliedEntries: number;
  readonly isAuthEnabled: boolean;
}

/** Rejects, and writes no snapshot, while a member runs, for directories of different clusters, or when none can be read. */
export async function salvage(env: SalvageEnv, options: SalvageOptions): Promise<Salvaged> {
  const { directories } = options;
  const report: Report = (kind, ...parts) => options.onFinding({ kind, parts });
  const locks: DiskLock[] = [];
  const sources: Source[] = [];
  try {
    for (const config of directories) {
      if (!(await env.disk.exists(`${config.dataDir}/member`)))
        throw new Error(`${config.dataDir} is no data directory`);
      locks.push(await lockForReading(env.disk, config));
    }
    for (const config of directories) {
      await openSource(env, config).then(
        (source) => sources.push(source),
        (error: Error) => report("warning", `the database in ${config.dataDir} cannot be used: ${error.message}`),
      );
    }
    if (sources.length === 0) throw new Error("no database can be read; restore a backup");
    const chosen = await plan(env, directories, sources, report);
    const surveyed = await surveyBase(env, chosen, sources, options);
    if (surveyed.tables.isUnverified) {
      report(
        "warning",
        `${chosen.base.name} has rows without checksums, whose damage is found only if they make no sense`,
      );
    }
    return await writeSnapshot(env, chosen, surveyed, options, report);
  } finally {
    for (const source of sources) source.close();
    for (const lock of locks) await lock.release();
  }
}

/** Applies the logs of the directories that are behind only if their databases are not enough. */
async function surveyBase(
  env: SalvageEnv,
  { base, behind }: Plan,
  sources: readonly Source[],
  { scratchDirectory, onFinding }: SalvageOptions,
): Promise<Survey> {
  const without = (source: Source): NamedRows[] => sources.filter((other) => other !== source);
  const others = without(base);
  let findings: SalvageFinding[] = [];
  const collect: Report = (kind, ...parts) => void findings.push({ kind, parts });
  let surveyed = await survey(env, base, others, collect);
  for (const [at, { source, entries }] of behind.entries()) {
    if (!surveyed.rows.hasLosses) break;
    const directory = `${scratchDirectory}/behind-${at}`;
    await env.disk.makeDirectory(directory);
    others.push(await caughtUp(env, { source, others: without(source) }, entries, directory));
    await env.disk.remove(directory);
    findings = [];
    surveyed = await survey(env, base, others, collect);
  }
  for (const finding of findings) onFinding(finding);
  return surveyed;
}

async function writeSnapshot(
  env: SalvageEnv,
  { entries, unapplied }: Plan,
  surveyed: Survey,
  { file, scratchDirectory, bumpRevision, rootPassword }: SalvageOptions,
  report: Report,
): Promise<Salvaged> {
  const rebuilt = await rebuild(env, surveyed, scratchDirectory);
  const { backend, machine, membership, mvcc } = rebuilt;
  try {
    refuseNewerData(backend, membership);
    const wasRefused = await replay(rebuilt, entries, rebuilt.flaws, report);
    const mayHaveAuth = reportUnapplied(unapplied, report) || wasRefused || surveyed.tables.mayHaveAuth;
    settleKeys(surveyed, rebuilt, report);
    const isAuthEnabled = await settleAuth(env, surveyed, rebuilt, { mayHaveAuth, rootPassword }, report);
    const keys = mvcc.keyCount;
    const revision = await bump(surveyed, rebuilt, bumpRevision);
    const pinned = await backend.pinDurable(machine.applied.index);
    const image = await DatabaseImage.open(env.clock, pinned, new AbortController().signal);
    await saveImage(env, image, file, { hasChecksum: true }).finally(() => image.close());
    return { keys, revision, appliedEntries: entries.length, isAuthEnabled };
  } finally {
    await backend.close();
  }
}
