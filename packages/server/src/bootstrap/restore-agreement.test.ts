import { expect, test } from "vitest";
import { readPendingRestore } from "../storage/pending-restore.js";
import { RestoreAgreement } from "./restore-agreement.js";
import { failWith, member, memberEnv } from "./testing/memory-member.js";

const ids = { clusterId: "7", state: "ab" };
const record = { state: "ab", timeMs: 1, index: 2, term: 3, revision: 4 };
const epochMs = Date.UTC(2020);

/** The clock of each voter is a second ahead of the one before. */
function restored(differences = () => ({})) {
  const voters = ["1", "2", "3"].map((id) => ({ id }));
  const start = async ({ id }, at) => {
    const { disk } = memberEnv();
    await disk.makeDirectory(member);
    const pending = { ...ids, memberId: id, voters, revision: 9, highestRevision: 9, isExact: false, promised: 0 };
    const env = { disk, clock: { wallTime: () => epochMs + 1e11 + 1000 * at } };
    return Object.assign(new RestoreAgreement(env, member, { ...pending, ...differences(at) }), { disk });
  };
  return Promise.all(voters.map(start));
}

const among =
  (...members) =>
  async (request, fits) =>
    (await Promise.all(members.map((each) => each.respond(request)))).filter(fits);

const propose = async (proposer, ask) => proposer.propose([await proposer.respond(ids)], ask);

test("a majority jumps by its latest clock, and a later majority gets the same record", async () => {
  const [a, b, c] = await restored();
  const first = await propose(a, among(a, b));
  const revision = 1e13 + 1e5;
  expect(first).toEqual({ state: "ab", timeMs: epochMs + 1e11 + 1000, revision, index: revision / 2, term: 1e8 + 1 });
  expect(await propose(c, among(b, c))).toEqual(first);
});

test("the jump leads above the highest revision that any of the majority has seen in the backups", async () => {
  const [a, b] = await restored((at) => ({ highestRevision: at === 1 ? 5e13 : 9 }));
  expect((await propose(a, among(a, b))).revision).toBe(5e13 + 1e9);
});

test("a chosen revision stays, and the index leaves a gap", async () => {
  const [a, b] = await restored(() => ({ isExact: true }));
  expect(await propose(a, among(a, b))).toMatchObject({ revision: 0, index: 4 });
});

test("of the records that were accepted, that of the highest ballot is proposed again", async () => {
  const accepted = (ballot) => ({ promised: 5, accepted: { ballot, record: { ...record, revision: ballot } } });
  const members = await restored((at) => accepted([3, 5, 4][at]));
  expect((await propose(members[0], among(...members))).revision).toBe(5);
});

test("a proposal fails without a majority, and if another has come between its two steps", async () => {
  const [a, b, c] = await restored();
  expect([await propose(a, among(a)), a.pending.accepted]).toEqual([undefined, undefined]);
  const interrupted = async (request, fits) => {
    if (request.record !== undefined) await b.respond({ ...ids, ballot: request.ballot + 1 });
    return among(a, b)(request, fits);
  };
  expect([await propose(a, interrupted), b.pending.accepted]).toEqual([undefined, undefined]);
  await propose(c, among(c));
  expect([a, c].map(({ pending }) => pending.promised)).toEqual([6, 5]);
});

test.each([
  ["a lower ballot", { ballot: 4 }],
  ["another cluster", { clusterId: "8" }],
  ["another state", { state: "cd" }],
  ["no ballot", { ballot: undefined }],
])("a request with %s gets no vote", async (_, differences) => {
  const [a] = await restored(() => ({ promised: 5 }));
  const status = await a.respond({ ...ids, ballot: 6, record, ...differences });
  expect(status).toMatchObject({ ...ids, promised: 5, accepted: undefined });
});

test("a vote counts only once it is durable, and a promise keeps it", async () => {
  const [a] = await restored();
  await Promise.all([a.respond({ ...ids, ballot: 3, record }), a.respond({ ...ids, ballot: 4 })]);
  const votes = { promised: 4, accepted: { ballot: 3, record } };
  expect(await readPendingRestore(a.disk, member)).toMatchObject(votes);
  a.disk.open = failWith("ENOSPC");
  await expect(a.respond({ ...ids, ballot: 5 })).rejects.toThrow("ENOSPC");
  expect(await a.respond(ids)).toMatchObject(votes);
});

test("a member that has decided tells the record, one that has withdrawn is silent, and neither votes", async () => {
  const [a, b] = await restored();
  await a.decide(record);
  expect(await a.respond({ ...ids, ballot: 3 })).toMatchObject({ decided: record, promised: 0 });
  expect([await b.withdraw(() => false), await b.withdraw()]).toEqual([false, true]);
  expect([await b.respond({ ...ids, ballot: 3 }), b.pending.promised]).toEqual([undefined, 0]);
});
