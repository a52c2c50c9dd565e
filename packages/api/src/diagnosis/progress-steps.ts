/** What to do about a member that runs but does not work well, and about members that disagree. */

import { nameOf, type ReportedMember } from "./cluster-state.js";
import type { Finding } from "./findings.js";
import { formatId } from "./format.js";
import { linkOf, type ProgressFinding, progressFindings } from "./progress.js";
import { etcdctlFor, type RemedyContext, type Step } from "./steps.js";
import { leaderOf } from "./topology.js";

/** Findings of other kinds get no steps. */
export function progressSteps(finding: Finding, context: RemedyContext): readonly Step[] {
  const { words } = context;
  const advise = (text: string): Step => ({ text, commands: [] });
  switch (finding.kind) {
    case "noProgress":
    case "slowProgress":
      return [...moveLeaderSteps(context, [finding.member]), advise(words.steps.checkLeader)];
    case "overdue": {
      if (finding.work === "renewal") {
        const leader = context.state.members.filter(({ id }) => id === leaderOf(context.state));
        if (leader.some((one) => isCertificateRefused(finding.member, one))) {
          return [advise(words.steps.checkPeerCertificates)];
        }
        return [...moveLeaderSteps(context, leader), advise(words.steps.checkNewConnections)];
      }
      const isOfDisk = finding.work === "log" || finding.work === "database";
      const text = isOfDisk ? words.steps.checkDisk : words.steps.checkMember;
      return [...moveLeaderSteps(context, [finding.member]), advise(text)];
    }
    case "overloaded":
      return [{ text: words.steps.findLoad, commands: [etcdctlFor(context, [finding.member], "top")] }];
    case "slowLog":
      return [...moveLeaderSteps(context, [finding.member]), advise(words.steps.checkSlowDisk)];
    case "paused":
      return [...moveLeaderSteps(context, [finding.member]), advise(words.steps.checkCpu)];
    case "slowLink":
    case "largeLost": {
      const suspects = finding.peers.length > 1 ? [finding.member] : [finding.member, ...finding.peers];
      const text = finding.kind === "slowLink" ? words.steps.checkBandwidth : words.steps.checkMtu;
      return [...moveLeaderSteps(context, suspects), advise(text)];
    }
    case "diverged":
      return [
        { text: words.steps.saveVersions, commands: snapshotCommands(context, [finding.ahead, ...finding.members]) },
        advise(words.restoreOneVersion(nameOf(finding.ahead))),
      ];
    case "calledByStrangers":
      return [words.steps.leaveOwnCluster, words.steps.correctStrangers].map(advise);
    case "certificateRefused":
      return [advise(words.steps.checkPeerCertificates)];
    case "clockApart":
      return [advise(words.steps.synchronizeClocks)];
    default:
      return [];
  }
}

/** Nothing unless one of `suspects` leads, and another voter is connected both ways to all that serve, and has no known fault. */
export function moveLeaderSteps(context: RemedyContext, suspects: readonly ReportedMember[]): readonly Step[] {
  const { state, words } = context;
  const leader = suspects.find(({ id, probe }) => id === leaderOf(state) && probe.view?.progress?.isLeader !== false);
  if (leader === undefined) return [];
  const findings = progressFindings(state);
  // A member whose calls wait may only suffer from the leader, so it can still be chosen.
  const faulty = [...suspects, ...findings.flatMap((finding) => (isOfCalls(finding) ? [] : finding.member))];
  const voters = state.members.filter(
    ({ isLearner, probe }) => !isLearner && probe.kind === "responded" && probe.view?.isQuarantined !== true,
  );
  const isLinked = (from: ReportedMember, to: ReportedMember): boolean =>
    from === to || (from.probe.view?.connected.includes(to.id) !== false && !isCertificateRefused(from, to));
  const fit = voters.filter(
    (voter) =>
      voter.probe.view !== undefined &&
      !faulty.includes(voter) &&
      voters.every((other) => isLinked(voter, other) && isLinked(other, voter)),
  );
  const unnamed = fit.filter((voter) => !findings.some(({ member }) => member === voter));
  // A member may be unnamed only because it responds too seldom to be watched.
  const next = unnamed.find(({ probe }) => probe.view?.progress?.pausedSeconds === 0) ?? unnamed[0] ?? fit[0];
  if (next === undefined) return [];
  // The command ends at the first endpoint that fails, as a quarantined member does.
  const commands = [etcdctlFor(context, [leader], `move-leader ${formatId(next.id)}`)];
  return [{ text: words.moveLeaderAway(nameOf(leader), nameOf(next)), commands }];
}

/** The streams between such members stay open, so they still count as connected. */
function isCertificateRefused(from: ReportedMember, to: ReportedMember): boolean {
  return linkOf(from, to)?.isCertificateRefused === true;
}

function isOfCalls(finding: ProgressFinding): boolean {
  if (finding.kind === "overloaded") return true;
  return finding.kind === "overdue" && ["read", "proposal", "renewal"].includes(finding.work);
}

function snapshotCommands(context: RemedyContext, members: readonly ReportedMember[]): readonly string[] {
  return members.map((member) => etcdctlFor(context, [member], `snapshot save ${formatId(member.id)}.db`));
}
