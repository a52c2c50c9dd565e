import { expect, test } from "vitest";
import { otherJoinToken } from "./exchange.js";
import { judgeIdentity } from "./identity.js";
import { gatherFacts } from "./identity-facts.js";
import { hasMoved } from "./member-move.js";
import { mismatchesOf, rivalsOf } from "./rivals.js";
import { latestCommitted } from "./start-check.js";
import { isForcedApart, vouches, witnessesIn } from "./witnesses.js";

const judge = (own, contacts, earlier, situation) =>
  judgeIdentity(gatherFacts(own, contacts, { earlier, ...situation }));
const urlOf = (id) => `http://m${id}:1`;
const tableOf = ({ voters, learners = [], urls = {} }) =>
  [...voters, ...learners].map((id) => ({ id, peerUrls: [urls[id] ?? urlOf(id)], isLearner: learners.includes(id) }));

/** Member 1 of cluster "a", at index 10. `pending`: voters that only its log adds. */
function self({ voters = [1, 2, 3], learners = [], urls, removed = [], pending = [], ...more } = {}) {
  return {
    ...{ id: 1n, clusterId: 0xan, instance: "self", advertisedUrls: [urlOf(1)], reachedUrls: [], appliedIndex: 10 },
    members: tableOf({ voters, learners, urls }).map((member) => ({ ...member, id: BigInt(member.id) })),
    ...{ clusterName: "ours", forceId: "", overruledIds: [], knownUrls: [...[1, 2, 3].map(urlOf), "http://new:1"] },
    removedIds: removed.map(BigInt),
    log: { lastIndex: 10, voterIds: [...voters, ...pending].map(BigInt), learnerIds: learners.map(BigInt) },
    ...more,
  };
}

function peer({ id = 2, voters = [1, 2, 3], learners, urls, ...more } = {}) {
  const table = tableOf({ voters, learners, urls }).map(({ peerUrls, ...rest }) => ({ ...rest, peerURLs: peerUrls }));
  return {
    ...{ kind: "member", url: urlOf(id), id: String(id), clusterId: "a", instance: "other", appliedIndex: 10 },
    ...{ members: JSON.stringify(table), isSubjectRemoved: false, hasLeader: true, ...more },
  };
}

const earlier = { instance: undefined, appliedIndex: undefined, hasLeader: false };
const removes = { isSubjectRemoved: true, voters: [2, 3, 4] };
const moved = { advertisedUrls: ["http://new:1"] };
const atNewUrl = { urls: { 1: "http://new:1" } };
const forced = { voters: [1], removed: [2, 3] };
const forcedPeer = { voters: [2], isSubjectRemoved: true };

test.each([
  ["nobody responds", {}, undefined, "current"],
  ["it lags behind a change of three voters", {}, { voters: [1, 2, 3, 4], appliedIndex: 99 }, "current"],
  ["a peer has removed it", {}, removes, "obsolete"],
  ["a peer of an earlier release has removed it", {}, { ...removes, ...earlier }, "obsolete"],
  ["a peer that lags has removed it too", { voters: [2, 3], removed: [1, 4] }, { ...removes }, "obsolete"],
  ["another cluster has removed its id", {}, { ...removes, clusterId: "b" }, "current"],
  ["a forced member has removed it", {}, forcedPeer, "obsolete"],
  ["a forced member that it has removed says so", { voters: [1, 3, 4], removed: [2] }, forcedPeer, "current"],
  ["it was forced, and a larger cluster has removed it", forced, removes, "obsolete"],
  ["it was forced, and the others have no leader", forced, { ...removes, hasLeader: false }, "current"],
  ["it was forced, and a removed member has more entries", forced, { appliedIndex: 99 }, "current"],
  [
    "it votes alone, and a peer has more entries",
    { voters: [1], learners: [2] },
    { voters: [1], appliedIndex: 11 },
    "obsolete",
  ],
  ["it votes alone, and an earlier release knows more voters", { voters: [1] }, earlier, "obsolete"],
  ["it votes alone, and a damaged peer knows more voters", { voters: [1] }, { isQuarantined: true }, "current"],
  [
    "its log has the promotion that its table lacks",
    { voters: [1], learners: [2], pending: [2] },
    { voters: [1, 2], appliedIndex: 12 },
    "current",
  ],
  ["it is one of two voters, and lacks a change", { voters: [1, 2] }, { voters: [1, 2], learners: [3] }, "obsolete"],
  ["it is a learner, and lacks a change", { voters: [2], learners: [1] }, {}, "current"],
  [
    "its promotion is not committed, and it lacks a change",
    { voters: [2], learners: [1], pending: [1] },
    {},
    "current",
  ],
  ["its log does not have its addition yet", { voters: [2] }, {}, "current"],
  ["no table gives it a URL", { members: [], log: undefined }, undefined, "current"],
  ["its copy has more entries", { voters: [1] }, { id: 1, voters: [1], appliedIndex: 11 }, "duplicate"],
  ["its copy responds at another URL", {}, { id: 1, url: urlOf(2) }, "current"],
  ["it has lost its database", { voters: [1, 2], log: undefined }, {}, "current"],
  ["a larger cluster has its URL", { voters: [1] }, { clusterId: "b" }, "superseded"],
  ["a larger cluster without a leader has its URL", { voters: [1] }, { clusterId: "b", hasLeader: false }, "current"],
  ["a larger cluster does not have its URL", { voters: [1] }, { clusterId: "b", voters: [2, 3, 4] }, "current"],
  ["it advertises another URL", moved, undefined, "elsewhere"],
  ["its URL differs in case", { advertisedUrls: ["http://M1:1"] }, undefined, "current"],
  ["its stored URL leads to it", { ...moved, reachedUrls: [urlOf(1)] }, { id: 1, instance: "self" }, "current"],
  ["another process responds at its URL", {}, { id: 1 }, "duplicate"],
  ["an earlier release responds at its URL", moved, { id: 1, ...earlier }, "duplicate"],
  ["a newer table gives it the new URL", moved, { ...atNewUrl, appliedIndex: 11 }, "current"],
  ["an older table gives it the new URL", moved, { ...atNewUrl, appliedIndex: 9 }, "elsewhere"],
  ["a damaged table gives it the new URL", moved, { ...atNewUrl, appliedIndex: 11, isQuarantined: true }, "elsewhere"],
  ["an earlier release gives it the new URL", moved, { ...atNewUrl, ...earlier }, "current"],
  ["a newer table gives it another URL", {}, { ...atNewUrl, appliedIndex: 11 }, "elsewhere"],
  ["an earlier release gives it another URL", {}, { ...atNewUrl, ...earlier }, "current"],
  ["only a peer knows its URL, which is another", { ...moved, members: [], log: undefined }, {}, "elsewhere"],
])("when %s", (_, own, other, kind) => {
  const contacts = [
    { kind: "silent", url: urlOf(3) },
    { kind: "unmanaged", url: urlOf(4) },
    ...(other ? [peer(other)] : []),
  ];
  expect(judge(self(own), contacts).kind).toBe(kind);
});

test.each([
  [{}, { term: 3, index: 20 }],
  [{ appliedIndex: 10 }, undefined],
  [{ clusterId: "b" }, undefined],
  [{ isQuarantined: true }, undefined],
  [{ voters: [2] }, undefined],
  [{ voters: [1, 2, 9] }, undefined],
  [earlier, undefined],
])("after a peer with %j, candidates need the entry %j", (change, entry) => {
  const contacts = [peer({ appliedTerm: 3, appliedIndex: 20, ...change })];
  expect(latestCommitted(self({ removed: [9] }), contacts)).toEqual(entry);
});

test("a known copy needs a URL that leads to it", () => {
  const found = judge(self(), [peer({ id: 1 })]);
  const kindOf = (own) => judge(self(own), [], found).kind;
  expect([kindOf({}), kindOf({ reachedUrls: [urlOf(1)] })]).toEqual(["elsewhere", "current"]);
});

test("a volume whose member has moved away needs a newer table to get its URL back", () => {
  const own = self({ reachedUrls: [urlOf(1)] });
  const found = judge(own, [peer({ id: 1, url: "http://new:1", ...atNewUrl, appliedIndex: 20 })]);
  const kindOf = (...contacts) => judge(own, contacts, found).kind;
  expect([kindOf(), kindOf(peer({ appliedIndex: 15 })), kindOf(peer({ appliedIndex: 21 }))]).toEqual([
    "elsewhere",
    "elsewhere",
    "current",
  ]);
});

test("a table that is older than its own does not undo the finding of a duplicate", () => {
  const found = { kind: "duplicate", urls: ["http://new:1"], index: 5 };
  expect(judge(self({ reachedUrls: [urlOf(1)] }), [peer({ appliedIndex: 8 })], found).kind).toBe("elsewhere");
});

test.each([
  ["its lost leader", {}, true],
  ["another member", { id: 3 }, false],
  ["a copy of the leader at another URL", { url: urlOf(3) }, false],
  ["a forced copy of the leader", { forceId: "f" }, false],
  ["a member of another cluster", { clusterId: "b" }, false],
])("whether the leader has removed it, when %s says so", (_, other, counts) => {
  expect(gatherFacts(self(), [peer({ ...removes, ...other })], { lostLeaderId: 2n }).isRemovedByLeader).toBe(counts);
});

test("a leader that the only voter has removed does not stop it", () => {
  const mayRun = (id) => judge(self(forced), [], undefined, { otherLeader: { id } }).mayRun;
  expect([mayRun(2n), mayRun(4n)]).toEqual([true, false]);
});

test("only a copy of the only voter is told that it may hold writes of its own", () => {
  const reason = (voters) => judge(self({ voters }), [peer({ id: 1, voters })]).reason;
  expect(reason([1])).toContain("may hold writes that it lacks");
  expect(reason([1, 2, 3])).not.toContain("--unsafe-rejoin");
});

test.each([
  [peer(), []],
  [peer({ id: 1, instance: "self" }), []],
  [peer({ voters: [3] }), []],
  [{ kind: "starting", url: urlOf(4), claim: peer({ clusterId: "b" }) }, []],
  [{ kind: "starting", url: urlOf(4), claim: peer({ isHeld: true }) }, ["held"]],
  [peer({ clusterId: "b" }), ["other-cluster"]],
  [peer({ id: 1, url: urlOf(4) }), ["duplicate"]],
  [peer({ voters: [2], ...earlier }), ["split"]],
  [peer({ voters: [2], appliedIndex: 1 }), []],
  [peer({ voters: [2], appliedIndex: 2 }), ["split"]],
  [peer({ id: 9, voters: [9], isSubjectRemoved: true }), ["split"]],
])("the signs of two clusters in %j are %j", (contact, kinds) => {
  const own = self({ removed: [9] });
  expect(rivalsOf(own, witnessesIn(own, [contact]), []).map(({ kind }) => kind)).toEqual(kinds);
});

const caller = { url: "http://caller:1" };
const apart = { ...forcedPeer, forceId: "f" };
const heir = { clusterId: "b", voters: [2] };

test.each([
  ["a caller has removed one of three", {}, [{ ...removes, ...caller }], "current"],
  ["a caller has removed the sole voter", { voters: [1] }, [{ ...removes, ...caller }], "obsolete"],
  ["that caller has another name", { voters: [1] }, [{ ...removes, ...caller, clusterName: "x" }], "obsolete"],
  [
    "that caller has another cluster token",
    { voters: [1] },
    [{ ...removes, ...caller, clusterName: "token:x" }],
    "current",
  ],
  [
    "only the sole voter has a cluster token",
    { voters: [1], clusterName: "token:x" },
    [{ ...removes, ...caller, clusterName: "x" }],
    "current",
  ],
  [
    "that caller is of a release without names",
    { voters: [1], clusterName: "token:x" },
    [{ ...removes, ...caller }],
    "obsolete",
  ],
  ["that caller has no leader", { voters: [1] }, [{ ...removes, ...caller, hasLeader: false }], "current"],
  ["that caller was forced since", { voters: [1] }, [{ ...removes, ...caller, forceId: "f" }], "current"],
  ["both were forced before", { voters: [1], forceId: "f" }, [{ ...removes, ...caller, forceId: "f" }], "obsolete"],
  ["a peer was forced in its place", {}, [apart], "obsolete"],
  ["it has gone on beside that peer", { overruledIds: ["f"] }, [apart], "current"],
  ["a voter with a leader still lists it", {}, [apart, { id: 3 }], "current"],
  ["only a learner still lists it", {}, [apart, { id: 3, voters: [1, 2], learners: [3] }], "obsolete"],
  ["a copy was forced at another member's URL", {}, [{ ...apart, url: urlOf(3) }], "current"],
  ["its forced copy responds at its URL", { voters: [1] }, [{ id: 1, voters: [1], forceId: "f" }], "current"],
  ["it is a copy from before its own forced start", { voters: [1] }, [{ forceId: "f" }], "obsolete"],
  ["a larger cluster that has its URL only calls", { voters: [1] }, [{ clusterId: "b", ...caller }], "current"],
  ["a larger stranger has its URL", { voters: [1] }, [{ clusterId: "b", clusterName: "x" }], "current"],
  ["a new cluster has the other one of two machines", { voters: [1, 2] }, [heir], "doubtful"],
  ["a stranger has it", { voters: [1, 2] }, [{ ...heir, clusterName: "x" }], "current"],
  ["a stranger has it after its removal", { voters: [2], removed: [1] }, [{ ...heir, clusterName: "x" }], "doubtful"],
  ["a new cluster has one of three machines", {}, [heir], "current"],
  ["another of the three waits to join", {}, [heir, { id: 3, kind: "waiting" }], "doubtful"],
  ["only its copy lists it", { voters: [1, 2] }, [heir, { id: 1, url: urlOf(3) }], "doubtful"],
  ["the new cluster has no leader", { voters: [1, 2] }, [{ ...heir, hasLeader: false }], "current"],
  ["DNS gives a cluster that has other URLs", { voters: [1, 2] }, [{ ...heir, urls: { 2: "http://x:1" } }], "current"],
  [
    "a new cluster has its own URL and one more",
    { voters: [1, 2, 3] },
    [heir, { ...heir, id: 1, voters: [1] }],
    "current",
  ],
  ["a new cluster has none of its machines", { voters: [1, 3] }, [heir, { id: 3, kind: "waiting" }], "current"],
  ["its log has removed the machine", { voters: [1, 2], log: { voterIds: [1n], learnerIds: [] } }, [heir], "current"],
  [
    "it was forced, and its original calls",
    { ...forced, forceId: "f" },
    [{ ...removes, ...caller, forceId: "", urls: { 2: caller.url, 4: urlOf(1) } }],
    "obsolete",
  ],
])("beside a neighbour, when %s", (_, own, others, kind) => {
  expect(judge(self(own), others.map(peer)).kind).toBe(kind);
});

test.each([
  [{ kind: "silent" }, "superseded"],
  [{ kind: "unmanaged" }, "superseded"],
  [{ kind: "starting" }, "superseded"],
  [{ hasLeader: false }, "superseded"],
  [{ kind: "waiting", url: urlOf(3) }, "superseded"],
  [{ voters: [], isQuarantined: true }, "superseded"],
  [{ kind: "waiting" }, "current"],
  [{ voters: [2, 3] }, "current"],
  [{ clusterName: "x" }, "current"],
  [{ clusterId: "a", instance: "self" }, "current"],
])("after the response %j, a member that was superseded is %s", (change, kind) => {
  const own = self({ voters: [1] });
  const found = judge(own, [peer({ clusterId: "b" })]);
  expect(judge(own, [peer({ clusterId: "b", ...change })], found).kind).toBe(kind);
});

test("a caller without a leader delays the start of an old copy, unless it has been forced since", () => {
  const kindOf = (more) =>
    judge(self({ voters: [1] }), [peer({ ...caller, hasLeader: false, ...more })], undefined, { isStarting: true })
      .kind;
  expect([kindOf({}), kindOf({ forceId: "f" }), kindOf({ clusterId: "b" })]).toEqual([
    "doubtful",
    "current",
    "current",
  ]);
});

test.each([
  ["http://localhost:2380", [1], true],
  ["http://127.0.1.1:2380", [1], true],
  ["http://[::1]:2380", [1], true],
  ["http://0.0.0.0:2380", [1], true],
  ["http://proxy:2380", [1], false],
  ["http://localhost:2380", [1, 2], false],
])("the stored URL %s among the voters %j is replaced: %s", (url, voters, isReplaced) => {
  expect(hasMoved(self({ voters, urls: { 1: url } }), { kind: "current" })).toBe(isReplaced);
});

test("a reason shows no password of a peer URL", () => {
  const url = "http://u:secret@m1:1";
  const own = self({ urls: { 1: url }, advertisedUrls: ["http://u:secret@new:1"] });
  for (const contacts of [[], [peer({ id: 1, url, urls: { 1: url } })]]) {
    const { reason } = judge(own, contacts);
    expect(reason).toContain("@m1:1");
    expect(reason).not.toContain("secret");
  }
});

const refusal = { kind: "silent", error: otherJoinToken };

test.each([
  ["refuses the token", refusal, "join-token"],
  ["has another name", { clusterName: "x" }, "cluster-name"],
  ["has the same name", { clusterName: "ours" }, undefined],
  ["is of a release without names", earlier, undefined],
  ["runs without --join", { kind: "unmanaged" }, undefined],
  ["is down", { kind: "silent", error: "connection refused" }, undefined],
  ["has left its URL to another cluster", { clusterName: "x", clusterId: "b" }, undefined],
  ["has left its URL to another member", { clusterName: "x", id: 4, url: urlOf(2) }, undefined],
  ["is not in the member table", { ...refusal, id: 4 }, undefined],
])("the mismatch that a member reports of a peer that %s", (_, other, setting) => {
  expect(mismatchesOf(self(), [peer(other)])).toEqual(setting === undefined ? [] : [{ memberId: "2", setting }]);
});

const lostTable = { members: [1n, 2n].map((id) => ({ id, peerUrls: [] })), log: undefined };
const withLearner = { voters: [1], learners: [2] };

test.each([
  ["it has lost its table, and a founder was forced", lostTable, [apart], "obsolete"],
  ["that founder's table has it elsewhere", lostTable, [{ ...apart, url: urlOf(3) }], "current"],
  [
    "a forced founder is missing from its table",
    {
      members: [
        { id: 1n, peerUrls: [urlOf(1)] },
        { id: 3n, peerUrls: [] },
      ],
    },
    [apart],
    "current",
  ],
  [
    "a forced caller lists the sole voter's URL",
    { voters: [1] },
    [{ ...removes, ...caller, forceId: "f", urls: { 2: caller.url, 4: urlOf(1) } }],
    "current",
  ],
  ["only a voter without a leader contradicts a forced peer", {}, [apart, { id: 3, hasLeader: false }], "obsolete"],
  ["only an unknown caller contradicts a forced peer", {}, [apart, { id: 3, ...caller }], "obsolete"],
  ["a cluster of the same size has its URL", {}, [{ clusterId: "b" }], "current"],
  ["the sole voter's learner has all its entries", withLearner, [withLearner], "current"],
  [
    "a caller without a leader knows no more than the sole voter",
    withLearner,
    [{ ...withLearner, ...caller, hasLeader: false }],
    "current",
  ],
  ["a newer table has it in second place", {}, [{ voters: [2, 1, 3], appliedIndex: 11 }], "current"],
  ["a newer table does not have it", {}, [{ voters: [2, 3], appliedIndex: 11 }], "current"],
  ["it advertises another URL", moved, [], "elsewhere"],
])("at a start, when %s", (_, own, others, kind) => {
  expect(judge(self(own), others.map(peer), undefined, { isStarting: true }).kind).toBe(kind);
});

test.each([
  ["a process that it does not believe claims it", true, { ...removes, ...caller }],
  ["only a peer without a leader responds", false, { hasLeader: false }],
])("a reported removal is disputed if %s: %s", (_, mayRun, other) => {
  const contacts = [{ kind: "silent", url: urlOf(3) }, peer(other)];
  expect(judge(self(), contacts, undefined, { isRemovalReported: true }).mayRun).toBe(mayRun);
});

test.each([
  [2, true],
  [4, false],
])("beside a peer that lags, a removal by member %i at the lost leader's URL counts: %s", (id, counts) => {
  const contacts = [peer({ id: 3 }), peer({ ...removes, id, url: urlOf(2) })];
  expect(gatherFacts(self(), contacts, { lostLeaderId: 2n }).isRemovedByLeader).toBe(counts);
});

test("a request to one of a member's two URLs has reached it at its place", () => {
  const own = self({ members: [{ id: 1n, peerUrls: [urlOf(1), urlOf(8)] }] });
  expect(gatherFacts(own, [], { recentUrls: [urlOf(8)] }).isReachedAtPlace).toBe(true);
});

test("the table of a process that is still starting does not withdraw a finding", () => {
  const found = judge(self({ voters: [1] }), [peer({ clusterId: "b" })]);
  const contacts = [{ kind: "starting", url: urlOf(2), claim: peer(heir) }];
  expect(judge(self({ voters: [1] }), contacts, found).kind).toBe("superseded");
});

test("a missing force id matches any, on either side", () => {
  expect([isForcedApart({}, apart), isForcedApart(apart, {})]).toEqual([false, false]);
});

test("a caller at an unknown URL does not vouch for a member", () => {
  expect(witnessesIn(self(), [peer(), peer(caller)]).map(vouches)).toEqual([true, false]);
});

test("a mismatch counts at any URL of a peer, and not at the member's own", () => {
  const own = self();
  own.members[1].peerUrls.push(urlOf(8));
  const contacts = [peer({ ...refusal, id: 1 }), { kind: "unmanaged", url: urlOf(2) }, peer({ ...refusal, id: 8 })];
  expect(mismatchesOf(own, contacts)).toEqual([{ memberId: "2", setting: "join-token" }]);
});
