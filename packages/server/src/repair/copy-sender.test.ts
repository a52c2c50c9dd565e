import { expect, test, vi } from "vitest";
import type { ServedRequest } from "../env.js";
import { FakeClock, settle } from "../peers/testing/fake-clock.js";
import { permits } from "../quarantine/data-state.js";
import { leafStreamType, rowStreamType } from "../storage/snapshot/row-stream.js";
import { CopySender, type SendingMember } from "./copy-sender.js";
import {
  acceptHeader,
  acceptLeavesHeader,
  indexHeader,
  needsHeader,
  type ProtocolPorts,
  type RepairPeer,
  tokenHeader,
} from "./protocol.js";

/** The members with ids above 10 are learners. */
function setUp() {
  const ports = { clock: { setTimer: () => ({ cancel() {} }) }, silenceMsMax: 1000 };
  const membership = { member: (id) => ({ isLearner: id > 10n }) };
  const member = { membership, quarantine: { may: () => true }, waitForIndex() {} };
  const sender = new CopySender(ports as unknown as ProtocolPorts, member as unknown as SendingMember);
  const request = {
    headers: { [tokenHeader]: "0".repeat(32), [indexHeader]: "1" },
    respond: vi.fn(),
    reportLimit: vi.fn(),
  };
  const send = (id: bigint): void => sender.handle(request as unknown as ServedRequest, { id } as RepairPeer);
  return { request, send };
}

test("a second request for a copy by the same member is refused and reported as a limit", () => {
  const { request, send } = setUp();
  send(1n);
  send(2n);
  expect(request.reportLimit).not.toHaveBeenCalled();
  send(1n);
  expect(request.respond.mock.calls.map(([status]) => status)).toEqual([429]);
  expect(request.reportLimit.mock.calls).toEqual([["repair-copies"]]);
});

test("one learner at a time gets a copy, and a voter gets one meanwhile", () => {
  const { request, send } = setUp();
  for (const id of [11n, 1n]) send(id);
  expect(request.respond).not.toHaveBeenCalled();
  send(12n);
  expect(request.respond.mock.calls.map(([status]) => status)).toEqual([429]);
});

/** Member 1 has applied index 8 of term 3, and is in term 4. `send` is a request of member 2, and resolves with its status. */
function setUpTransfer(state = "confirmed", ports = {}) {
  const clock = new FakeClock();
  const image = { index: 8, term: 3, pieces: () => [new Uint8Array(5)] };
  const data = { state, copyingTo: async (id) => ({ state, sharesVoteWith: [`${id}`] }) };
  const member = {
    membership: { member: () => undefined },
    metrics: { repair: { sentBytes: 0 } },
    quarantine: { data, may: (action) => permits(data.state, action, { isAlarmed: false }) },
    images: {
      withImage: vi.fn((_purpose, use) => use(image)),
      withStream: ({ takesLeaves }, use) => use(image, takesLeaves ? leafStreamType : rowStreamType),
    },
    raftStatus: () => ({ hardState: { term: 4 } }),
    waitForIndex: (index, _ms, done) => done(index <= image.index),
  };
  const post = vi.fn(async ({ body }) => {
    for await (const _ of body);
    return { status: 204 };
  });
  const local = { memberId: 1n, clusterId: 9n, peerUrls: () => [] };
  const digest = { startSha256: () => ({ update() {} }) };
  const sender = new CopySender(
    { clock, digest, local, logger: { log() {} }, network: { post }, silenceMsMax: 1000, ...ports },
    member,
  );
  const send = async (headers = {}) => {
    const request = { headers: { [tokenHeader]: token, [indexHeader]: "7", ...headers }, respond: vi.fn() };
    sender.handle(request, { id: 2n, peerUrls: ["http://a", "http://b"] });
    await settle();
    return request.respond.mock.lastCall?.[0];
  };
  return { clock, data, member, post, send };
}

const token = "a".repeat(32);

test.each([
  ["confirmed", { [needsHeader]: "confirmed" }, 204],
  ["unconfirmed", { [needsHeader]: "confirmed" }, 428],
  ["unconfirmed", {}, 204],
  ["damaged", {}, 409],
  ["confirmed", { [indexHeader]: "9" }, 425],
  ["confirmed", { [indexHeader]: "x" }, 400],
  ["confirmed", { [tokenHeader]: `${token}a` }, 400],
  ["confirmed", { [tokenHeader]: undefined }, 400],
])("a member with %s data responds to %o with %i", async (state, headers, status) => {
  const { post, send } = setUpTransfer(state);
  expect(await send(headers)).toBe(status);
  expect(post).toHaveBeenCalledTimes(status === 204 ? 1 : 0);
});

test("a copy carries the token, its position, and the sender's term and state", async () => {
  const { member, post, send } = setUpTransfer("unconfirmed");
  await send();
  expect(post.mock.lastCall[0]).toMatchObject({
    url: "http://a/members/repair/copy",
    method: "POST",
    headers: {
      "x-repair-token": token,
      "x-repair-index": "8",
      "x-repair-term": "3",
      "x-repair-sender-term": "4",
      "x-data-state": "unconfirmed shares=2",
    },
  });
  expect(member.metrics.repair.sentBytes).toBe(5);
  expect(member.images.withImage.mock.lastCall[0]).toBe("member");
});

test.each([
  [{}, true, "application/octet-stream"],
  [{ [acceptHeader]: rowStreamType }, false, "application/octet-stream"],
  [{ [acceptHeader]: rowStreamType }, true, rowStreamType],
  [{ [acceptHeader]: rowStreamType, [acceptLeavesHeader]: leafStreamType }, true, leafStreamType],
])("a request with %j (the sender can compress: %s) gets %s", async (headers, canCompress, type) => {
  const { post, send } = setUpTransfer("confirmed", { compression: canCompress ? {} : undefined });
  await send(headers);
  expect(post.mock.lastCall[0].headers["content-type"]).toBe(type);
});

test("after a copy was refused, the next one goes to the member's other URL", async () => {
  const { post, send } = setUpTransfer();
  post.mockResolvedValueOnce({ status: 403, body: new Uint8Array() });
  expect([await send(), await send()]).toEqual([500, 204]);
  expect(post.mock.calls[0][0].signal.aborted).toBe(true);
  expect(post.mock.calls.map(([{ url }]) => new URL(url).hostname)).toEqual(["a", "b"]);
});

test("a sender that finds damage while it sends says that it is damaged", async () => {
  const { data, post, send } = setUpTransfer();
  post.mockImplementation(async () => {
    data.state = "damaged";
    throw new Error("a bad row");
  });
  expect(await send()).toBe(409);
});

test("a transfer is given up only when the receiver stops showing life", async () => {
  const { clock, post, send } = setUpTransfer();
  post.mockReturnValue(new Promise(() => {}));
  await send();
  const { signal, onSign } = post.mock.lastCall[0];
  await clock.advance(900);
  onSign();
  await clock.advance(900);
  expect(signal.aborted).toBe(false);
  await clock.advance(100);
  expect(signal.aborted).toBe(true);
});
