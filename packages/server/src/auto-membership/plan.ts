/**
 * The leader's next change of the member table, as a function of what it has observed. No step lowers the number of
 * further failures that the cluster survives, except shrinking a cluster whose other voters are all healthy.
 */

export interface Candidate {
  readonly id: bigint;
  /** It is empty when it is not known. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** The candidate's number under a `--join` domain. */
  readonly ordinal: number | undefined;
  /** New members look for the cluster at the founders' URLs, so these are added first and removed last. */
  readonly isFounder: boolean;
}

export interface ObservedMember extends Candidate {
  readonly isLearner: boolean;
  /** It responds, and runs with `--join`. */
  readonly isManaged: boolean;
  /** Its id was drawn by a process with `--join`, so it is no learner that an operator has added. */
  readonly hasJoinId: boolean;
  /** Says how long the member has responded and kept up with the log. It is undefined if it does not now. */
  readonly healthyMs: number | undefined;
  /** Says how long nothing has responded under the member's id. It is undefined while something responds. */
  readonly silentMs: number | undefined;
}

export interface Situation {
  readonly leaderId: bigint;
  readonly members: readonly ObservedMember[];
  /** Processes that ask to be added, and have just confirmed it at their own address. */
  readonly applicants: readonly Candidate[];
  readonly clusterSize: number;
  /** Says how long the size has been the same. */
  readonly clusterSizeAgeMs: number;
  readonly stableMs: number;
  readonly deadMs: number;
  readonly learnersMax: number;
  /** The members' data differ, and no version has a majority. */
  readonly isDisputed: boolean;
}

export type ChangeKind =
  "add-learner" | "promote" | "remove-replaced" | "remove-dead" | "remove-surplus" | "remove-learner";

export type Plan =
  | { readonly kind: ChangeKind | "transfer-leadership"; readonly subject: Candidate }
  /** The reason names no member, since the cluster report shows it to everyone. */
  | { readonly kind: "wait"; readonly reason: string; readonly code?: "learner-limit" };

/** Returns undefined when there is nothing to do. */
export function planStep(situation: Situation): Plan | undefined {
  const voters = votersOf(situation);
  if (2 * voters.filter(({ healthyMs }) => healthyMs !== undefined).length <= voters.length) {
    return wait("Too few voters are healthy for a change of members.");
  }
  const applicants = situation.applicants.toSorted((a, b) => Number(b.isFounder) - Number(a.isFounder));
  const plans = [
    ...applicants.map((applicant) => planForApplicant(situation, applicant)),
    ...situation.members.filter(({ isLearner }) => isLearner).map((learner) => planForLearner(situation, learner)),
    planShrink(situation),
  ].filter((plan) => plan !== undefined);
  return plans.find(({ kind }) => kind !== "wait") ?? plans[0];
}

function planForApplicant(situation: Situation, applicant: Candidate): Plan | undefined {
  // Two members cannot have one URL, so the old identity goes first. Another process responds at its address.
  const former = situation.members.find(({ peerUrls }) => peerUrls.some((url) => applicant.peerUrls.includes(url)));
  if (former !== undefined) {
    if (former.silentMs !== undefined) return { kind: "remove-replaced", subject: former };
    return wait("A new member has the peer URL of a member that still responds.");
  }
  if (isBeyondSize(situation, applicant)) return undefined;
  if (vacancies(situation) <= 0 && planReplacement(situation, applicant) === undefined) return undefined;
  const learners = situation.members.filter(({ isLearner }) => isLearner);
  const waitForLearner = wait("A new member waits for the current learner.");
  if (learners.some(({ isManaged }) => isManaged)) return waitForLearner;
  if (learners.length < situation.learnersMax) return { kind: "add-learner", subject: applicant };
  const dead = learners.find((learner) => isDeadNewcomer(situation, learner));
  if (dead !== undefined) return { kind: "remove-learner", subject: dead };
  // A silent learner may be a new member that is still starting.
  if (learners.some(({ hasJoinId, silentMs }) => hasJoinId && silentMs !== undefined)) return waitForLearner;
  const reason =
    "A new member cannot join, because learners take all places that --max-learners allows. If one of them is gone " +
    'for good, remove it with "etcdctl member remove". Otherwise raise that flag on all members.';
  return { kind: "wait", reason, code: "learner-limit" };
}

/** A learner that runs without `--join`, such as a replica, is left to the operator who added it. */
function planForLearner(situation: Situation, learner: ObservedMember): Plan | undefined {
  const hasRoom = vacancies(situation) > 0 && !isBeyondSize(situation, learner);
  // A new leader has not yet seen for how long a voter has been silent, so it keeps the replacement.
  const isUnneeded =
    !hasRoom &&
    situation.clusterSizeAgeMs >= situation.stableMs &&
    (isBeyondSize(situation, learner) || votersOf(situation).every((voter) => isStable(situation, voter)));
  if (isUnneeded && (learner.isManaged || isDeadNewcomer(situation, learner))) {
    return { kind: "remove-learner", subject: learner };
  }
  if (!learner.isManaged || isBeyondSize(situation, learner)) return undefined;
  if (!isStable(situation, learner)) return wait("The learner has not yet been caught up for the stable time.");
  const removal = planReplacement(situation, learner);
  if (removal !== undefined) return removal;
  return hasRoom ? { kind: "promote", subject: learner } : wait("The learner waits for a voter to be declared dead.");
}

/** The removal of the voter that `successor` stands in for, if there is one. */
function planReplacement(situation: Situation, successor: Candidate): Plan | undefined {
  const voters = votersOf(situation).filter((voter) => !isBeyondSize(situation, voter));
  const namesake = voters.find((voter) => voter.name === successor.name && isAbsent(situation, voter));
  if (namesake !== undefined) return { kind: "remove-replaced", subject: namesake };
  const dead = voters.find((voter) => isDead(situation, voter));
  return dead !== undefined && vacancies(situation) === 0 ? { kind: "remove-dead", subject: dead } : undefined;
}

function planShrink(situation: Situation): Plan | undefined {
  const voters = votersOf(situation);
  if (voters.length <= situation.clusterSize) return undefined;
  if (situation.clusterSizeAgeMs < situation.stableMs) return wait("The cluster size has changed too recently.");
  if (voters.some(({ isManaged, silentMs }) => !isManaged && silentMs === undefined)) {
    return wait("The cluster does not shrink while a voter runs without --join.");
  }
  if (situation.isDisputed) return wait("The cluster does not shrink while the members' data differ.");
  const [surplus, ...others] = inRemovalOrder(situation, voters);
  if (surplus === undefined) return undefined;
  if (isAbsent(situation, surplus)) return { kind: "remove-surplus", subject: surplus };
  const successor = others.at(-1);
  if (successor === undefined || !others.every((voter) => isStable(situation, voter))) {
    return wait("A running voter is removed only when all other voters are healthy.");
  }
  if (surplus.id === situation.leaderId) return { kind: "transfer-leadership", subject: successor };
  return { kind: "remove-surplus", subject: surplus };
}

/** The voters that shrinking will remove. */
export function surplusVoters(situation: Situation): readonly Candidate[] {
  const voters = votersOf(situation);
  return inRemovalOrder(situation, voters).slice(0, Math.max(0, voters.length - situation.clusterSize));
}

/** The order does not depend on who leads, so a new leader continues with the same member. */
function inRemovalOrder(situation: Situation, voters: readonly ObservedMember[]): readonly ObservedMember[] {
  const criteria: readonly ((voter: ObservedMember) => boolean)[] = [
    (voter) => isBeyondSize(situation, voter),
    (voter) => isDead(situation, voter),
    (voter) => !voter.isFounder,
    (voter) => isAbsent(situation, voter),
  ];
  return voters.toSorted((a, b) => {
    const deciding = criteria.find((holds) => holds(a) !== holds(b));
    if (deciding !== undefined) return deciding(a) ? -1 : 1;
    return (a.name === b.name ? a.id > b.id : a.name > b.name) ? -1 : 1;
  });
}

/** Negative when there are too many voters. Those whose ordinal is beyond the size are leaving, and do not count. */
function vacancies(situation: Situation): number {
  return situation.clusterSize - votersOf(situation).filter((voter) => !isBeyondSize(situation, voter)).length;
}

function votersOf({ members }: Situation): readonly ObservedMember[] {
  return members.filter(({ isLearner }) => !isLearner);
}

function isBeyondSize({ clusterSize }: Situation, { ordinal }: Candidate): boolean {
  return ordinal !== undefined && ordinal >= clusterSize;
}

function isStable({ stableMs }: Situation, { healthyMs }: ObservedMember): boolean {
  return healthyMs !== undefined && healthyMs >= stableMs;
}

function isAbsent({ stableMs }: Situation, { silentMs }: ObservedMember): boolean {
  return silentMs !== undefined && silentMs >= stableMs;
}

function isDead({ deadMs }: Situation, { silentMs }: ObservedMember): boolean {
  return silentMs !== undefined && silentMs >= deadMs;
}

/** A silent replica may only be cut off, and would lose its data by a removal. */
function isDeadNewcomer(situation: Situation, learner: ObservedMember): boolean {
  return learner.hasJoinId && isDead(situation, learner);
}

function wait(reason: string): Plan {
  return { kind: "wait", reason };
}
