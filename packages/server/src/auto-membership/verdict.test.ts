/** Checks the promises of docs/internals/automatic-membership.md for every combination of facts. */

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { judgeIdentity } from "./identity.js";
import { recordOf } from "./join-record.js";

/** Each of the given facts is absent, or has its value. */
function combinations(values) {
  return Object.entries(values).reduce(
    (all, [name, value]) => all.flatMap((facts) => [facts, { ...facts, [name]: value }]),
    [{}],
  );
}

const witness = { id: "2", url: "m2", clusterId: "b", forceId: "" };
const own = { id: 1n, clusterId: 0xan, forceId: "", advertisedUrls: [] };
const place = { urls: [], index: 10 };
const always = {
  ...{ isSoleVoter: true, isVouchedFor: true, isAtPlace: true },
  ...{ removers: [witness], peersAhead: [witness], twin: witness, successor: witness, heir: witness },
  leaderlessCaller: witness,
};
const atStart = {
  ...{ isUnsafeRejoin: true, earlier: { kind: "duplicate" } },
  standing: { kind: "superseded", reason: "recorded", url: "m2", clusterId: "b" },
};
const whileRunning = {
  ...{ isInWorkingQuorum: true, isRemovedByLeader: true, isReachedAtPlace: true },
  ...{ isRemovalReported: true, isRemovalClaimed: true, otherLeader: { id: 2n } },
};
const judge = (facts) => judgeIdentity({ own, place, removers: [], peersAhead: [], ...facts });
const cases = [
  ...combinations({ ...always, ...atStart }).map((facts) => ({ ...facts, isStarting: true })),
  ...combinations({ ...always, ...whileRunning }),
].map((facts) => [facts, judge(facts)]);

const wasDuplicate = (f) => f.earlier?.kind === "duplicate";
const isRefuted = (f) => f.removers || f.peersAhead;
const isDisplaced = (f) => !f.isVouchedFor && (f.successor || f.standing || f.heir);
const isCalledAlone = (f) => f.isSoleVoter && f.otherLeader;
const isReported = (f) => f.isRemovalReported || isCalledAlone(f);
const hasEvidence = (f) => isRefuted(f) || f.twin || isDisplaced(f) || (f.isStarting && f.leaderlessCaller);
const runs = (_, verdict) => verdict.mayRun === true;
const yields = (_, verdict) => !verdict.mayRun;

test.each([
  [
    "a working quorum never yields, as long as its leader counts the member",
    (f) => f.isInWorkingQuorum && !f.isSoleVoter && !f.isRemovedByLeader && (!f.twin || f.isReachedAtPlace),
    runs,
  ],
  ["silence never keeps a member from running", (f) => f.isAtPlace && !hasEvidence(f) && !isReported(f), runs],
  ["a running member goes on while it is being moved", (f) => !f.isStarting && !hasEvidence(f) && !isReported(f), runs],
  [
    "a member that a working voter lists ignores other clusters",
    (f) => f.isVouchedFor && f.isAtPlace && !isRefuted(f) && !f.twin && !f.leaderlessCaller && !isCalledAlone(f),
    (f, verdict) => verdict.mayRun || (f.isRemovalReported && f.isInWorkingQuorum && f.isRemovedByLeader),
  ],
  [
    "a report of a removal does not stop a member if only a process that it does not believe confirms it",
    (f) => f.isRemovalReported && f.isRemovalClaimed && !isRefuted(f) && !f.isRemovedByLeader && !isCalledAlone(f),
    runs,
  ],
  [
    "a member without a quorum stops on a report of its removal that nobody disputes",
    (f) => f.isRemovalReported && !f.isInWorkingQuorum && !f.isVouchedFor && !f.isRemovalClaimed,
    yields,
  ],
  [
    "a member gives up its id only on the signed word of a peer",
    (_, verdict) => verdict.kind === "obsolete",
    isRefuted,
  ],
  [
    "a removed id or an old copy never starts, whatever the flags",
    (f) => f.isStarting && isRefuted(f),
    (_, verdict) => verdict.kind === "obsolete" && !verdict.mayRun,
  ],
  ["a member that its leader has removed stops", (f) => f.isRemovedByLeader && f.removers, yields],
  [
    "evidence stops a member that has no working quorum",
    (f) => !f.isInWorkingQuorum && hasEvidence(f) && (!f.isRemovalReported || isRefuted(f)),
    yields,
  ],
  [
    "of two processes with one id, the one that is not reached yields",
    (f) => f.twin && !f.isReachedAtPlace && !isRefuted(f) && !f.isRemovalReported,
    yields,
  ],
  ["a sole voter never runs beside another leader", isCalledAlone, yields],
  [
    "a member starts at a new URL only with --unsafe-rejoin, or as a sole voter that has never met its copy",
    (f, verdict) => f.isStarting && !f.isAtPlace && verdict.mayRun,
    (f, verdict) => verdict.kind === "elsewhere" && (f.isUnsafeRejoin || (f.isSoleVoter && !wasDuplicate(f))),
  ],
  [
    "those two may move, unless there is evidence against them",
    (f) => f.isStarting && !hasEvidence(f) && (f.isUnsafeRejoin || (f.isSoleVoter && !wasDuplicate(f))),
    runs,
  ],
  [
    "a finding that can be withdrawn never replaces the record of a duplicate",
    (f) => wasDuplicate(f) && !f.isAtPlace && !f.isUnsafeRejoin,
    (_, verdict) => verdict.kind !== "superseded",
  ],
])("%s", (_, applies, holds) => {
  const relevant = cases.filter(([facts, verdict]) => applies(facts, verdict));
  expect(relevant.length).toBeGreaterThan(0);
  expect(relevant.find(([facts, verdict]) => !holds(facts, verdict))).toBeUndefined();
});

test.each(["removers", "peersAhead"])(
  "a member that is vouched for ignores %s whose forced start removed it",
  (fact) => {
    const forced = { ...witness, forceId: "f", isSubjectRemoved: true };
    const kindOf = (peers, isVouchedFor) => judge({ [fact]: peers, isVouchedFor, isAtPlace: true }).kind;
    expect(kindOf([forced], true)).toBe("current");
    expect(kindOf([forced], false)).toBe("obsolete");
    expect(kindOf([forced, { ...forced, forceId: "" }], true)).toBe("obsolete");
  },
);

const member = { memberId: 1n, membership: { members: () => [{ peerUrls: ["m3"] }] } };

test("the record of a verdict has the stored format, and a finding only if a signed response gave it", () => {
  const keysOf = (verdict) => Object.keys(recordOf(verdict, member, [])).join();
  const stops = cases.filter(([f, { mayRun, kind }]) => !f.isStarting && !mayRun && kind !== "doubtful");
  expect(Object.fromEntries(new Map(stops.map(([, verdict]) => [verdict.kind, keysOf(verdict)])))).toEqual({
    contradicted: "kind,id,contacts",
    reported: "kind,id,contacts",
    obsolete: "kind,id,contacts,finding,forceId",
    duplicate: "kind,reason,urls,index",
    superseded: "kind,reason,url,clusterId",
  });
  expect(() => keysOf({ kind: "obsolete", mayRun: true })).toThrow("assertion failed");
  expect(() => keysOf({ kind: "doubtful", mayRun: false })).toThrow("assertion failed");
});

test("the function has the rows of the table in docs/internals", () => {
  const rowsIn = (path, row) =>
    [...readFileSync(new URL(path, import.meta.url), "utf8").matchAll(row)].map((match) => match.slice(1));
  const documented = rowsIn("../../../../docs/internals/automatic-membership.md", /^\| (\d+) \| (.+?) \|/gm);
  expect(documented.length).toBeGreaterThan(0);
  expect(rowsIn("identity.ts", /\/\/ (\d+)\. (.+)$/gm)).toEqual(documented);
});
