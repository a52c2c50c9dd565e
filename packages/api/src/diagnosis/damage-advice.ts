/** The advice for a member whose data are damaged. Its log and errors, etcdutl, doctor and the console all take it from here. */

import type { RepairState } from "./cluster-state.js";

export interface DamageFacts {
  readonly repair: RepairState | undefined;
  readonly isOnlyVoter: boolean;
  readonly hasLearner: boolean;
}

/** `unknown`: the member is stopped, or does not say how its repair goes. */
export type DamageState = RepairState | "only-voter-with-learner" | "only-voter" | "unknown";

/** `replace` stands for several steps, and the others for the sentences of those names in `words.ts`. */
export type DamageStep = "repairCopying" | "repairWaiting" | "useLearner" | "replace" | "salvage";

/** The first condition that holds decides. The only voter cannot be removed, so it is never replaced. */
export function damageStateOf({ repair, isOnlyVoter, hasLearner }: DamageFacts): DamageState {
  if (repair === "copying" || repair === "no-healthy-peer") return repair;
  if (isOnlyVoter) return hasLearner ? "only-voter-with-learner" : "only-voter";
  return repair === "waiting" || repair === "unsupported" ? repair : "unknown";
}

export const salvageWords = {
  save: 'stop all members, and save what is intact in all their data directories ("etcdutl salvage")',
  restore: 'restore that snapshot on every member ("etcdutl snapshot restore"), or a backup if it loses less',
} as const;

const guide = "see docs/incidents/damaged-data.md";
const salvage = `${salvageWords.save}; then ${salvageWords.restore}; ${guide}`;
const accept = 'keep the data as they are ("etcdutl verify --accept-damage")';
const askDoctor = 'leave it running, since it still votes, and follow the steps that "etcdctl doctor" prints';
const replace = 'if the other members have a quorum, replace this member ("etcdctl member replace")';

/** This precedes the other advice about a database whose member may not have tried a repair. A repair needs no quorum. */
export const repairFirst: string =
  "a member repairs itself while it and one healthy peer are running, if its log is intact. " +
  "A member without peers may be able to rebuild " +
  "its database from its log (docs/incidents/start.md#rebuild-the-database-from-the-wal). In other cases:";

/** Doctor and the console show the `steps`. The `message` ends a log line or an error, and is empty where there is none. */
export const damageAdvice: Readonly<Record<DamageState, { steps: readonly DamageStep[]; message: string }>> = {
  copying: { steps: ["repairCopying"], message: "" },
  "no-healthy-peer": { steps: ["salvage"], message: salvage },
  // A learner comes first, whatever is known of it: it may have what a salvage loses, which cannot read Go's directories.
  "only-voter-with-learner": { steps: ["useLearner", "salvage"], message: "" },
  "only-voter": { steps: ["salvage"], message: `${accept}, or ${salvage}` },
  waiting: { steps: ["repairWaiting", "replace"], message: `${askDoctor} or, without a quorum, ${salvage}` },
  unsupported: { steps: ["replace"], message: `${askDoctor}; ${guide}` },
  unknown: { steps: ["replace"], message: `${repairFirst} ${replace}; otherwise ${salvage}` },
};
