/** Where two features meet, or an operator does something ordinary at a bad moment. Runs with everything on find them. */

import type { IncidentKind } from "../../everything/guarantees.js";
import type { Overrides } from "../../options.js";
import type { Bug, Replay } from "../bug.js";

/** Only the kinds of incidents are chosen, to save time. Their order, victims and moments come from the seed. */
function run(seed: number, incidents: readonly IncidentKind[], overrides: Overrides): Replay {
  const light = { faults: [], operations: [], users: false, clients: 2, requestsPerSecond: 2, heartbeatMs: 200 };
  return { seed, overrides: { everything: true, ...light, incidents, ...overrides } };
}

const three: Overrides = { members: 3, features: [], join: "urls" };
const oneFounder: Overrides = { ...three, join: "one-url", seconds: 25 };
const backedUp: Overrides = { members: 1, features: ["backup"], join: "domain" };

export const everythingBugs: readonly Bug[] = [
  {
    name: "outvoted-forgotten",
    history: "our own: an outvoted member that restarts while a peer is down serves its wrong value again",
    file: "server/src/quarantine/data-state-keeper.ts",
    find: 'record: typeof record === "object" ? record : unconfirmedRecord',
    replace: "record: unconfirmedRecord",
    replay: run(1, ["upgrade"], three),
  },
  {
    name: "copy-outvotes-good-data",
    history: "our own: a member with wrong data and a copy of it outvote the only member with the right data",
    file: "server/src/maintenance/hash-vote.ts",
    find: "[id.toString(16), ...(standing?.sharesVoteWith ?? [])]",
    replace: "[id.toString(16)]",
    replay: run(6, ["upgrade"], three),
  },
  {
    name: "old-copy-leads",
    history: "our own: a member on a copy from the time of one voter elects itself, although it reaches the others",
    file: "server/src/auto-membership/identity-facts.ts",
    find: 'const peers = witnesses.filter(({ role }) => role === "peer");',
    replace: "const peers = [];",
    replay: run(1, ["old-copy"], oneFounder),
  },
  {
    name: "earliest-copy-leads",
    history: "our own: a copy from before the founder's first commit elects itself, although it reaches the others",
    file: "server/src/auto-membership/identity-facts.ts",
    find: "voterIds.length > 2 ||",
    replace: "voterIds.length > 2 || own.members.length === 0 ||",
    replay: run(12, ["old-copy"], oneFounder),
  },
  {
    name: "founder-founds-again",
    history:
      "our own: the only founder does not hear of the other members, and so cannot tell a first start from a wipe",
    file: "server/src/auto-membership/callers.ts",
    find: "times.set(url, this.#clock.now());",
    replace: ";",
    replay: run(1, ["wipe-founder"], oneFounder),
  },
  {
    name: "clone-takes-part",
    history: "our own: a member with another URL on a clone of a volume votes under the original's id",
    file: "server/src/auto-membership/identity-facts.ts",
    find: "placeOf(own, peers, taken);",
    replace: "{ urls: [], index: 0 };",
    replay: run(3, ["clone"], three),
  },
  {
    name: "forced-copy-believed",
    history: "our own: members take the word of a copy that was forced on another machine, and give up their ids",
    file: "server/src/auto-membership/witnesses.ts",
    find: 'if (isForcedApart(own, claim) && !mayFollow(own, url, claim)) return "unknown"; if (isKnown) return "peer";',
    replace: 'return "peer";',
    replay: run(3, ["neighbour"], three),
  },
  {
    name: "neighbour-absorbed",
    history: "our own: another team's founder at a dead member's address joins the cluster that calls it",
    file: "server/src/auto-membership/cluster-name.ts",
    find: "(contact.clusterName ?? own.clusterName) === own.clusterName",
    replace: "true",
    replay: run(3, ["neighbour"], three),
  },
  {
    name: "quota-ignores-proposals",
    history: "our own: concurrent transactions that each take the first free key are all admitted",
    file: "server/src/quotas/reservations.ts",
    find: "Math.min(byKey[unit], byWrite[unit])",
    replace: "Math.min(byKey[unit], growth?.[unit] ?? 0)",
    replay: run(3, ["exceed-quota"], { ...three, members: 1 }),
  },
  {
    name: "watch-ends-at-learner",
    history:
      "our own: the SDK's watch, and with it lead, lock and follow, ends for good at a member that is being replaced",
    file: "client/src/retry.ts",
    find: "if (reason !== undefined && refusedHere.has(reason)) return endpointCount < 2;",
    replace: "",
    unitTest: "client/src/watch-stream.test.ts",
    replay: undefined,
  },
  {
    name: "watch-ends-at-login",
    history: "our own: the SDK's watch ends for good when the login that it needs after a restart times out",
    file: "client/src/watch-stream.ts",
    find: "isReplaced || (isOfLogin && isTransient(error));",
    replace: "isReplaced;",
    unitTest: "client/src/watch-stream.test.ts",
    replay: undefined,
  },
  {
    name: "watch-ends-behind-gateway",
    history: "our own: a running watch ends when its only endpoint, such as a gateway, leads it to a learner",
    file: "client/src/watch-stream.ts",
    find: "this.#wasServed = true;",
    replace: "",
    unitTest: "client/src/watch-stream.test.ts",
    replay: undefined,
  },
  {
    name: "manual-backup-expires",
    history: "our own: a manual backup applies its default retention to the store of a cluster that keeps more",
    file: "backup/src/retention.ts",
    find: "if (facts.isKeptMsDefault !== true) return { keptMs };",
    replace: "return { keptMs };",
    replay: run(3, ["manual-backup", "days-pass"], backedUp),
  },
  {
    name: "manual-backup-in-clear",
    history: "our own: a manual backup without --recipient writes the database in clear into an encrypted store",
    file: "backup/src/take-backup.ts",
    find: "if (!writesClearText(repository, histories)) return;",
    replace: "return;",
    replay: run(1, ["manual-backup"], { ...backedUp, features: ["backup", "encryption"] }),
  },
  {
    name: "stale-history-restored",
    history: "our own: --restore-history stays set, and the next restore ignores all that has happened since",
    file: "backup/src/founding.ts",
    find: "if (predecessor !== point.history.id) await refuseStaleChoice(repository, { ...standing, histories: others }, point, choice);",
    replace: "",
    replay: run(3, ["restore"], { ...backedUp, seconds: 90 }),
  },
  {
    name: "continued-history-refused",
    history: "our own: a history that went on after one leader had begun another is refused as restored before",
    file: "backup/src/founding.ts",
    find: "hasGoneOn && isSameCluster",
    replace: "false",
    unitTest: "backup/src/verdict.test.ts",
    replay: undefined,
  },
  {
    name: "keyless-history-hides-loss",
    history: "our own: an old history without keys fits an emptied cluster, whose backup is then not refused",
    file: "backup/src/candidates.ts",
    find: "latestFirst.slice(0, latestFirst.indexOf(latest))",
    replace: "latestFirst.filter(isEmpty)",
    unitTest: "../tests/long/backup-rules.test.ts",
    replay: undefined,
  },
  {
    name: "restored-revision-reused",
    history: "our own: a restore of an earlier state begins at a revision that the store has already",
    file: "server/src/bootstrap/restore-agreement.ts",
    find: "Math.max(...promises.map(({ highestRevision }) => highestRevision));",
    replace: "this.#pending.revision;",
    unitTest: "server/src/bootstrap/restore-agreement.test.ts",
    replay: undefined,
  },
  {
    name: "restore-without-jump",
    history:
      "etcd, and our own: a restored cluster uses revisions again, so a client that resumes its watch misses writes",
    file: "server/src/bootstrap/restore-agreement.ts",
    find: "return isExact ? { ...record, index: voters.length + 1, revision: 0 } : record;",
    replace: "return { ...record, index: voters.length + 1, revision: 0 };",
    unitTest: "server/src/bootstrap/restore-agreement.test.ts",
    replay: run(11, ["restore"], { ...backedUp, seconds: 90 }),
  },
  {
    name: "forced-start-without-jump",
    history: "our own: a forced start uses the revisions of the writes that it has lost again",
    file: "server/src/bootstrap/force-new-cluster.ts",
    find: "? jumpFrom(highest, [nowMs])",
    replace: "? { ...jumpFrom(highest, [nowMs]), revision: 0 }",
    unitTest: "server/src/bootstrap/force-new-cluster.test.ts",
    replay: undefined,
  },
  {
    name: "twins-share-history",
    history: "our own: a second cluster with the same id continues the history of the first, and a restore mixes both",
    file: "backup/src/lineage.ts",
    find: 'than its last backup has") : silent;',
    replace: 'than its last backup has") : confirms;',
    // JSON has no `undefined`, so `--overrides` cannot ask for a static cluster, which alone has this incident.
    replay: run(13, ["start-empty"], { members: 1, features: ["backup"] }),
  },
  {
    name: "time-runs-backwards",
    history: "our own: after the clock was set back, a restore by time gives a later state as exact",
    file: "backup/src/moment-at-time.ts",
    find: "refuseAmbiguous(stamps, time);",
    replace: "",
    replay: run(1, ["clock-step"], backedUp),
  },
  {
    name: "misdated-manual-backup",
    history:
      "our own: a manual backup from a host whose clock is behind makes a restore by time give a later state as exact",
    file: "backup/src/clock-steps.ts",
    find: "comparePlaces(file, firstLater) <= 0",
    replace: "true",
    replay: run(1, ["clock-step", "manual-backup"], backedUp),
  },
  {
    name: "time-before-first-backup",
    history:
      "our own: a time that the clock has shown before the first backup, and again after a step, restores as exact",
    file: "backup/src/clock-steps.ts",
    find: "run.slice(0, 1).filter(isJustBefore)",
    replace: "[]",
    unitTest: "backup/src/clock-steps.test.ts",
    replay: undefined,
  },
  {
    name: "time-between-two-steps",
    history: "our own: a time just before the first change after a step of the clock restores a later state as exact",
    file: "backup/src/clock-steps.ts",
    find: "run.slice(0, 1).filter(isJustBefore)",
    replace: "run.slice(0, i === 0 ? 1 : 0).filter(isJustBefore)",
    unitTest: "backup/src/clock-steps.test.ts",
    replay: undefined,
  },
  {
    name: "snapshot-hides-right-version",
    history: "our own: a snapshot of wrong data replaces the only right version after a compaction, and all is healthy",
    file: "server/src/quarantine/data-state-keeper.ts",
    find: "|| differs === true;",
    replace: ";",
    unitTest: "server/src/quarantine/data-state-keeper.test.ts",
    replay: undefined,
  },
  {
    name: "lag-without-full-backup",
    history: "our own: the lag is 0 while the full backup is missing and cannot be stored again",
    file: "backup/src/continuous/continuous-backup.ts",
    find: "this.#presence !== undefined && this.#reportedDoubt === undefined",
    replace: "true",
    replay: run(3, ["lose-backup"], backedUp),
  },
  {
    name: "damaged-role-under-watch",
    history: "our own: a member exits when the permission check of an open watch reads a damaged role",
    file: "server/src/rpc/watch.ts",
    find: "context.failed(error);",
    replace: "throw error;",
    unitTest: "server/src/rpc/watch.test.ts",
    replay: undefined,
  },
];
