import { updateMemberChange } from "@etcd-ts/store";
import { expect, test, vi } from "vitest";
import { hasMoved, MemberMove } from "./member-move.js";
import { joinParts, openedMember, running, urlOf } from "./testing/join-parts.js";

test.each([
  ["is listed elsewhere", true, "elsewhere", [1n, 2n], [urlOf(9)]],
  ["is alone and has the default URL", true, undefined, [1n], [urlOf(1), "http://localhost:2380"]],
  ["is alone and has the IPv4 wildcard", true, undefined, [1n], ["http://0.0.0.0:1"]],
  ["is alone and has the IPv6 wildcard", true, undefined, [1n], ["http://[::]:1"]],
  ["still advertises its local URL", false, undefined, [1n], ["http://localhost:7"]],
  ["has no local URL", false, undefined, [1n], [urlOf(9), "nonsense"]],
  ["has the default URL and a peer", false, undefined, [1n, 2n], ["http://localhost:2380"]],
])("a member that %s has moved: %s", (_, expected, kind, voterIds, peerUrls) => {
  const own = {
    id: 1n,
    log: { voterIds },
    members: [{ id: 1n, peerUrls }],
    advertisedUrls: [urlOf(1), "http://localhost:7"],
  };
  expect(hasMoved(own, { kind })).toBe(expected);
});

const newUrls = [urlOf(8), urlOf(9)];

/** Member 1 of three advertises `newUrls`. */
function moved({ leader = 2n, hasMoved = true, ...flags } = {}) {
  const parts = joinParts({}, { initialAdvertisePeerUrls: newUrls.toReversed().map((text) => ({ text })), ...flags });
  const [withdraw, updatePeer] = [vi.fn(), vi.fn()];
  const propose = vi.fn(() => withdraw);
  const member = { ...openedMember(parts).member, leader, proposeConfChange: propose };
  const table = member.membership.members();
  const own = { id: 1n, clusterId: 0xan, members: table, removedIds: [], knownUrls: [2, 5].map(urlOf) };
  const move = new MemberMove(parts, { member, peers: { updatePeer } }, { hasMoved });
  return {
    move,
    table,
    propose,
    withdraw,
    updatePeer,
    logger: member.logger,
    advance: (contacts = []) => move.advance(own, contacts),
  };
}

test("a member proposes its new URLs, one proposal at a time, until the table has them", () => {
  const { move, table, propose, withdraw, advance } = moved();
  advance();
  advance();
  expect([move.isPending, propose.mock.lastCall[0], withdraw.mock.calls.length]).toEqual([
    true,
    updateMemberChange(1n, newUrls),
    1,
  ]);
  table[0].peerUrls = newUrls;
  advance();
  expect([move.isPending, propose.mock.calls.length]).toEqual([false, 2]);
});

test("a member that its table does not list yet proposes its URLs too", () => {
  const { table, propose, advance } = moved();
  table.shift();
  advance();
  expect(propose).toHaveBeenCalledOnce();
});

test.each([
  ["has no leader", { leader: 0n }],
  ["has not moved", { hasMoved: false }],
])("a member that %s proposes nothing", (_, options) => {
  const { propose, advance } = moved(options);
  advance();
  expect(propose).not.toHaveBeenCalled();
});

test("a member waits, and warns once, while another is listed at one of its URLs", () => {
  const { table, propose, logger, advance } = moved();
  table[1].peerUrls.push(newUrls[0]);
  advance();
  advance();
  expect(propose).not.toHaveBeenCalled();
  expect(logger.lines).toMatchObject([{ fields: { step: expect.stringContaining("member update 2") } }]);
});

test.each([
  ["dials a peer at its new URL", {}, [5], [[2n, [urlOf(5)]]]],
  ["prefers the listed URL", {}, [5, 2], [[2n, [urlOf(2)]]]],
  ["does not dial an unknown URL", {}, [6], []],
  ["leaves the URLs to a leader", { leader: 2n }, [5], []],
  ["needs --unsafe-rejoin to dial a new URL", { unsafeRejoin: false }, [5], []],
])("after its peers have moved, a member %s", (_, options, hosts, expected) => {
  const { updatePeer, advance } = moved({ leader: 0n, unsafeRejoin: true, ...options });
  advance(hosts.map((host) => ({ ...running(2), url: urlOf(host) })));
  expect(updatePeer.mock.calls).toEqual(expected);
});
