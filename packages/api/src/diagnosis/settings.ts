/** The settings that do harm when members differ in them. */

import { defaultQuotaBytes } from "../limits.js";
import { type ClusterState, type MemberView, nameOf, type ReportedMember, type Settings } from "./cluster-state.js";
import type { ResourceWords } from "./resource-words.js";

export interface SettingsFinding {
  readonly kind: "settingsDiffer";
  readonly flag: keyof Settings;
  readonly groups: readonly { readonly value: string; readonly members: readonly ReportedMember[] }[];
}

/** A learner neither enforces a quota nor starts an election. A replica accepts tokens. */
const concernsLearners: Readonly<Record<keyof Settings, boolean>> = {
  "quota-backend-bytes": false,
  "auth-token": true,
  "election-timeout": false,
};

/** The values come from the flags' values, of which an undefined one is not known. No path of a key is kept. */
export function settingsOf(values: {
  readonly quotaBytes: number | undefined;
  readonly authToken: string | undefined;
  readonly electionMs: number | undefined;
}): Settings {
  const { quotaBytes, authToken, electionMs } = values;
  const isKnown = (value: number | undefined): value is number => Number.isFinite(value);
  const [kind] = authToken?.split(",") ?? [];
  const method = kind === "jwt" ? /,sign-method=(\w+)/.exec(authToken ?? "")?.[1] : undefined;
  return {
    ...(isKnown(quotaBytes) && {
      "quota-backend-bytes": quotaBytes < 0 ? "none" : String(quotaBytes || defaultQuotaBytes),
    }),
    ...(kind !== undefined && { "auth-token": method === undefined ? kind || "none" : `jwt ${method}` }),
    ...(isKnown(electionMs) && { "election-timeout": String(electionMs) }),
  };
}

/** A member whose value is not known is left out. */
export function settingsFindings({ members }: Pick<ClusterState, "members">): readonly SettingsFinding[] {
  return (Object.keys(concernsLearners) as (keyof Settings)[]).flatMap((flag): SettingsFinding[] => {
    const concerned = members.filter(({ isLearner }) => !isLearner || concernsLearners[flag]);
    const hasNone = concerned.some(({ probe }) => probe.view?.settings?.[flag] === "none");
    const valueIn = ({ probe: { view } }: ReportedMember): string | undefined =>
      hasNone && flag === "quota-backend-bytes" && mayHaveNoQuota(view) ? undefined : view?.settings?.[flag];
    const values = [...new Set(concerned.flatMap((member) => valueIn(member) ?? []))];
    const groups = values.map((value) => ({ value, members: concerned.filter((each) => valueIn(each) === value) }));
    return groups.length > 1 ? [{ kind: "settingsDiffer", flag, groups }] : [];
  });
}

/** The metrics of releases before 1.5 show the default also where the quota is off. */
function mayHaveNoQuota(view: MemberView | undefined): boolean {
  const isEarlier = /^1\.[0-4]\./.test(view?.build?.version ?? "");
  return isEarlier && view?.settings?.["quota-backend-bytes"] === String(defaultQuotaBytes);
}

export function settingsSentence({ flag, groups }: SettingsFinding, words: ResourceWords): string {
  const values = groups.map(({ value, members }) => `${value} (${members.map(nameOf).join(", ")})`).join(", ");
  return `${words.foundSettingsDiffer(flag, values)} ${words.settingEffects[flag]}`;
}
