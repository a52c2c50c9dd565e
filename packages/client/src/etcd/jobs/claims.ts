/** The transactions with which a worker takes a job and ends it. */

import type { TxnResponse } from "@etcd-ts/api/etcdserverpb";
import type { KeyValue } from "@etcd-ts/api/mvccpb";
import { readPairs } from "../../concurrency/queue.js";
import { compare, type Op, op, type Txn } from "../../ops.js";
import type { Candidate } from "./backlog.js";
import { idOf, type Layout, type Past, pastOf, type Ticket } from "./layout.js";

/** A job that this worker has taken. */
export interface Claim {
  readonly ticket: Ticket;
  /** The claim's key was created at this revision. */
  readonly revision: number;
  /** Undefined if somebody has deleted the job's value. */
  readonly data: KeyValue | undefined;
  /** It includes the attempts whose workers were lost, but not the one that begins now. */
  readonly past: Past;
}

/**
 * Claims the first of the candidates that is still free. Each further one is tried in the `else` of the one before, so workers
 * that want the same job get different ones, and none has to try again.
 */
export function claimFirst(layout: Layout, candidates: readonly Candidate[], lease: bigint): Txn {
  return candidates.reduceRight<Txn>((others, candidate) => {
    const { lane, name, claimedAt } = candidate;
    const [ticket, claim] = [layout.key(lane, name), layout.key("running", name)];
    // The ticket's version counts its claims, so that a job that ends every worker is given up at last.
    const taking =
      claimedAt === undefined
        ? [op.put(ticket, "", { ignoreValue: true, prevKv: true }), op.put(claim, "", { lease })]
        : [op.get(ticket)];
    return {
      compare: [compare.version(ticket, ">", 0), compare.createRevision(claim, "=", claimedAt ?? 0)],
      success: [op.get(layout.key("data", idOf(candidate))), ...taking],
      failure: others.compare === undefined ? [] : [op.txn(others)],
    };
  }, {});
}

/** The result of `claimFirst`, with the position of the candidate that was taken. */
export function claimOf(
  response: TxnResponse,
  candidates: readonly Candidate[],
): { readonly claim: Claim; readonly index: number } | undefined {
  let level = response;
  for (const [index, ticket] of candidates.entries()) {
    const [first, second] = level.responses.map((each) => each.response);
    if (level.succeeded) {
      const stored = second?.kind === "responsePut" ? second.value.prevKv : readPairs(level, 1)[0];
      const claims = (stored?.version ?? 1) - (ticket.claimedAt === undefined ? 1 : 2);
      const past = pastOf(stored?.value ?? new Uint8Array());
      const revision = ticket.claimedAt ?? response.header?.revision ?? 0;
      const data = readPairs(level, 0)[0];
      return { index, claim: { ticket, revision, data, past: { ...past, attempts: past.attempts + claims } } };
    }
    if (first?.kind !== "responseTxn") break;
    level = first.value;
  }
  return undefined;
}

/** Removes the job's ticket and claim, and does `next`, if the claim is still this worker's. Doing it twice does no harm. */
export function endClaim(layout: Layout, { ticket: { lane, name }, revision }: Claim, next: Op): Txn {
  const claim = layout.key("running", name);
  return {
    compare: [compare.createRevision(claim, "=", revision)],
    success: [op.delete(layout.key(lane, name)), op.delete(claim), next],
  };
}
