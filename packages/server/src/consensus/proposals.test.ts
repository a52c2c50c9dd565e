import { InternalField } from "@etcd-ts/api";
import type { Sender } from "@etcd-ts/store";
import { beforeEach, describe, expect, test } from "vitest";
import type { Clock } from "../env.js";
import { repeatIn, repeatMessage } from "../retries/peer-messages.js";
import { forgotten, refusedEarlier } from "../retries/results.js";
import type { PendingProposal } from "./proposal-queue.js";
import { Proposals, type Writer } from "./proposals.js";
import type { RaftLoop } from "./raft-loop.js";
import { RequestIds } from "./request-ids.js";

const loop = {
  term: 1,
  entries: [] as string[],
  propose(proposal: PendingProposal): void {
    proposal.term = this.term;
    this.entries.push(Buffer.from(proposal.data).toString("latin1"));
  },
  withdraw: () => false,
};
let ids: RequestIds;
let proposals: Proposals;
let appliedTerm: number;
let nowMs: number;
let outcomes: string[];

beforeEach(() => {
  Object.assign(loop, { term: 1, entries: [] });
  [appliedTerm, nowMs, outcomes] = [1, 0, []];
  ids = new RequestIds(1n, 0);
  proposals = new Proposals({
    clock: { now: () => nowMs } as Clock,
    counts: { proposalsRepeated: 0, writesDeduplicated: 0 },
    ids,
    loop: loop as unknown as RaftLoop,
    maxRequestBytes: 1000,
    timeoutMs: 1000,
    strayMs: 100,
    applyLag: () => 0,
    appliedTerm: () => appliedTerm,
    appliedAtMs: () => 0,
    ended: () => {},
    timeoutReason: () => "timeout",
  });
});

function put(name: string, sender: Sender = { username: "", authRevision: 0 }, writer?: Writer): void {
  const done = (outcome: object): void => void outcomes.push(`${name} ${Object.values(outcome).at(-1)}`);
  proposals.propose(InternalField.put, Buffer.from(name), sender, done, nowMs, writer);
}

test("what was sent to a leader that failed fails soon after its successor's first entry is applied", () => {
  proposals.tick(0);
  put("lost");
  loop.term = 2;
  put("sent to the next");
  proposals.tick(200);
  appliedTerm = 2;
  proposals.tick(300);
  proposals.tick(399);
  expect(outcomes).toEqual([]);
  proposals.tick(400);
  expect(outcomes).toEqual(["lost timeoutDueToLeaderFail"]);
  proposals.tick(1000);
  expect(outcomes.slice(1)).toEqual(["sent to the next timeout"]);
});

describe("a write that a change of users or roles has overtaken", () => {
  const alice = (authRevision: number): Sender => ({ username: "alice", authRevision });
  const refuseLast = (reason: "authOldRevision" | "userEmpty" | "permissionDenied" = "authOldRevision"): void =>
    proposals.settle(ids.full(loop.entries.length), { kind: "refused", reason, completion: undefined });

  test("is proposed again with the same request, and its caller gets only the last outcome", () => {
    put("request", alice(5), { ended: false, renewedSender: alice(6) });
    refuseLast();
    expect(outcomes).toEqual([]);
    expect(loop.entries).toEqual([expect.stringContaining("request"), expect.stringContaining("request")]);
    expect(loop.entries[1].slice(-7)).toBe("alice\x18\x06");
    proposals.settle(ids.full(2), { kind: "skipped" });
    expect([outcomes, proposals.count]).toEqual([["request skipped"], 0]);
  });

  const fromLeader = (result) => repeatIn(repeatMessage({ from: 2n, to: 1n }, 1, 1n, { ...result, index: 1 })).repeat;

  test("is sent again while the leader is silent about it, if it has a write id", () => {
    const id = {
      name: "id",
      user: "alice",
      fingerprint: 1,
      canonicalFingerprint: 0,
      digest: 0,
      positionIndex: 0,
      positionRevision: 0,
    };
    for (const attempt of [undefined, { id, repeat() {} }]) {
      put("request", alice(5), { ended: false, renewedSender: alice(6), attempt });
      refuseLast();
    }
    put("first attempt", alice(6), { ended: false, attempt: { id: { ...id, name: "other" }, repeat() {} } });
    const resent = [];
    loop.resend = ({ key }) => resent.push(key);
    for (const ms of [99, 100, 199, 200]) proposals.tick(ms);
    expect(resent).toEqual([4, 4]);
  });

  test.each([
    { result: fromLeader(refusedEarlier), attempts: 3 },
    { result: fromLeader(structuredClone(refusedEarlier)), attempts: 2 },
    { result: forgotten, attempts: 2 },
  ])("takes $attempts attempts if the leader then says: $result.refusal.message", ({ result, attempts }) => {
    put("request", alice(5), { ended: false, renewedSender: alice(6) });
    refuseLast();
    proposals.repeat(ids.full(2), 1, result);
    expect([loop.entries.length, proposals.count]).toEqual([attempts, attempts - 2]);
  });

  test("is proposed again as its certificate's user when authentication was enabled meanwhile", () => {
    put("request", undefined, { ended: false, renewedSender: alice(6) });
    refuseLast("userEmpty");
    expect(loop.entries[1]).toContain("alice");
  });

  test.each<[string, Writer | undefined, "permissionDenied"?]>([
    ["its JWT is still old", { ended: false, renewedSender: alice(5) }],
    ["its token is revoked", { ended: false, renewedSender: undefined }],
    ["its call has ended", { ended: true, renewedSender: alice(6) }],
    ["it is the member's own", undefined],
    ["it lacks the permission", { ended: false, renewedSender: alice(6) }, "permissionDenied"],
  ])("stays refused if %s", (_name, writer, reason = undefined) => {
    put("request", alice(5), writer);
    refuseLast(reason);
    expect([loop.entries.length, outcomes.length]).toEqual([1, 1]);
  });

  test.each([
    { timeoutMs: 5000, attempts: 6 },
    { timeoutMs: undefined, attempts: 2 },
  ])("is repeated until its deadline of $timeoutMs, or else the member's timeout", ({ timeoutMs, attempts }) => {
    const writer = { ended: false, timeoutMs, renewedSender: alice(5) };
    put("request", alice(5), writer);
    for (let revision = 6; outcomes.length === 0; revision++) {
      nowMs += 900;
      proposals.tick(nowMs);
      Object.assign(writer, { renewedSender: alice(revision), ended: nowMs >= 5000 });
      refuseLast();
    }
    expect(loop.entries).toHaveLength(attempts);
  });
});
