import { expect, test, vi } from "vitest";
import type { ServedRequest } from "../env.js";
import { CopySender, type SendingMember } from "./copy-sender.js";
import { indexHeader, type ProtocolPorts, type RepairPeer, tokenHeader } from "./protocol.js";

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
