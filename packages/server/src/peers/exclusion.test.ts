import { MessageType } from "@etcd-ts/raft";
import { expect, test, vi } from "vitest";
import { member as memberDirectory, memberEnv } from "../bootstrap/testing/memory-member.js";
import { Exclusion } from "./exclusion.js";

const vote = { type: MessageType.vote, from: 3n };

/** Member 1, with an election timeout of 100 ms. */
async function started({ voters = [1n, 2n, 3n], awaited = [], env = memberEnv() } = {}) {
  await env.disk.makeDirectory(memberDirectory);
  const membership = { voters: () => voters.map((id) => ({ id })), member: (id) => ({ name: `m${id}` }) };
  const member = { memberId: 1n, electionTimeoutMs: 100, leader: 0n, membership };
  Object.assign(member, { receive: vi.fn(), onLeaderChange: vi.fn() });
  const [stops, connected] = [[], new Set()];
  const isConnected = (id) => connected.has(id);
  const exclusion = new Exclusion({ env, member, memberDirectory, isConnected, stop: (why) => stops.push(why) });
  await exclusion.start(awaited);
  const follow = (leader) => {
    member.leader = leader;
    if (leader !== 0n) connected.add(leader);
    member.onLeaderChange.mock.calls[0][0]();
  };
  /** The peer refuses now, and every 100 ms for `ms`. */
  const refuse = async (id, refusal, ms = 0) => {
    exclusion.dialled(id, refusal);
    if (ms > 0) await env.clock.advance(100).then(() => refuse(id, refusal, ms - 100));
  };
  return { env, exclusion, member, stops, connected, follow, refuse };
}

test.each([
  ["every peer was dialled", ({ exclusion }) => exclusion.dialled(3n, undefined)],
  ["an election timeout has passed", ({ env }) => env.clock.advance(100)],
])("a starting member holds the latest vote of each sender until %s", async (_, finish) => {
  const run = await started({ awaited: [2n, 3n] });
  const messages = [vote, { ...vote, term: 5 }, { type: MessageType.heartbeat, from: 3n }];
  expect(messages.map((message) => run.exclusion.holds(message))).toEqual([true, true, false]);
  run.exclusion.dialled(2n, undefined);
  expect(run.member.receive).not.toHaveBeenCalled();
  await finish(run);
  expect([run.member.receive.mock.calls, run.exclusion.holds(vote)]).toEqual([[[messages[1]]], false]);
});

test.each([
  ["removed", undefined],
  ["later restore", expect.stringContaining("the same restore as those of m2:")],
])("a member without a leader since its start casts no vote, and then stops: %s", async (refusal, reason) => {
  const { exclusion, stops, refuse } = await started();
  await refuse(2n, refusal, 300);
  expect([exclusion.holds(vote), stops]).toEqual([true, []]);
  await refuse(2n, refusal, 100);
  expect(stops).toEqual([reason]);
});

test("a refusal ends when the peer is connected, or has not repeated it", async () => {
  const { env, exclusion, connected, refuse } = await started();
  await refuse(2n, "removed");
  exclusion.dialled(2n, undefined);
  expect(exclusion.holds(vote)).toBe(true);
  await env.clock.advance(401);
  expect(exclusion.holds(vote)).toBe(false);
  await refuse(2n, "removed");
  connected.add(2n);
  exclusion.dialled(2n, undefined);
  expect(exclusion.holds(vote)).toBe(false);
});

test("peers with an earlier restore stop a member only if they leave it no quorum", async () => {
  const { exclusion, stops, refuse } = await started();
  await refuse(2n, "earlier restore", 2000);
  expect([exclusion.holds(vote), stops]).toEqual([false, []]);
  await refuse(3n, "earlier restore");
  expect(stops).toEqual([expect.stringContaining("those of m2, m3:")]);
});

test.each([
  ["removed", [1n], 1],
  ["earlier restore", [1n], 0],
  ["removed", [], 0],
])("the first report of %s to a member with the voters %s makes %i stops", async (refusal, voters, count) => {
  const { member, stops, refuse } = await started({ voters });
  member.isLeader = voters.length === 1;
  await refuse(2n, refusal);
  expect(stops).toHaveLength(count);
});

test("a member that has just lost its leader votes, and stops only after ten election timeouts", async () => {
  const { exclusion, stops, follow, refuse } = await started();
  follow(3n);
  await refuse(2n, "removed", 300);
  follow(0n);
  await refuse(2n, "removed", 900);
  expect([exclusion.holds(vote), stops]).toEqual([false, []]);
  await refuse(2n, "removed", 100);
  expect(stops).toEqual([undefined]);
});

test("a working quorum overrules the peer once, and its member remembers that after a restart", async () => {
  const { env, stops, follow, refuse } = await started();
  follow(3n);
  await refuse(2n, "removed", 300);
  expect(env.logger.at("error")).toEqual([]);
  await refuse(2n, "removed", 2000);
  expect([stops, env.logger.at("error")]).toEqual([[], [expect.stringContaining("there are two clusters")]]);
  const next = await started({ env });
  await next.refuse(2n, "removed", 2000);
  expect([next.exclusion.holds(vote), next.stops]).toEqual([false, []]);
});
