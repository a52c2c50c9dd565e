import { createMessage, MessageType, none } from "@etcd-ts/raft";
import { describe, expect, test, vi } from "vitest";
import { boundProposal } from "../retries/peer-messages.js";
import { ProposalQueue } from "./proposal-queue.js";
import { neutralEvents } from "./testing/neutral-events.js";

const [self, other, third] = [1n, 2n, 3n];

/** Member 1 in term 5. A batch holds 10 bytes. */
function setUp(lead, optionalEvents = {}) {
  const state = { nowMs: 7, isTransferring: false };
  const raft = { id: self, lead, term: 5, step: vi.fn(), proposeMany: vi.fn() };
  const stall = { isSuspended: false, isHandingOver: false };
  const events = { ...neutralEvents, send: vi.fn(), proposalDropped: vi.fn(), ...optionalEvents };
  const queue = new ProposalQueue({
    ...{ raft, stall, events, clock: { now: () => state.nowMs } },
    ...{ electionTimeoutMs: 1000, requestTimeoutMs: 7000, proposalBatchBytesMax: 10 },
    isTransferring: () => state.isTransferring,
    step: (message) => queue.receive(message),
  });
  /** Adds proposals of these sizes, with the keys 0, 1 and so on. */
  const add = (...sizes) => {
    const proposals = sizes.map((size, key) => ({ key, data: new Uint8Array(size), term: 0, isBound: false }));
    for (const proposal of proposals) queue.add(proposal);
    return proposals;
  };
  const batches = () => raft.proposeMany.mock.calls.map(([batch]) => batch.map(({ key }) => key));
  const stepped = () => raft.step.mock.calls.map(([message]) => message);
  return { queue, state, raft, stall, events, add, batches, stepped };
}

function forwarded(text, logTerm = 0) {
  const entries = [...text].map((letter) => ({ data: Buffer.from(letter) }));
  return createMessage({ type: MessageType.prop, from: other, to: self, logTerm, entries });
}

describe("the member's own proposals", () => {
  test("wait for a leader, and can be withdrawn meanwhile", () => {
    const { queue, raft, add, batches } = setUp(none);
    expect(queue.isEmpty).toBe(true);
    add(1, 1, 1, 1);
    expect([queue.flush(100), queue.isEmpty, queue.ownCount]).toEqual([false, false, 4]);
    expect([2, 0, 9].map((key) => queue.withdraw(key))).toEqual([true, true, false]);
    raft.lead = self;
    expect([queue.flush(100), queue.isEmpty, batches()]).toEqual([false, true, [[1, 3]]]);
  });

  test("wait while leadership is transferred, and while they are held", () => {
    const holdsProposals = vi.fn().mockReturnValue(false);
    const { queue, state, add, batches } = setUp(self, { holdsProposals });
    add(1);
    state.isTransferring = true;
    queue.flush(100);
    state.isTransferring = false;
    holdsProposals.mockReturnValueOnce(true);
    queue.flush(100);
    expect(batches()).toEqual([]);
    queue.flush(100);
    expect(batches()).toEqual([[0]]);
  });

  test("go in batches of limited size, until the flush has reached its own limit", () => {
    const { queue, add, batches } = setUp(self);
    add(4, 6, 1, 20, 3);
    expect([queue.flush(11), batches()]).toEqual([true, [[0, 1], [2]]]);
    expect([queue.flush(100), batches().slice(2)]).toEqual([false, [[3], [4]]]);
  });

  test("are dropped while the disk hangs", () => {
    const { queue, stall, events, add, batches } = setUp(self);
    add(1);
    stall.isSuspended = true;
    queue.flush(100);
    expect([events.proposalDropped.mock.calls, batches()]).toEqual([[[0, "no leader"]], []]);
  });

  test("are reported as dropped only if Raft refuses them", () => {
    const { queue, raft, events, add } = setUp(self);
    add(10, 10);
    raft.proposeMany.mockReturnValueOnce("refused");
    queue.flush(100);
    expect(events.proposalDropped.mock.calls).toEqual([[0, "by raft"]]);
  });

  test.each([
    ["the leader", self, "appending", true],
    ["a follower whose leader binds none", other, "forwarding", false],
  ])("are filtered on %s", (_, lead, hook, isBound) => {
    const filter = (...args) => args.at(-1).filter(({ key }) => key === 1);
    const { queue, add, batches } = setUp(lead, { bindsProposals: () => false, [hook]: filter });
    const proposals = add(5, 5, 5);
    queue.flush(100);
    expect(batches()).toEqual([[1]]);
    expect(proposals).toMatchObject(Array(3).fill({ term: 5, isBound }));
  });

  test("go through Raft, unbound, if nothing is known of the leader", () => {
    const { queue, add, batches } = setUp(other);
    const [proposal] = add(1);
    queue.flush(100);
    expect([batches(), proposal.isBound]).toEqual([[[0]], false]);
  });

  test("are sent bound to the term if the leader takes that", () => {
    const { queue, events, add, batches } = setUp(other, { bindsProposals: (leader) => leader === other });
    const proposals = add(1);
    queue.flush(100);
    expect(events.send.mock.calls).toEqual([[[boundProposal({ from: self, to: other }, 5, proposals)]]]);
    expect([batches(), proposals[0].isBound]).toEqual([[], true]);
  });
});

describe("the proposals of another member", () => {
  test.each([
    [self, 5, true],
    [self, 4, false],
    [third, 5, false],
    [third, 0, true],
  ])("under leader %i, if bound to term %i, reach Raft: %s", (lead, logTerm, isTaken) => {
    const { queue, stepped } = setUp(lead);
    const message = forwarded("a", logTerm);
    queue.receive(message);
    expect([stepped(), queue.isEmpty]).toEqual([isTaken ? [message] : [], true]);
  });

  test.each([
    [self, [forwarded("b")]],
    [third, [forwarded("ab"), forwarded("a")]],
  ])("are filtered only by the leader itself (leader %i)", (lead, expected) => {
    const { queue, stepped } = setUp(lead, { appending: (_, entries) => entries.slice(1) });
    for (const text of ["ab", "a"]) queue.receive(forwarded(text));
    expect(stepped()).toEqual(expected);
  });

  test("keep their order when some have waited", () => {
    const { queue, raft, stepped } = setUp(none);
    queue.receive(forwarded("a"));
    raft.lead = self;
    queue.receive(forwarded("b"));
    expect([stepped(), queue.isEmpty]).toEqual([[], false]);
    queue.flush(100);
    expect(stepped()).toEqual([forwarded("a"), forwarded("b")]);
  });

  test.each([
    ["there is no leader", none, {}, 2000],
    ["a leader with a slow disk hands over", none, { isHandingOver: true }, 7000],
    ["the disk hangs", self, { isSuspended: true }, 7000],
  ])("wait for a limited time while %s", (_, lead, disk, heldMs) => {
    const { queue, state, stall, stepped } = setUp(lead);
    Object.assign(stall, disk);
    queue.receive(forwarded("a"));
    const isEmptyAfter = (ms) => {
      state.nowMs += ms;
      queue.flush(100);
      queue.tick();
      return queue.isEmpty;
    };
    expect([isEmptyAfter(heldMs - 1), isEmptyAfter(1), stepped()]).toEqual([false, true, []]);
  });
});
