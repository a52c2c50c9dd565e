/** What the operator does when a leader reports that a restore would not take its backups. */

import { bucketUrl } from "./bucket.js";
import { deadlines } from "./guarantees.js";
import { ageKey } from "./node-host.js";
import type { Site } from "./site.js";

export async function setCurrentHistory(site: Site, history: string): Promise<void> {
  site.note(`making history ${history} current`);
  await site.tool().etcdctl(["backup", "set-current", bucketUrl, history]);
  site.backups.overlaps.settle();
}

/** A cluster that was restored from a snapshot writes nothing to the old cluster's store until the operator has done this. */
export async function beginHistory(site: Site): Promise<void> {
  site.bucket.fault = undefined;
  await site.until(deadlines.wholeMs, () => site.unsettled() === undefined);
  const tool = site.tool();
  site.backups.noteManualBackup(tool.env);
  await tool.etcdctl([
    ...[`--endpoints=${site.members[0]?.clientUrl}`, "backup", bucketUrl, "--new-history"],
    ...(site.has("encryption") ? [`--recipient=${ageKey.recipient}`] : []),
  ]);
}

export function removeRestoreChoice({ flags, backups }: Site): void {
  delete flags["restore-history"];
  delete flags["restore-revision"];
  backups.chosenRevision = undefined;
}

/** Follows the steps of doctor until the lag is gone. `diagnose` returns its output. No fault may go on. */
export async function settleBackups(site: Site, diagnose: () => Promise<unknown>): Promise<void> {
  const { backups, cluster } = site;
  for (let round = 0; round < 4; round++) {
    await backups.awaitCaughtUp();
    const { obstacle } = cluster.leader?.member?.metrics.backupState ?? {};
    if (obstacle === undefined) return;
    const isExpected =
      obstacle.kind === "undecided" &&
      (backups.overlaps.has(obstacle.history) || backups.compactedEvidence.has(obstacle.history));
    // A leader may have backed up a wrong value before it was outvoted. The right data then contradict that history.
    if (site.timelines.length === 1 && !site.canary.wasFlipped && !isExpected)
      return site.report(`the only cluster's history is ${obstacle.kind}`);
    const advice = JSON.stringify(await diagnose());
    const [, history] = /backup set-current \S+ ([0-9a-f]{8})/.exec(advice) ?? [];
    if (history !== undefined) await setCurrentHistory(site, history);
    else if (advice.includes("Remove --restore-history")) {
      removeRestoreChoice(site);
      for (const node of site.members) cluster.crash(node, { losesPower: false, downMs: 100 });
    }
    // The leader lists the store every ten seconds, or up to a minute after a slow listing.
    await site.sleep(13_000);
    const hasChanged = (): boolean => cluster.leader?.member?.metrics.backupState?.obstacle?.kind !== obstacle.kind;
    await site.until(deadlines.listingMs - 13_000, hasChanged);
  }
  site.report("doctor's steps do not make the backups current");
}
