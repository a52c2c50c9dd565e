/** What to do when no member has intact data from which the others could repair themselves. */

import {
  isUp,
  leftoverAlarmSteps,
  nameOf,
  type RemedyContext,
  type Step,
  salvageWords,
  shellWord,
  viewsIn,
} from "@etcd-ts/api";
import { type CheckResult, result } from "./result.js";
import type { Survey } from "./survey.js";

const snapshot = "salvaged.db";

/** Undefined unless every member that gives its state is quarantined, or the only voter has given up its repair. */
export function checkAllDamaged(survey: Survey, context: RemedyContext): CheckResult | undefined {
  const { state } = survey;
  const views = viewsIn(state);
  const [voter, otherVoter] = state.members.filter(({ isLearner }) => !isLearner);
  const hasHealthyLearner = views.some(({ isQuarantined }) => !isQuarantined);
  if (otherVoter === undefined && voter?.probe.view?.repair === "no-healthy-peer" && hasHealthyLearner) {
    const message = `${nameOf(voter)} is the only voter and has damaged data. It takes no copy from a learner, but a salvage reads the learners' data too.`;
    return result("data", "critical", message, ...salvageSteps(survey, context, "To recover, "));
  }
  if (views.length === 0 || views.some(({ isQuarantined, repair }) => !isQuarantined || repair === "copying"))
    return undefined;
  // A Go member responds without a view, and may be healthy.
  if (state.members.some(({ probe }) => probe.kind === "responded" && probe.view === undefined)) return undefined;
  const first = stepsToHealthyData(survey).map((text) => ({ text, commands: [] }));
  const condition = first.length === 0 ? "To recover, " : "Only if all are damaged or lost: ";
  // A member that is known, and has not given its state, may be healthy.
  const last = state.members.some(({ probe }) => probe.view === undefined)
    ? [{ text: `${condition}see docs/operations/salvage.md, or restore a backup.`, commands: [] }]
    : salvageSteps(survey, context, condition);
  const message = "Every member that responds has damaged data, so none can repair the others.";
  // An alarm quarantines the member that it names, even if its data are intact again.
  const isAlarmed = state.alarms.some(({ kind, memberId }) => kind === "CORRUPT" && memberId === voter?.id);
  const disarm = voter !== undefined && otherVoter === undefined && isAlarmed ? leftoverAlarmSteps(context, voter) : [];
  return result("data", "critical", message, ...disarm, ...first, ...last);
}

/** What to do about the members that have not given their state. */
function stepsToHealthyData({ state, given }: Survey): readonly string[] {
  const start = (names: string): string =>
    `Start ${names} first: the damaged members repair themselves from one that is healthy. If they do not, run doctor again.`;
  const silent = state.members.filter(({ probe }) => probe.view === undefined);
  // A member without its database does not know the others.
  if (silent.length === 0)
    return given.some(({ members }) => members !== undefined) ? [] : [start("any other members")];
  const down = silent.filter((member) => !isUp(state, member)).map(nameOf);
  // Go etcd serves no clients after a start until it has a leader.
  const running = silent
    .filter((member) => isUp(state, member))
    .map(
      (member) =>
        `${nameOf(member)} is running and may be healthy, but does not respond. If it is Go etcd, which sends no copy, ` +
        "stop it and start this release on its data directory: the damaged members then repair themselves from it.",
    );
  return down.length === 0 ? running : [start(down.join(", ")), ...running];
}

/** `condition`: the beginning of the first sentence. */
function salvageSteps({ state, given }: Survey, { commandLineOf }: RemedyContext, condition: string): readonly Step[] {
  const lines = state.members.map((member) => commandLineOf?.(member));
  const known = lines.map((line) => line?.dataDir);
  const count = known.length > 1 ? known.length : Math.max(1, given.length);
  // Members on different hosts mostly use the same path, and their copies need others.
  const isKnown = new Set(known.filter((path) => path !== undefined)).size === count;
  const paths = Array.from({ length: count }, (_, at) =>
    isKnown ? shellWord(known[at] ?? "") : `"\${DATA_DIR_${at + 1}:?}"`,
  );
  const logs = paths.map((_, at) =>
    isKnown ? shellWord(lines[at]?.walDir || `${known[at]}/member/wal`) : `"\${WAL_DIR_${at + 1}:?}"`,
  );
  const hasLogs = lines.some((line) => line?.walDir);
  const flags = paths.map((path, at) => `--data-dir=${path}${hasLogs ? ` --wal-dir=${logs[at]}` : ""}`);
  const variables = isKnown ? "" : `, and set DATA_DIR_1${hasLogs ? ", WAL_DIR_1" : ""} and so on to their paths`;
  const gather = `${condition}stop all members. Copy or mount all their data directories on one host${variables}.`;
  const save =
    "Save what is intact in them. If the members have a --wal-dir, the command needs one for each --data-dir. " +
    "It takes each damaged row from a directory that has it intact, changes none of them, and lists what is lost:";
  const restore = `Then ${salvageWords.restore}. If a member has a --wal-dir, move that aside first, and add the flag. Set NEW_DATA_DIR, and add each member's --name, --initial-cluster and --initial-advertise-peer-urls:`;
  return [
    { text: gather, commands: [] },
    { text: save, commands: [`etcdutl salvage ${snapshot} ${flags.join(" ")}`] },
    { text: restore, commands: [`etcdutl snapshot restore ${snapshot} --data-dir="\${NEW_DATA_DIR:?}"`] },
  ];
}
