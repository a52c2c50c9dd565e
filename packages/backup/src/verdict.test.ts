/** The promises of docs/internals/backup-choice.md, for every combination of facts, and its tables against the functions. */

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { judgeCandidate, judgeOrder } from "./candidates.js";
import { judgeReview, judgeRival, judgeWatch } from "./current/keeper.js";
import { maySucceed } from "./current/objects.js";
import { judgeHistory, judgeRestore } from "./current/standing.js";
import { judgeChoice } from "./founding.js";
import { judgeLineage } from "./lineage.js";
import { confirms, contradicts, silent, suggests } from "./proof-check.js";
import { judgeBeginning, judgeOrigin } from "./succession.js";

/** All records in which each of the `flags` is false or true, and each other fact has one of its values. */
function combinations(flags, others = {}) {
  const domains = [
    ...flags.split(" ").flatMap((name) => (name ? [[name, [false, true]]] : [])),
    ...Object.entries(others),
  ];
  return domains.reduce(
    (all, [name, values]) => all.flatMap((facts) => values.map((value) => ({ ...facts, [name]: value }))),
    [{}],
  );
}

const historyOf = (id, { last = 10, timeMs = 0, ...more } = {}) => ({
  ...{ id, clusterId: 1n, files: [{ last: 10, takenAt: new Date(timeMs) }] },
  ...{ newest: { last, takenAt: new Date(timeMs) }, ...more },
});
const [current, other] = [historyOf("current"), historyOf("other")];
const member = { source: { clusterId: 1n, memberId: 1n } };

/** A store with an intact record. `origins` has the origins by the histories' ids. */
const storeOf = (histories, { origins = {}, aside = [], known = [], ...more }) => ({
  ...{ histories, current, records: [{}], record: { known, revisions: { other: 10 } } },
  ...{ origins: new Map(Object.entries(origins).filter(([, origin]) => origin)), aside: new Set(aside) },
  ...{ undecided: [], newcomers: [], ahead: [], ...more },
});
const otherIf = (condition) => (condition ? ["other"] : []);
const atMostOne = (...flags) => flags.filter(Boolean).length <= 1;

const standingWith = (state, named) => ({
  current: named,
  undecided: state === "not-current" ? [] : [other],
  ahead: state === "ahead" ? [other] : [],
});

/** For each function, all combinations of facts that can occur together. */
const allFacts = new Map([
  [
    judgeHistory,
    combinations("isRecordIntact hasComeBack isListed isSetAside isUnrelated hasOriginalLived", {
      laterRevisions: ["none", "same-cluster", "restored-or-forced"],
    }),
  ],
  [
    judgeRestore,
    ["undecided", "ahead", "not-current"].flatMap((state) =>
      [current, undefined].map((named) => standingWith(state, named)),
    ),
  ],
  [
    judgeChoice,
    combinations("isEarlierState isSameRevision hasGoneOn isSameCluster", { byDefault: ["chosen", "another", "none"] }),
  ],
  [
    judgeCandidate,
    combinations("isForced isRepeated isOriginalOfLast isBranchOfLast isInLine isDiscarded isAbandoned").filter(
      (f) => atMostOne(f.isOriginalOfLast, f.isBranchOfLast) && atMostOne(f.isInLine, f.isDiscarded),
    ),
  ],
  [
    judgeOrder,
    combinations("isSuperseded isDiscarded mayBeDrill hasOwnRevisions isOwn isMember").filter((f) =>
      atMostOne(f.isDiscarded, f.mayBeDrill),
    ),
  ],
  [
    judgeLineage,
    combinations("isBehind mayBeRestored", {
      byPosition: [silent, confirms, contradicts("position")],
      byData: [silent, confirms, suggests, contradicts("data")],
      comparable: ["data", "revisions", "nothing"],
    }),
  ],
  [
    judgeBeginning,
    combinations("", {
      policy: ["refuse", "same-cluster", "allow", "unless-proven"],
      histories: [[], [other]],
      first: [undefined, ...["differs", "related", "unknown"].map((kind) => ({ kind, reason: kind }))],
    }),
  ],
  [
    judgeOrigin,
    combinations("hasForked isPredecessorInLine wasEmptied isProbable isMember", {
      event: ["force", "proof", "restore", "none"],
    }),
  ],
  [
    judgeReview,
    combinations("isFirst isOnlyHistory isCurrent isNewcomer isInLine", {
      record: ["none", "damaged", "intact"],
    }).filter((f) => (f.isCurrent ? f.isInLine && !f.isNewcomer : !f.isInLine || (f.isNewcomer && !f.isOnlyHistory))),
  ],
  [
    judgeRival,
    combinations("isListed isSetAside isRestoredOrForced isNewcomer isFork mayBeOfLeader isWriterRepeated").filter(
      (f) => atMostOne(f.isRestoredOrForced, f.isFork, f.mayBeOfLeader),
    ),
  ],
  [
    judgeWatch,
    combinations("isAlive hasNewToken hasLostProof isRepeated hasRival isSameTimer", {
      aliveAfterMs: [7999, 8000],
      silentMs: [19_999, 20_000],
    }),
  ],
]);

/** The arguments that have these facts, for the functions that do not take the facts themselves. */
const argumentsOf = {
  judgeHistory(f) {
    const history = historyOf("other", { last: f.laterRevisions === "none" ? 10 : 11 });
    const predecessor = f.laterRevisions === "restored-or-forced" ? "current" : undefined;
    const origins = { other: { cause: f.isUnrelated ? "other" : "unknown", predecessor } };
    const store = storeOf([current, history], { origins, known: otherIf(f.isListed), aside: otherIf(f.isSetAside) });
    return [f.isRecordIntact ? store : { ...store, record: undefined }, history, f];
  },
  judgeChoice(f) {
    const history = historyOf("chosen", { timeMs: f.hasGoneOn ? 60_000 : 0 });
    const successor = historyOf("next", { timeMs: 1000, predecessor: "chosen", clusterId: f.isSameCluster ? 1n : 2n });
    const store = storeOf([history, successor], { current: { chosen: history, another: successor }[f.byDefault] });
    const revision = f.isEarlierState ? 5 : undefined;
    return [store, { history, revision }, { successor, restored: f.isSameRevision ? 5 : 6 }];
  },
  judgeCandidate(f) {
    const history = historyOf("other", { predecessor: f.isBranchOfLast ? "branch" : undefined });
    const last = historyOf("last", { predecessor: f.isOriginalOfLast ? "other" : undefined });
    const histories = [current, history, last, historyOf("branch", { predecessor: "last" })];
    const origins = { last: { cause: "force" }, branch: { cause: "restore" } };
    const standing = storeOf(histories, {
      origins,
      aside: otherIf(f.isDiscarded),
      ...(f.isInLine && { current: history }),
    });
    const abandoned = new Map(otherIf(f.isAbandoned).map((id) => [id, "it has another cluster's file"]));
    return [{ histories, standing, member, writer: { ...f, lastHistory: "last", abandoned } }, history];
  },
  judgeOrder(f) {
    const history = historyOf("other", { last: f.hasOwnRevisions ? 11 : 10 });
    const origins = { other: { cause: f.mayBeDrill ? "force" : "proof" } };
    const standing = storeOf([current, history], { origins, aside: otherIf(f.isDiscarded) });
    const writer = f.isMember ? { member: "m", lastHistory: f.isOwn ? "other" : "current" } : {};
    const header = { memberId: f.isOwn && !f.isMember ? 1n : 2n };
    return [
      { standing, member, writer, candidates: [{ supersedes: otherIf(f.isSuperseded) }] },
      { history, header },
    ];
  },
  judgeBeginning: (f) => [{ ...f, member }, f.first],
  judgeOrigin(f) {
    const standing = storeOf([current, other], {
      origins: { other: { cause: "other" } },
      known: otherIf(!f.wasEmptied),
    });
    const writer = { hasForked: f.hasForked, member: f.isMember ? "m" : undefined };
    return [
      { standing, writer, candidates: [{ history: other }] },
      { ...f, from: f.isPredecessorInLine ? current : undefined },
    ];
  },
  judgeReview(f) {
    const own = historyOf("own", { predecessor: f.isInLine ? "current" : undefined });
    const store = storeOf(f.isOnlyHistory ? [own] : [current, own], {
      ...{ current: f.isCurrent ? own : current, newcomers: f.isNewcomer ? [own] : [] },
      ...{ none: { records: [], record: undefined }, damaged: { record: undefined } }[f.record],
    });
    return [store, own, f];
  },
  judgeRival(f) {
    const origin = f.isRestoredOrForced
      ? { cause: "force", predecessor: "current" }
      : { cause: f.isFork ? "fork" : "unknown" };
    const store = storeOf([current, other], {
      ...{ origins: { other: !f.mayBeOfLeader && origin }, newcomers: f.isNewcomer ? [other] : [] },
      ...{ known: otherIf(f.isListed), aside: otherIf(f.isSetAside) },
    });
    return [store, other, { isRepeated: f.isWriterRepeated }];
  },
};

const kindOf = (judge, facts) => judge(...(argumentsOf[judge.name]?.(facts) ?? [facts])).kind;

const manual = readFileSync(new URL("../../../docs/internals/backup-choice.md", import.meta.url), "utf8");

test.each([...allFacts.keys()].map((judge) => [judge.name, judge]))("%s has the rows of its table", (name, judge) => {
  const section = manual.split(/^#+ /m).find((text) => text.includes(`\`${name}\``));
  const documented = [...section.matchAll(/\| `([a-z-]+)` \|$/gm)].map(([, kind]) => kind);
  // The mutation tester puts its own code before the string.
  expect([...String(judge).matchAll(/verdict\)?\(.*?"([a-z-]+)"/gs)].map(([, kind]) => kind)).toEqual(documented);
  expect(new Set(allFacts.get(judge).map((facts) => kindOf(judge, facts)))).toEqual(new Set(documented));
});

/** Checks that all facts which meet the condition get one of the verdicts. */
function promise(text, judge, condition, ...kinds) {
  test(text, () => {
    const cases = allFacts.get(judge).filter(condition);
    expect(cases).not.toEqual([]);
    expect(cases.filter((facts) => !kinds.includes(kindOf(judge, facts)))).toEqual([]);
  });
}

test("a restore takes the current history exactly when nothing suggests that it is stale", () => {
  for (const facts of allFacts.get(judgeHistory)) {
    const mayBeSuccessor = !facts.isListed && !facts.isSetAside && !facts.isUnrelated && !facts.hasOriginalLived;
    const mayBeStale =
      !facts.isRecordIntact || facts.hasComeBack || mayBeSuccessor || facts.laterRevisions === "same-cluster";
    const { kind } = judgeRestore(standingWith(kindOf(judgeHistory, facts), current));
    expect({ ...facts, kind }).toEqual({ ...facts, kind: mayBeStale ? "refuse" : "take" });
  }
});
promise("a restore never guesses a history", judgeRestore, (f) => f.current === undefined, "refuse");
promise(
  "a history that is settled or has come back never gets in line",
  judgeHistory,
  (f) => f.hasComeBack || f.isListed || f.isSetAside || f.isUnrelated || f.hasOriginalLived,
  "undecided",
  "ahead",
  "not-current",
);

const repeatsRestore = (f) => (f.isEarlierState ? f.isSameRevision : f.byDefault !== "chosen");
promise(
  "a founder does not repeat a restore",
  judgeChoice,
  (f) => repeatsRestore(f) && !(f.hasGoneOn && f.isSameCluster),
  "name-revision",
  "name-successor",
  "remove-flags",
);
promise(
  "any other choice of a founder is followed",
  judgeChoice,
  (f) => !repeatsRestore(f) || (f.hasGoneOn && f.isSameCluster),
  "restore",
);
promise(
  "a founder is not sent to a successor if the chosen history has later writes",
  judgeChoice,
  (f) => f.hasGoneOn,
  "restore",
  "name-revision",
);
promise(
  "a founder is not told to remove flags that it needs",
  judgeChoice,
  (f) => f.byDefault !== "another",
  "restore",
  "name-revision",
  "name-successor",
);

promise(
  "a forced cluster continues no history, but can name a predecessor",
  judgeCandidate,
  (f) => f.isForced,
  "closed",
);
promise(
  "a member does not go back to its original's history",
  judgeCandidate,
  (f) => f.isOriginalOfLast,
  "closed",
  "ignored",
);
promise(
  "the original does not continue a drill's history",
  judgeCandidate,
  (f) => f.isBranchOfLast && !f.isInLine,
  "closed",
  "ignored",
);
promise(
  "a leader does not continue a history that its cluster has left",
  judgeCandidate,
  (f) => f.isDiscarded && f.isRepeated,
  "closed",
  "ignored",
);
promise(
  "a member may continue a successor that is in line",
  judgeCandidate,
  (f) => f.isInLine && !f.isForced && !f.isOriginalOfLast && !f.isAbandoned,
  "open",
);
promise(
  "a writer does not go back to a history with another cluster's file",
  judgeCandidate,
  (f) => f.isAbandoned,
  "closed",
  "ignored",
);
promise(
  "a history that the cluster has left is tried late",
  judgeOrder,
  (f) => f.isSuperseded || f.isDiscarded,
  "late",
);
promise(
  "a drill that fits the original is tried late",
  judgeOrder,
  (f) => f.mayBeDrill && !f.hasOwnRevisions && !f.isOwn,
  "late",
);
promise(
  "a drill finds its own history before the original's",
  judgeOrder,
  (f) => (f.isOwn || f.hasOwnRevisions) && !f.isSuperseded && !f.isDiscarded,
  "early",
);

const isUpToData = (f) => !f.isBehind && f.byPosition === silent;
promise("a member that lags stores nothing", judgeLineage, (f) => f.isBehind, "behind");
promise(
  "a member whose position has gone back does not continue",
  judgeLineage,
  (f) => f.byPosition.kind === "contradicts",
  "differs",
  "behind",
);
promise(
  "a member with other data does not continue",
  judgeLineage,
  (f) => isUpToData(f) && f.byData.kind === "contradicts",
  "differs",
);
promise(
  "the process that wrote the last file continues",
  judgeLineage,
  (f) => !f.isBehind && f.byPosition === confirms,
  "continues",
);
promise(
  "a member with the same data continues",
  judgeLineage,
  (f) => isUpToData(f) && f.byData === confirms,
  "continues",
);
promise(
  "no history is continued without evidence",
  judgeLineage,
  (f) => isUpToData(f) && f.byData === silent,
  "unknown",
);
promise(
  "weak evidence is not enough after a restart, or without digests",
  judgeLineage,
  (f) => isUpToData(f) && f.byData === suggests && (f.mayBeRestored || f.comparable === "revisions"),
  "related",
);

const isAllowed = (f) => f.histories.length === 0 || f.policy === "allow" || f.policy === "unless-proven";
promise("an empty store or the operator's word allows a new history", judgeBeginning, isAllowed, "begin");
promise(
  "a writer refuses the store of another cluster",
  judgeBeginning,
  (f) => !isAllowed(f) && f.first === undefined,
  "refuse",
);
promise(
  "etcdctl refuses a cluster with other data",
  judgeBeginning,
  (f) => !isAllowed(f) && f.policy === "refuse" && f.first?.kind === "differs",
  "refuse",
);
promise(
  "lost proof never stops the backups",
  judgeBeginning,
  (f) => f.first !== undefined && f.first.kind !== "differs",
  "begin",
);

test("a history may become current by itself exactly when it comes from one in line, and was not emptied", () => {
  for (const facts of allFacts.get(judgeOrigin)) {
    const hasEvidence = { none: false, restore: true, force: !facts.wasEmptied, proof: facts.isProbable }[facts.event];
    const kind = kindOf(judgeOrigin, facts);
    const expected = hasEvidence && facts.isPredecessorInLine && !facts.hasForked && facts.event;
    expect({ ...facts, cause: maySucceed(kind) && kind }).toEqual({ ...facts, cause: expected });
  }
});
promise(
  "an emptied cluster does not keep the original from being restored",
  judgeOrigin,
  (f) => f.event === "none" && f.isMember && !f.hasForked,
  "other",
);
promise(
  "a new history that no doctor reports makes restores refuse",
  judgeOrigin,
  (f) => !f.isMember,
  "fork",
  "unknown",
  "force",
  "restore",
  "proof",
);

promise(
  "a writer claims no record beside other histories",
  judgeReview,
  (f) => f.record !== "none" && !f.isOnlyHistory,
  "set-aside",
  "watch",
  "nothing",
);
promise("a store's first writer records its history", judgeReview, (f) => f.record === "none" && f.isFirst, "claim");
promise(
  "a store of 1.0.0 keeps the history that it would have restored",
  judgeReview,
  (f) => f.record === "none" && !f.isFirst,
  "infer",
);
promise(
  "the only history becomes current whatever record is left",
  judgeReview,
  (f) => f.isOnlyHistory && (f.record === "damaged" || f.isNewcomer),
  "claim",
  "infer",
);
promise(
  "only the current history sets others aside",
  judgeReview,
  (f) => !f.isCurrent,
  "claim",
  "infer",
  "watch",
  "nothing",
);
promise(
  "a history that is not in line does not wait to take over",
  judgeReview,
  (f) => !f.isInLine,
  "claim",
  "infer",
  "set-aside",
  "nothing",
);
const isBesideOthers = (f) => f.record === "intact" && !f.isOnlyHistory;
promise("the current history looks for rivals", judgeReview, (f) => isBesideOthers(f) && f.isCurrent, "set-aside");
promise("a successor watches", judgeReview, (f) => isBesideOthers(f) && !f.isCurrent && f.isInLine, "watch");
const isNew = (f) => !f.isListed && !f.isSetAside;
promise(
  "a history is set aside at most once, and never one that the record lists",
  judgeRival,
  (f) => !isNew(f),
  "leave",
);
promise(
  "a drill blocks no restore while the original lives",
  judgeRival,
  (f) => isNew(f) && f.isRestoredOrForced,
  "set-aside",
);
promise(
  "only the operator ends a fork, or a history's lead",
  judgeRival,
  (f) => !f.isRestoredOrForced && (f.isFork || !f.isNewcomer),
  "leave",
);
promise(
  "a single backup does not displace a leader",
  judgeRival,
  (f) => !f.isRestoredOrForced && f.mayBeOfLeader && !f.isWriterRepeated,
  "leave",
);

promise(
  "a drill never replaces an original that shows life",
  judgeWatch,
  (f) => f.isAlive && !f.hasLostProof,
  "give-way",
);
promise(
  "life after the handover ends a succession",
  judgeWatch,
  (f) => f.isAlive && f.aliveAfterMs >= 8000,
  "give-way",
);
promise(
  "a single backup gives way to a writer that is alive",
  judgeWatch,
  (f) => f.isAlive && f.hasNewToken && !f.isRepeated,
  "give-way",
);
promise(
  "the previous leader's last shipment ends no succession",
  judgeWatch,
  (f) => f.hasLostProof && f.isRepeated && f.aliveAfterMs < 8000,
  "wait",
  "take-over",
);
promise(
  "no successor takes over beside another, or before 20 s of silence",
  judgeWatch,
  (f) => f.hasRival || (f.silentMs < 20_000 && !f.isSameTimer),
  "wait",
  "give-way",
);
promise(
  "the only successor of a dead history takes over",
  judgeWatch,
  (f) => !f.isAlive && !f.hasRival && (f.silentMs >= 20_000 || f.isSameTimer),
  "take-over",
);
