/** Surveys a cluster and runs all checks. It changes nothing. */

import { diagnosisWords, type RemedyContext, shellWord, viewsIn } from "@etcd-ts/api";
import type { Connected, Context } from "../context.js";
import { checkAvailability } from "./availability.js";
import { readCertificates } from "./certificates.js";
import { checkClientUrls, followClientUrls, workingUrlOf } from "./client-urls.js";
import { checkMetrics, checkVersions, type Measured } from "./condition.js";
import { commandLineIn } from "./endpoint-probe.js";
import { checkIdentity } from "./identity.js";
import { gauge } from "./metric-values.js";
import type { Diagnosis } from "./output.js";
import { checkPeerPort } from "./peer-port.js";
import { checkPreferredLeader } from "./preferred-leader.js";
import { checkProgress } from "./progress.js";
import { checkReplicas } from "./replicas.js";
import { checkCertificates } from "./resources.js";
import type { CheckResult } from "./result.js";
import { type Survey, surveyCluster } from "./survey.js";
import { askForClients, checkClientCertificates, checkPeerTrust, showsRestriction } from "./trust.js";
import { checkTrustDifferences } from "./trust-differences.js";
import { watchCluster } from "./watch.js";

export async function diagnose(invocation: Context, connected: Connected): Promise<Diagnosis> {
  const surveyed = await surveyCluster(connected, (line) => invocation.io.error(line));
  const certificates = await readCertificates(surveyed, connected);
  // The metrics are those of the survey, so ages are counted from here.
  const nowMs = Date.now();
  const [survey, destinations, clients] = await Promise.all([
    watchCluster(surveyed, connected),
    followClientUrls(surveyed, connected),
    askForClients(surveyed, connected),
  ]);
  const { state, probes } = survey;
  const measured = state.members.flatMap((member): Measured[] => {
    const probe = probes.get(member.id);
    return probe?.metrics === undefined ? [] : [{ member, metrics: probe.metrics, arguments: probe.arguments ?? [] }];
  });
  const isAuthEnabled = connected.needsToken || survey.given.some(({ wantsCredentials }) => wantsCredentials);
  const context: RemedyContext = {
    ...{ state, words: diagnosisWords, isAuthEnabled },
    revision: Math.max(
      0,
      ...measured.map(({ metrics }) => gauge(metrics, "etcd_debugging_mvcc_current_revision") ?? 0),
    ),
    tools: toolsOf(invocation, survey, { isAuthEnabled }),
    urlOf: (member) => workingUrlOf(member, survey, destinations),
    commandLineOf: ({ id }) => commandLineIn(probes.get(id)?.arguments),
    hasRecoveryRoute: ({ id }) => probes.get(id)?.deniesRecovery === true,
  };
  const availability = checkAvailability(survey, context);
  const isSilent = viewsIn(state).length === 0;
  const validities = checkCertificates(certificates, context, nowMs);
  const trust = isSilent ? [] : checkPeerTrust(state);
  // No line may read as an approval of certificates that the members refuse.
  const isShown = ({ severity }: CheckResult): boolean => severity !== "ok" || trust[0]?.severity !== "warning";
  const condition = isSilent ? [] : [...checkMetrics(measured, context, nowMs), ...checkVersions(state.members)];
  const results = [
    ...checkIdentity(survey),
    // An expired certificate explains why no member responds, so it comes first then.
    ...(isSilent ? validities : []),
    ...availability,
    ...checkClientUrls(survey, destinations),
    ...checkProgress(state, availability),
    // The cluster report says more about a failing backup than the metrics do.
    ...condition.filter(({ check }) => !availability.some((each) => each.check === check)),
    ...checkPreferredLeader(context),
    ...checkReplicas(state.members, measured),
    ...(isSilent ? [] : validities.filter(isShown)),
    ...trust,
    ...checkTrustDifferences(state.members).filter(isShown),
    ...checkClientCertificates(clients, nowMs),
    ...checkPeerPort({
      members: state.members,
      argumentsOf: ({ id }) => probes.get(id)?.arguments ?? [],
      restrictsClients: isAuthEnabled || clients.some(showsRestriction),
    }),
  ];
  const status = (["critical", "warning"] as const).find((level) => results.some(({ severity }) => severity === level));
  return { status: status ?? "healthy", state, results };
}

/** The commands work in the shell in which doctor ran. etcdctl refuses a flag whose variable is set there. */
function toolsOf(
  { flags, io }: Context,
  { given }: Survey,
  { isAuthEnabled }: { readonly isAuthEnabled: boolean },
): NonNullable<RemedyContext["tools"]> {
  const isVariable = (name: string): boolean => `ETCDCTL_${name.toUpperCase().replaceAll("-", "_")}` in io.environment;
  // A peer port is asked with a peer's certificate, which the client ports may not accept.
  const files = given.some(({ isPeerPort }) => isPeerPort)
    ? []
    : ["cacert", "cert", "key"].filter((name) => flags.string(name) !== "");
  const skipsVerify = flags.bool("insecure-skip-tls-verify");
  const settings = [
    ...files.map((name) => [name, shellWord(flags.string(name))]),
    ...(skipsVerify ? [["insecure-skip-tls-verify", "true"]] : []),
    // Without its password, so that etcdctl prompts for it.
    ...(isAuthEnabled ? [["user", "root"]] : []),
  ];
  const options = settings
    .filter(([name = ""]) => !isVariable(name))
    .map(([name, value]) => ` --${name}=${value}`)
    .join("");
  return {
    isVariable,
    etcdctl: (endpoints) =>
      (isVariable("endpoints") ? `ETCDCTL_ENDPOINTS=${endpoints} etcdctl` : `etcdctl --endpoints=${endpoints}`) +
      options,
    curl: [
      "curl",
      ...files.map((name) => `--${name} ${shellWord(flags.string(name))}`),
      ...(skipsVerify ? ["--insecure"] : []),
    ].join(" "),
  };
}
