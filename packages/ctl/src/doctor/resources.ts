/** The checks that come from the members' table of resources, and the check of the settings that must not differ. */

import {
  byUrgency,
  certificateUse,
  describeUse,
  describeValidity,
  formatDate,
  groupOf,
  nameOf,
  type RemedyContext,
  type Resource,
  remedyFor,
  resourceFindings,
  sentence,
  settingsFindings,
  usesIn,
} from "@etcd-ts/api";
import type { Validity } from "./certificates.js";
import { type CheckResult, result } from "./result.js";

type Check = ReturnType<typeof groupOf>["check"];

/** If none of these runs out, the check shows the one that is nearest to it. */
const shownWhenOk: Readonly<Record<Exclude<Check, "certificates">, readonly Resource[]>> = {
  disk: ["data-disk-bytes", "wal-disk-bytes"],
  quota: ["storage-quota"],
  connections: ["client-connections"],
};

/** Returns nothing if no member has a row for the check. */
export function checkResources(check: keyof typeof shownWhenOk, context: RemedyContext): readonly CheckResult[] {
  const problems = problemsOf(check, context);
  const [nearest] = usesIn(context.state)
    .filter(({ resource }) => shownWhenOk[check].includes(resource))
    .sort(byUrgency);
  return problems.length > 0 || nearest === undefined
    ? problems
    : [result(check, "ok", describeUse(nearest, context.words.resourceTexts))];
}

function problemsOf(check: Check, context: RemedyContext): readonly CheckResult[] {
  const { state, words } = context;
  return resourceFindings(state)
    .filter(({ worst }) => groupOf(worst.resource).check === check)
    .map((finding) => {
      const severity = finding.isCritical ? "critical" : "warning";
      return result(check, severity, sentence(finding, state, words), ...remedyFor(finding, context));
    });
}

/** `seen` are the certificates that doctor has read itself, and that no member reports. */
export function checkCertificates(
  seen: readonly Validity[],
  context: RemedyContext,
  nowMs: number,
): readonly CheckResult[] {
  const { state } = context;
  const words = context.words.resourceTexts;
  const own = seen.map((each) => ({ ...each, ...certificateUse("server-certificate", each, nowMs) }));
  const problems = [
    ...problemsOf("certificates", context),
    ...own.flatMap((use) => {
      if (use.state === "ok") return [];
      const renew = use.isLocal ? "Replace that file with a current one." : words.resourceRemedies.certificate;
      const step = { text: use.limit === 0 ? words.checkValidity : renew, commands: [] };
      const severity = use.state === "low" ? "warning" : "critical";
      return result("certificates", severity, describeValidity(use.owner, use, words), step);
    }),
  ];
  if (!problems.some(({ severity }) => severity === "critical")) problems.push(...checkHandshakes(context));
  const all = [...usesIn(state).filter(({ resource }) => groupOf(resource).check === "certificates"), ...own];
  if (problems.length > 0 || all.length === 0) return problems;
  const first = formatDate(Math.min(...all.map(({ limit }) => limit)));
  return [result("certificates", "ok", `The first of ${all.length} certificates expires at ${first}.`)];
}

/** A member whose client CA has expired refuses doctor too, so it cannot report that itself. */
function checkHandshakes({ state }: RemedyContext): readonly CheckResult[] {
  const names = state.members
    .filter(({ probe: { error = "" } }) => /expired certificate|certificate (has )?expired/.test(error))
    .map(nameOf);
  if (names.length === 0) return [];
  const message = `TLS connections to ${names.join(", ")} fail, because a certificate has expired or is not valid yet.`;
  const text =
    "Check the dates of the --trusted-ca-file and the --cert-file of each of them, and their clocks. Replace the file that has expired (docs/incidents/connections.md).";
  return [result("certificates", "critical", message, { text, commands: [] })];
}

/** Members that agree get no result. */
export function checkSettings(context: RemedyContext): readonly CheckResult[] {
  const { state, words } = context;
  return settingsFindings(state).map((finding) =>
    result("settings", "warning", sentence(finding, state, words), ...remedyFor(finding, context)),
  );
}
