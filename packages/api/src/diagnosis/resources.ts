/** The findings about resources that run out, with their sentences and remedies. */

import { type ClusterState, nameOf, type ReportedMember } from "./cluster-state.js";
import { formatDate } from "./format.js";
import { groupOf, isResource, type Resource, type ResourceUse, resourceTable } from "./resource-table.js";
import type { ResourceWords } from "./resource-words.js";
import type { RemedyContext, Step } from "./steps.js";
import { isUp } from "./topology.js";

export interface MemberUse extends ResourceUse {
  readonly member: ReportedMember;
}

/** `worst` has least left. `others` are the members whose row of that resource is in the same state. */
export interface ResourceFinding {
  readonly kind: "resource";
  readonly worst: MemberUse;
  readonly others: readonly ReportedMember[];
  readonly isCritical: boolean;
}

/** The rows of all members. A replica's storage quota refuses no write, so it is left out. */
export function usesIn({ members }: Pick<ClusterState, "members">): readonly MemberUse[] {
  return members.flatMap((member) => {
    const { resources = [], replica } = member.probe.view ?? {};
    return resources
      .filter(({ resource }) => isResource(resource) && (resource !== "storage-quota" || replica === undefined))
      .map((use) => ({ ...use, member }));
  });
}

/** Sorts the row that is nearest to its warning first. */
export function byUrgency(a: ResourceUse, b: ResourceUse): number {
  const margin = ({ used, limit, needed }: ResourceUse): number => (limit - used) / Math.max(1, needed);
  return margin(a) - margin(b);
}

export function resourceFindings(state: ClusterState): readonly ResourceFinding[] {
  const all = [...usesIn(state)].sort(byUrgency);
  return (["exhausted", "low"] as const).flatMap((level) =>
    (Object.keys(resourceTable) as Resource[]).flatMap((resource): ResourceFinding[] => {
      const [worst, ...rest] = all.filter((use) => use.resource === resource && use.state === level);
      if (worst === undefined) return [];
      const others = state.members.filter((member) => rest.some((use) => use.member === member));
      return [{ kind: "resource", worst, others, isCritical: isCritical(state, worst, all) }];
    }),
  );
}

/** The loss of one member is only a warning, and so is its cause. An exceeded quota has its alarm. */
function isCritical(state: ClusterState, { resource, state: level }: ResourceUse, all: readonly MemberUse[]): boolean {
  const { check } = groupOf(resource);
  if (level !== "exhausted" || check === "quota" || resource === "address-connections") return false;
  if (check === "certificates") return true;
  const isExhausted = (member: ReportedMember): boolean =>
    all.some((use) => use.member === member && use.state === "exhausted" && groupOf(use.resource).check === check);
  const voters = state.members.filter(({ isLearner }) => !isLearner);
  const intact = voters.filter((member) => isUp(state, member) && !isExhausted(member));
  return voters.some(isExhausted) && intact.length <= voters.length / 2;
}

export function resourceSentence({ worst, others }: ResourceFinding, words: ResourceWords): string {
  const rest = others.length === 0 ? [] : [words.alsoAffected(others.map(nameOf).join(", "))];
  return [describeUse(worst, words), ...rest, words.resourceEffects[resourceTable[worst.resource]]].join(" ");
}

/** One sentence with the figures of a row. */
export function describeUse({ member, resource, used, limit, needed, state }: MemberUse, words: ResourceWords): string {
  const { unit } = groupOf(resource);
  const subject = words.resourceSubjects[resource](nameOf(member));
  if (unit === "time") return describeValidity(subject, { limit, state }, words);
  const amount = unit === "bytes" ? words.formatSize : String;
  const group = resourceTable[resource] as keyof ResourceWords["resourceFigures"];
  return words.resourceFigures[group]({
    ...{ subject, used: amount(used), limit: amount(limit), needed: amount(needed) },
    ...{ left: amount(Math.max(0, limit - used)), share: `${Math.round((100 * used) / limit)}%` },
  });
}

export function describeValidity(
  subject: string,
  { limit, state }: Pick<ResourceUse, "limit" | "state">,
  words: ResourceWords,
): string {
  if (limit === 0) return words.notValidYet(subject);
  return (state === "exhausted" ? words.hasExpired : words.willExpire)(subject, formatDate(limit));
}

/** `reclaim` gives the steps that free space in the database. */
export function resourceSteps(
  { worst }: ResourceFinding,
  context: RemedyContext,
  reclaim: (context: RemedyContext) => readonly Step[],
): readonly Step[] {
  const { state } = context;
  const words = context.words.resourceTexts;
  const group = resourceTable[worst.resource];
  // The steps for the alarm include those for the quota.
  if (group === "storage") return state.alarms.some(({ kind }) => kind === "NOSPACE") ? [] : reclaim(context);
  return [{ text: worst.limit === 0 ? words.checkValidity : words.resourceRemedies[group], commands: [] }];
}
