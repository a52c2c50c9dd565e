/** The steps for a cluster without a quorum: bring the voters back, or recover from the member with the most writes. */

import { type ClusterState, nameAndUrlOf, nameOf, type ReportedMember } from "./cluster-state.js";
import { absenceOf, isWaiting } from "./codes.js";
import { mayDiverge } from "./histories.js";
import { lostFlag } from "./recovery-plan.js";
import { shellWord } from "./shell.js";
import { checks, etcdctlAt, etcdctlFor, memberUrl, type RemedyContext, type Step, urlsOf, variable } from "./steps.js";
import { hasAutoMembership, isUp, refusingVotersOf } from "./topology.js";
import type { DiagnosisWords } from "./words.js";

/** Its value is the member's commit index. Unlike the status, it can be read without signing in. */
const commitIndexMetric = "etcd_server_proposals_committed_total";
const snapshot = "replica.db";

/** `needed` is the number of voters that the quorum lacks. */
export function quorumSteps(context: RemedyContext, needed: number): readonly Step[] {
  const { state, words } = context;
  const down = state.members.filter((member) => !member.isLearner && !isUp(state, member));
  const refusing = refusingVotersOf(state);
  if (refusing.length > 0) {
    const others = down.filter((member) => !refusing.includes(member) && !isWaiting(member));
    const restart = { text: words.restoreQuorum(needed, namesOf(others)), commands: checks(context, others) };
    return [{ text: words.steps.checkHandshake, commands: [] }, ...(others.length >= needed ? [restart] : [])];
  }
  const isDisputed = state.members.some(({ probe }) => probe.view?.isDisputed === true);
  return [
    { text: restartAdvice(words, down, needed), commands: checks(context, down) },
    ...(isDisputed ? [{ text: words.steps.compareBeforeRecovery, commands: [] }] : []),
    ...recoverySteps(context),
  ];
}

function recoverySteps(context: RemedyContext): readonly Step[] {
  const { state, words } = context;
  const candidates = candidatesIn(state);
  const [best] = candidates;
  if (best === undefined) return [];
  const taken = state.members.filter(({ probe }) => absenceOf(probe) === "peer-url-taken");
  const isDoubtful = (one: ReportedMember): boolean =>
    !state.members.includes(one) || candidates.some((other) => mayDiverge(one, other));
  if (taken.length > 0 || candidates.some(isDoubtful)) {
    const shown = candidates.map((each) => words.candidate(nameAndUrlOf(each), positionOf(each, words)));
    const texts = [
      ...(taken.length > 0 ? [words.checkTakenUrls(namesOf(taken))] : []),
      words.chooseCandidate(shown.join("; ")),
    ];
    return texts.map((text) => ({ text, commands: [] }));
  }
  const silent = state.members.filter(
    (member) => member.isLearner && member.probe.kind !== "unstarted" && !isUp(state, member) && !isWaiting(member),
  );
  const starts = silent.length > 0 ? [{ text: words.startLearners(namesOf(silent)), commands: [] }] : [];
  const sources = candidates.filter((each) => hasRecoveryRoute(each) || context.hasRecoveryRoute?.(each));
  if (sources.length > 0) return [...starts, recoverStep(context, sources)];
  // A chosen voter is left out, because the forced start uses its files.
  const kept = state.members.filter((member) => member.isLearner || (member !== best && isUp(state, member)));
  const rejoin = best.isLearner ? [] : [words.rejoinVoters({ isAutomatic: hasAutoMembership(state) })];
  const last = [
    ...(kept.length > 0 ? [words.keepFiles(namesOf(kept))] : []),
    ...rejoin,
    ...(state.members.some(({ isLearner }) => isLearner) ? [words.steps.rejoinLearners] : []),
    words.steps.moveFilesAside,
  ];
  return [
    ...starts,
    ...comparisonSteps(context, best),
    ...(best.isLearner ? restoreSteps(context, best) : forcedStartSteps(context, best)),
    ...disarmSteps(context, best),
    ...last.map((text) => ({ text, commands: [] })),
  ];
}

/** The intact processes, with the highest commit index first. Of equals a voter comes first, because it needs no restore. */
function candidatesIn({ members, outsiders = [], alarms }: ClusterState): readonly ReportedMember[] {
  const committed = ({ probe }: ReportedMember): number => probe.view?.committedIndex ?? 0;
  return [...members, ...outsiders]
    .filter(({ probe: { view } }) => view !== undefined && !view.isQuarantined)
    .filter(({ id }) => !alarms.some(({ kind, memberId }) => kind === "CORRUPT" && memberId === id))
    .sort((a, b) => committed(b) - committed(a) || Number(a.isLearner) - Number(b.isLearner));
}

/** A view that is made from a member's metrics has its release, but not its log. */
function hasRecoveryRoute({ probe: { view } }: ReportedMember): boolean {
  const [major = 0, minor = 0] = (view?.build?.version ?? "").split(".").map(Number);
  return view?.log !== undefined || major > 1 || (major === 1 && minor >= 5);
}

/** Only the operator can know that the others are lost for good, so the command is the one that changes nothing. */
function recoverStep(context: RemedyContext, sources: readonly ReportedMember[]): Step {
  const { state, words } = context;
  const lost = state.members.filter((member) => !isUp(state, member));
  return { text: words.steps.recover, commands: [etcdctlFor(context, sources, `recover ${lostFlag(state, lost)}`)] };
}

/** For Go etcd and releases before 1.5. */
function forcedStartSteps({ words, commandLineOf }: RemedyContext, voter: ReportedMember): readonly Step[] {
  const known = commandLineOf?.(voter);
  const name = voter.name === "" ? variable("NAME") : shellWord(voter.name);
  const flags = known?.flags.map(shellWord).join(" ") ?? `--name=${name} --data-dir=${variable("DATA_DIR")}`;
  const copies =
    known === undefined
      ? [`${variable("DATA_DIR")} "\${DATA_DIR%/}.backup"`]
      : [known.dataDir, ...(known.walDir ? [known.walDir] : [])].map(
          (path) => `${shellWord(path)} ${shellWord(`${path.replace(/\/+$/, "")}.backup`)}`,
        );
  const copy = [words.copyBeforeForcing(nameOf(voter)), ...(known?.walDir ? [] : [words.steps.copyLog])];
  const usual = known === undefined ? words.steps.addUsualFlags : words.steps.useUsualEnvironment;
  return [
    // Under systemd the data directory is a symbolic link, and without -H only the link would be copied.
    { text: copy.join(" "), commands: copies.map((paths) => `cp -a -H ${paths}`) },
    {
      text: `${words.forceNewCluster(nameOf(voter), positionOf(voter, words))} ${usual}`,
      commands: [`etcd --force-new-cluster ${flags}`],
    },
  ];
}

/** Alarms are part of the data, so a forced start and a restore keep them. */
function disarmSteps(context: RemedyContext, source: ReportedMember): readonly Step[] {
  if (context.state.alarms.length === 0 && (source.probe.view?.alarms ?? []).length === 0) return [];
  const command = etcdctlFor(context, source.isLearner ? [] : [source], "alarm disarm");
  return [{ text: context.words.steps.disarmAfterRecovery, commands: [command] }];
}

/** A learner refuses `--force-new-cluster`. */
function restoreSteps(context: RemedyContext, learner: ReportedMember): readonly Step[] {
  const { words } = context;
  const { text, commands } = snapshotStep(context, learner);
  const restore = [
    `etcdutl snapshot restore ${snapshot}`,
    `--name=${variable("NAME")} --data-dir=${variable("DATA_DIR")} --initial-advertise-peer-urls=${variable("PEER_URLS")}`,
    `--initial-cluster=${variable("INITIAL_CLUSTER")} --initial-cluster-token=${variable("NEW_TOKEN")}`,
  ];
  return [
    { text: words.recoverFromLearner(nameAndUrlOf(learner), positionOf(learner, words)), commands: [] },
    { text, commands },
    { text: words.steps.clearVoters, commands: [] },
    { text: words.steps.restoreVoters, commands: [restore.join(" ")] },
  ];
}

function snapshotStep(context: RemedyContext, learner: ReportedMember): Step {
  const { steps } = context.words;
  const { replica, build, lastLeader, appliedIndex, committedIndex } = learner.probe.view ?? {};
  const [url] = urlsOf(context, [learner]);
  // A replica serves only if it has had a leader since its start, and nobody can sign in without a quorum.
  const serves =
    replica !== undefined && replica.shortage === undefined && lastLeader !== "0" && !context.isAuthEnabled;
  if (serves && url !== undefined && appliedIndex === committedIndex) {
    return { text: steps.saveRunning, commands: [etcdctlAt(context, shellWord(url), `snapshot save ${snapshot}`)] };
  }
  const { dataDir, walDir } = context.commandLineOf?.(learner) ?? {};
  // Salvage cannot read a directory of Go etcd.
  const tool = replica === undefined && build === undefined ? "snapshot save" : "salvage";
  const command = `etcdutl ${tool} ${snapshot} --data-dir=${dataDir ? shellWord(dataDir) : variable("DATA_DIR")}`;
  return walDir
    ? { text: steps.saveStopped, commands: [`${command} --wal-dir=${shellWord(walDir)}`] }
    : { text: `${steps.saveStopped} ${steps.addLogFlag}`, commands: [command] };
}

/** Only members that may still have their data can bring the quorum back. */
function restartAdvice(words: DiagnosisWords, down: readonly ReportedMember[], needed: number): string {
  const waiting = down.filter(isWaiting).map(nameOf);
  const others = down.filter((member) => !isWaiting(member)).map(nameOf);
  const restart = words.restoreQuorum(needed, others.join(", "));
  if (waiting.length === 0) return restart;
  return `${words.restartIsUseless(waiting.join(", "))} ${others.length >= needed ? restart : words.quorumNeedsData}`;
}

/** A running member that gave no view, such as a Go member, may have committed more than the survivor. */
function comparisonSteps(context: RemedyContext, survivor: ReportedMember): readonly Step[] {
  const { state, words, tools } = context;
  const unknown = state.members.filter((member) => member.probe.view === undefined && isUp(state, member));
  if (unknown.length === 0) return [];
  const commands = [survivor, ...unknown].map((member) => {
    const [url] = urlsOf(context, [member]);
    const metrics = url === undefined ? `"${memberUrl}/metrics"` : shellWord(`${url}/metrics`);
    return `${tools?.curl ?? "curl"} --silent --show-error --max-time 5 --url ${metrics} | grep '^${commitIndexMetric}'`;
  });
  const text = words.compareCommits(unknown.map(nameOf).join(", "), nameOf(survivor));
  return [{ text, commands: [...new Set(commands)] }];
}

function positionOf({ probe: { view } }: ReportedMember, words: DiagnosisWords): string {
  return words.logPosition(view?.committedIndex ?? 0, view?.revision);
}

function namesOf(members: readonly ReportedMember[]): string {
  return members.map(nameOf).join(", ");
}
