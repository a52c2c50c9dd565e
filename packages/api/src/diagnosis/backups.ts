/** What is wrong with the backups that the members take, and what to do about it. */

import { type BackupView, type ClusterState, nameOf, type ReportedMember, viewsIn } from "./cluster-state.js";
import { shellWord } from "./shell.js";
import { leaderOf } from "./topology.js";
import type { DiagnosisWords } from "./words.js";

type Obstacle = NonNullable<BackupView["obstacle"]>;

export type BackupFinding =
  | { readonly kind: "backupLagging"; readonly member: ReportedMember; readonly seconds: number }
  /** `backupMissing`: it is the leader, and only other members are set up for the continuous backup. */
  | { readonly kind: "backupFailing" | "backupMissing"; readonly member: ReportedMember }
  | { readonly kind: "backupNotRestored"; readonly member: ReportedMember; readonly obstacle: Obstacle }
  /** Each group has one value of the flag, and the largest comes first. */
  | {
      readonly kind: "backupsDiffer";
      readonly flag: string;
      readonly groups: readonly (readonly ReportedMember[])[];
      /** No more members have the leader's value than have another. */
      readonly affectsLeader: boolean;
    };

/** It is normally about a second. */
const lagSecondsMax = 60;

export function backupFindings(state: ClusterState): readonly BackupFinding[] {
  return [
    ...differences(state, "store", "--backup-url"),
    ...differences(state, "recipients", "--backup-recipient"),
    ...state.members.flatMap((member) => memberFindings(state, member)),
  ];
}

function memberFindings(state: ClusterState, member: ReportedMember): readonly BackupFinding[] {
  const backup = member.probe.view?.backup;
  if (backup?.obstacle !== undefined) return [{ kind: "backupNotRestored", member, obstacle: backup.obstacle }];
  if (backup?.kind === "scheduled" && backup.isFailing) return [{ kind: "backupFailing", member }];
  if (member.id !== leaderOf(state) || member.probe.kind !== "responded") return [];
  if (backup?.kind === "continuous") {
    return backup.isFailing || backup.lagSeconds > lagSecondsMax
      ? [{ kind: "backupLagging", member, seconds: backup.lagSeconds }]
      : [];
  }
  return viewsIn(state).some((view) => view.backup?.kind === "continuous") ? [{ kind: "backupMissing", member }] : [];
}

/** Release 1.0.0 reports no settings, so its members are in no group. */
function differences(state: ClusterState, setting: "store" | "recipients", flag: string): readonly BackupFinding[] {
  const byValue = new Map<string, readonly ReportedMember[]>();
  for (const member of state.members) {
    // A replica never leads, so its settings do not change where the leader's backups go.
    if (member.probe.view?.replica !== undefined) continue;
    const value = member.probe.view?.backup?.settings?.[setting];
    if (value !== undefined) byValue.set(value, [...(byValue.get(value) ?? []), member]);
  }
  const groups = [...byValue.values()].sort((left, right) => right.length - left.length);
  const [, second] = groups;
  if (second === undefined) return [];
  const own = groups.find((group) => group.some(({ id }) => id === leaderOf(state)));
  return [{ kind: "backupsDiffer", flag, groups, affectsLeader: own !== undefined && own.length <= second.length }];
}

export function groupsText(groups: readonly (readonly ReportedMember[])[]): string {
  return groups.map((group) => `(${group.map(nameOf).join(", ")})`).join(", ");
}

export function obstacleSentence({ kind, history }: Obstacle, name: string, words: DiagnosisWords): string {
  if (kind.startsWith("restore-")) return words.foundRestoreFlags(name);
  return kind === "other-store" ? words.foundOtherStore(name) : words.foundBackupNotCurrent(name, history);
}

export function obstacleStep(
  { kind, history }: Obstacle,
  { steps }: DiagnosisWords,
): { readonly text: string; readonly commands: readonly string[] } {
  if (kind === "restore-choice") return { text: steps.removeRestoreChoice, commands: [] };
  if (kind === "restore-store") return { text: steps.correctRestoreStore, commands: [] };
  if (kind === "restore-identity") return { text: steps.correctRestoreIdentity, commands: [] };
  if (kind === "other-store") return { text: steps.shareStore, commands: [] };
  if (kind === "waiting") return { text: steps.awaitHistory, commands: [] };
  // The cluster report needs no sign-in, so it does not have the location.
  const store = `"\${BACKUP_URL:?}"`;
  const commands = [`etcdctl backup list ${store}`, `etcdctl backup set-current ${store} ${shellWord(history)}`];
  return { text: steps.chooseHistory, commands };
}
