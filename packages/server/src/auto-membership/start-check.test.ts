import { expect, test, vi } from "vitest";
import { readRecord } from "./join-record.js";
import { checkAtStart } from "./start-check.js";
import {
  askedHosts,
  hangs,
  joinParts,
  openedMember,
  outcomeAfter,
  running,
  tableText,
  urlOf,
} from "./testing/join-parts.js";

function checking(statuses, { record, flags, ...files } = {}) {
  const parts = joinParts(statuses, flags);
  const [opened, held] = [openedMember(parts, files), vi.fn()];
  const work = checkAtStart(parts, opened, record, held).then(
    ({ kind, hasMoved }) => kind ?? (hasMoved ? "moves" : "starts"),
  );
  return {
    parts,
    opened,
    held,
    after: (ms) => outcomeAfter(parts, ms, work),
    recorded: () => readRecord(parts.env.disk, "/data"),
  };
}

const remover = running(2, [2], { isSubjectRemoved: true });
const successor = running(2, [1, 2, 3, 4], { clusterId: "b" });
const moved = { initialAdvertisePeerUrls: [{ text: urlOf(8) }] };
const admitted = {
  kind: "admitted",
  id: "1",
  clusterId: "a",
  members: tableText([1, 8]),
  hasStarted: true,
  mustSetAside: false,
};

test.each([
  ["all others are down", "starts", "starts", {}],
  ["it is a sole voter, which listens for callers", "pending", "starts", {}, { voters: [1] }],
  ["one member hangs", "pending", "starts", { 3: hangs }],
  ["one hangs, and another vouches for it", "starts", "starts", { 2: running(2), 3: hangs }],
  ["its own URL hangs, where a copy may run", "pending", "starts", { 1: hangs, 2: running(2) }],
  ["one hangs, and another has removed it", "obsolete", "obsolete", { 2: remover, 3: hangs }],
  ["one hangs, and another was forced", "pending", "obsolete", { 2: { ...remover, forceId: "f" }, 3: hangs }],
  ["it has another URL", "pending", "pending", {}, { flags: moved }],
  ["it has another URL and --unsafe-rejoin", "moves", "moves", {}, { flags: { ...moved, unsafeRejoin: true } }],
])("if %s, the outcome is %j at once and %j after a timeout", async (_, early, late, statuses, given = {}) => {
  const { after, recorded } = checking(statuses, given);
  expect([await after(50), await after(600)]).toEqual([early, late]);
  const removal = expect.objectContaining({ kind: "removed", contacts: [1, 2, 3].map(urlOf) });
  expect(await recorded()).toEqual(late === "obsolete" ? removal : undefined);
});

test.each([
  [admitted, "starts"],
  [{ kind: "removed", contacts: [urlOf(8)] }, "starts"],
  [{ kind: "duplicate", urls: [urlOf(8)], index: 10 }, "pending"],
  [{ kind: "superseded", url: urlOf(8), clusterId: "b" }, "pending"],
])(
  "a member asks at the URLs of its record, and only a displacement outlasts their silence (%#)",
  async (record, outcome) => {
    const { parts, after } = checking({}, { record, voters: [] });
    expect([await after(50), askedHosts(parts)]).toEqual([outcome, [1, 2, 3, 8]]);
  },
);

test("a member believes the process at which it has found its duplicate", async () => {
  const record = { kind: "duplicate", urls: [urlOf(8)], index: 10 };
  expect(await checking({ 8: remover }, { record }).after(50)).toBe("obsolete");
});

test("a copy records that it is one, and starts only when requests reach it in the other's place", async () => {
  const statuses = { 1: running(1) };
  const { parts, held, after, recorded } = checking(statuses);
  const rename = vi.spyOn(parts.env.disk, "rename");
  expect([await after(300), (await recorded()).kind]).toEqual(["pending", "duplicate"]);
  expect(rename).toHaveBeenCalledTimes(1);
  statuses[1] = undefined;
  expect(await after(300)).toBe("pending");
  expect(held.mock.calls.flat()).toEqual([
    expect.stringContaining("are a copy of"),
    expect.stringContaining("does not lead to"),
  ]);
  parts.callers.noteRequest({ recipientUrl: urlOf(1) });
  expect([await after(300), await recorded()]).toEqual(["starts", undefined]);
});

test("the earlier record comes back when the cluster that had superseded the member is gone", async () => {
  const statuses = { 2: successor };
  const { after, recorded } = checking(statuses, { record: admitted });
  expect([await after(50), (await recorded()).kind]).toEqual(["pending", "superseded"]);
  statuses[2] = { kind: "waiting" };
  expect([await after(300), await recorded()]).toEqual(["starts", admitted]);
});

test.each([
  [20, 30],
  [30, 20],
])("candidates need the later of the entries %i and %i that two peers have applied", async (second, third) => {
  const at = (id, appliedIndex) => running(id, [1, 2, 3], { appliedIndex, appliedTerm: 6 });
  const { opened, after } = checking({ 2: at(2, second), 3: at(3, third) });
  await after(50);
  expect(opened.peers.requireOfCandidates.mock.calls).toEqual([[{ index: 30, term: 6 }]]);
});

test("a member that is vouched for still waits for each of its own URLs", async () => {
  const parts = joinParts({ 2: running(2), 8: hangs });
  const opened = openedMember(parts);
  opened.member.membership.member(1n).peerUrls.push(urlOf(8));
  expect(await outcomeAfter(parts, 50, checkAtStart(parts, opened))).toBe("pending");
  expect(parts.exchange.request).toHaveBeenCalledWith(urlOf(2), { subjectId: "1", senderUrl: urlOf(1) });
});

test.each([admitted, { kind: "superseded", url: urlOf(2), clusterId: "b" }])(
  "a start without a new finding does not write the record $kind again",
  async (record) => {
    const { after, recorded } = checking({ 2: running(2) }, { record });
    expect([await after(50), await recorded()]).toEqual(["starts", undefined]);
  },
);
