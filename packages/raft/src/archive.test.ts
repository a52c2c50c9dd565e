import { expect, test } from "vitest";
import { electedLeader, storageWith, TestNode, votersTo } from "./testing/group.js";
import { MessageType, noLimit } from "./types.js";

const ofTerm = (term: number, count: number): number[] => Array(count).fill(term);
const leaderTerms = [...ofTerm(1, 10), ...ofTerm(3, 90)];

/** A leader that has compacted 90 of its 100 entries, and member 3 with a log of `terms`. */
function setUp(terms: readonly number[]) {
  const storage = storageWith(votersTo(3), leaderTerms, { commit: 100 });
  const all = storage.entries(1, 101, noLimit);
  const leader = electedLeader(3, { maxSizePerMessage: 0 }, storage);
  storage.createSnapshot(100, undefined, votersTo(3));
  storage.compact(90);
  const archive = {
    term: (_follower, index) => all[index - 1].term,
    entries: (_follower, index) => all.slice(index - 1, 90),
    lastIndexWithTermAtMost: (index, term) => leaderTerms.slice(0, index).findLastIndex((own) => own <= term) + 1,
  };
  storage.archive = archive;
  const follower = new TestNode(storageWith(votersTo(3), terms), { id: 3n, skipCommitResponses: true });
  const deliver = (node, messages) =>
    messages.flatMap((each) => (each.to === node.id ? node.receive(each.type, each) : []));
  /** Returns the leader's messages of each round trip. */
  const exchange = (first = leader.tick()) => {
    const rounds = [];
    for (let sent = first; sent.some(({ to }) => to === 3n); sent = deliver(leader, deliver(follower, sent))) {
      rounds.push(sent.filter(({ to }) => to === 3n));
    }
    return rounds;
  };
  return { leader, follower, archive, exchange };
}

test("a follower with a long conflicting tail is found in a few probes, and gets 16 appends at a time", () => {
  const { leader, follower, exchange } = setUp([...ofTerm(1, 10), ...ofTerm(2, 60)]);
  const rounds = exchange();
  expect(follower.terms()).toEqual([...leaderTerms, leader.raft.term]);
  expect(
    rounds.flat().filter(({ entries, index }) => entries.length === 0 && index > 10 && index < 90).length,
  ).toBeLessThan(3);
  const archived = rounds.map((round) => round.filter(({ entries, index }) => entries.length > 0 && index < 90).length);
  expect(Math.max(...archived)).toBe(16);
});

test("nothing is sent while the archive loads, and the entries once it says so", () => {
  const { leader, follower, archive, exchange } = setUp(ofTerm(1, 10));
  const { entries } = archive;
  archive.entries = () => "pending";
  exchange();
  expect(follower.terms()).toHaveLength(10);
  archive.entries = entries;
  leader.node.sendHeld(3n);
  exchange(leader.work());
  expect(follower.terms()).toHaveLength(101);
});

test("a follower gets a snapshot when the archive has nothing for it", () => {
  const { archive, exchange } = setUp(ofTerm(1, 10));
  archive.term = () => "unavailable";
  expect(
    exchange()
      .flat()
      .map(({ type }) => type),
  ).toContain(MessageType.snap);
});
