/** Which proposals a member sends again when a later term has begun. */

import { InternalField } from "@etcd-ts/api";
import { expect, test } from "vitest";
import type { Clock } from "../env.js";
import { forgotten } from "../retries/results.js";
import type { PendingProposal } from "./proposal-queue.js";
import { Proposals, type Writer } from "./proposals.js";
import type { RaftLoop } from "./raft-loop.js";
import { RequestIds } from "./request-ids.js";

/** A put has left in term 1. */
function sent(options: { isBound?: boolean; isLeader?: boolean; writer?: Writer | undefined } = {}) {
  const { isBound = true, isLeader = false } = options;
  const terms: number[] = [];
  const outcomes: string[] = [];
  const ids = new RequestIds(1n, 0);
  let term = 1;
  const propose = (proposal: PendingProposal): void => {
    Object.assign(proposal, { term, isBound });
    terms.push(term);
  };
  const proposals = new Proposals({
    ...{ clock: { now: () => 0 } as Clock, ids, loop: { isLeader, propose } as unknown as RaftLoop },
    ...{ maxRequestBytes: 1000, timeoutMs: 1000, strayMs: 100, applyLag: () => 0, appliedAtMs: () => 0 },
    ...{
      appliedTerm: () => term,
      ended: () => {},
      timeoutReason: () => "timeout" as const,
    },
    counts: { proposalsRepeated: 0, writesDeduplicated: 0 },
  });
  const writer = "writer" in options ? options.writer : { ended: false };
  const sender = { username: "", authRevision: 0 };
  proposals.propose(InternalField.put, new Uint8Array(1), sender, ({ kind }) => outcomes.push(kind), 0, writer);
  proposals.progressed(1);
  const nextTerm = (): void => proposals.progressed(++term);
  return { proposals, terms, outcomes, nextTerm, id: ids.full(1) };
}

test("a bound proposal is sent again in each term that begins without it", () => {
  const { terms, nextTerm } = sent();
  nextTerm();
  nextTerm();
  expect(terms).toEqual([1, 2, 3]);
});

test.each<[string, Parameters<typeof sent>[0], ((sent_: ReturnType<typeof sent>) => void)?]>([
  ["that went to a leader without support", { isBound: false }],
  ["whose client has gone", { writer: { ended: true } }],
  ["that a leader made for itself", { isLeader: true, writer: undefined }],
  ["that may be in a snapshot", {}, ({ proposals }) => proposals.snapshotInstalled()],
  ["that is applied, and whose result waits for an alarm", {}, ({ proposals, id }) => proposals.entryApplied(id)],
])("one %s is not, and fails", (_, options, meanwhile) => {
  const put = sent(options);
  meanwhile?.(put);
  put.nextTerm();
  put.proposals.tick(0);
  put.proposals.tick(100);
  expect([put.terms, put.outcomes]).toEqual([[1], ["failed"]]);
});

test("an earlier leader's refusal does not end a proposal that was sent again", () => {
  const { proposals, outcomes, nextTerm, id } = sent();
  nextTerm();
  proposals.repeat(id, 1, forgotten);
  expect(outcomes).toEqual([]);
  proposals.repeat(id, 2, forgotten);
  expect(outcomes).toEqual(["skipped"]);
});
