import { expect, test } from "vitest";
import { judge } from "./hash-vote.js";

/**
 * One word for each member, whose ids count from 1: its hash, "-" when it is silent or "x" when it is damaged. "=" and
 * an id name a member with which it shares its vote, "k" is a kept version, and "L" a learner.
 */
function wrongIn(cluster: string): string | undefined {
  const words = cluster.split(" ").map((word, i) => ({ word, id: BigInt(i + 1), isLearner: word.includes("L") }));
  const ballots = words
    .filter(({ word }) => word[0] !== "-")
    .map(({ word, id }) => {
      const sharesVoteWith = word.split("=").slice(1);
      const standing = { state: "unconfirmed", sharesVoteWith, keepsOtherVersion: word.includes("k") } as const;
      return [id, { opinion: word[0] === "x" ? "damaged" : Number(word[0]), standing }] as const;
    });
  return judge(new Map(ballots), words).wrong?.join();
}

test.each<[string, string, string | undefined]>([
  ["two independent members outvote the third", "7 7 8", "3"],
  ["a copy and its source do not", "7 7=1 8", undefined],
  ["nor when only the source remembers the copy", "7=2 7 8", undefined],
  ["nor two copies of a member that is gone", "7=9 7=9 8", undefined],
  ["a copy and its source wait for the silent member", "7 7=1 -", undefined],
  ["a copy votes for a source that is silent", "- 7=1 7", ""],
  ["members with different data share nothing", "7 8=1 8", "1"],
  ["two independent members outvote three that share a vote", "7 7=1 7=1=2 8 8", "1,2,3"],
  ["but not while a member is silent", "7 7=1 - 8 8", undefined],
  ["a member joins two groups", "7 7 7=1=2 8 -", undefined],
  ["the only version wins among two", "7 7=1", ""],
  ["two that differ have no verdict", "7 8", undefined],
  ["the only version wins beside damaged members", "7 x x", ""],
  ["but not beside a silent one", "7 x -", undefined],
  ["nor beside a version that was set aside", "7 7=1 7k=1", undefined],
  ["nor beside a learner that differs", "7 7=1 8L", undefined],
  ["nor beside a silent learner", "7 7=1 -L", undefined],
  ["a learner adds no vote", "7 8 7L", undefined],
  ["the only voter does not outvote its learner", "7 8L", undefined],
  ["nor two that agree", "7 8L 8L", undefined],
  ["nor one of two, since the other has its data from it", "7 7L 8L", undefined],
  ["the only voter's version wins once all learners have it", "7 7L 7L", ""],
  ["two voters outvote any number of learners", "7 7 8L 8L 8L", "3,4,5"],
  ["no voter with data is no majority", "x x 7L", undefined],
])("%s: %s", (_name, cluster, wrong) => {
  expect(wrongIn(cluster)).toBe(wrong);
});

test.each([
  [[7], { wrong: [], votes: 1, isSplit: false }],
  [[7, 7], { wrong: [], votes: 2, isSplit: false }],
  [[7, 8], { wrong: undefined, votes: 0, isSplit: true }],
  [[7, 7, 8], { wrong: [3n], votes: 2, isSplit: true }],
])("members of Go etcd report no state and have one vote each: %j", (hashes, verdict) => {
  const ballots = new Map(hashes.map((opinion, i) => [BigInt(i + 1), { opinion }]));
  const members = [...ballots.keys()].map((id) => ({ id, isLearner: false }));
  expect(judge(ballots, members)).toEqual(verdict);
});
