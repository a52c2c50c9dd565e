/** The transactions with which a worker takes a job, ends it or gives it back, and the watch of its claim. */

import type { TxnResponse } from "@etcd-ts/api/etcdserverpb";
import type { KeyValue } from "@etcd-ts/api/mvccpb";
import { Bounds } from "../../bounds.js";
import type { EtcdClient } from "../../client.js";
import { waitForDeletion } from "../../concurrency/deletion.js";
import { readPairs } from "../../concurrency/queue.js";
import { toText } from "../../keys.js";
import { type Compare, compare, type Op, op, type Txn } from "../../ops.js";
import { persistently, throwIfOver } from "../../persist.js";
import type { LoopCall } from "../../whole-call.js";
import type { Candidate } from "./backlog.js";
import { idOf, type Layout, type Past, pastOf, type Ticket } from "./layout.js";

/** A job that this worker has taken. */
export interface Claim {
  readonly ticket: Ticket;
  /** The value of the claim's key. Its revision would not tell it from a claim that is made after a restore. */
  readonly token: string;
  /** The ticket's version with this claim. */
  readonly version: number;
  /** Undefined if somebody has deleted the job's value. */
  readonly data: KeyValue | undefined;
  /** It includes the attempts whose workers were lost, but not the one that begins now. */
  readonly past: Past;
}

/** A job that ends sooner needs no call to watch its claim. */
const unwatchedMs = 1_000;

/**
 * Claims the first of the candidates that is still free. Each further one is tried in the `else` of the one before, so workers
 * that want the same job get different ones, and none has to try again.
 */
export function claimFirst(layout: Layout, candidates: readonly Candidate[], lease: bigint, token: string): Txn {
  return candidates.reduceRight<Txn>((others, candidate) => {
    const { lane, name, token: own } = candidate;
    const [ticket, claim] = [layout.key(lane, name), layout.key("running", name)];
    // The ticket's version counts its claims, so that a job that ends every worker is given up at last.
    const taking =
      own === undefined
        ? [op.put(ticket, "", { ignoreValue: true, prevKv: true }), op.put(claim, token, { lease })]
        : [op.get(ticket)];
    return {
      compare: [
        compare.version(ticket, ">", 0),
        own === undefined ? compare.version(claim, "=", 0) : compare.value(claim, "=", own),
      ],
      success: [op.get(layout.key("data", idOf(candidate))), ...taking],
      failure: others.compare === undefined ? [] : [op.txn(others)],
    };
  }, {});
}

/** The result of `claimFirst`, with the position of the candidate that was taken. */
export function claimOf(
  response: TxnResponse,
  candidates: readonly Candidate[],
  token: string,
): { readonly claim: Claim; readonly index: number } | undefined {
  let level = response;
  for (const [index, ticket] of candidates.entries()) {
    const [first, second] = level.responses.map((each) => each.response);
    if (level.succeeded) {
      const stored = second?.kind === "responsePut" ? second.value.prevKv : readPairs(level, 1)[0];
      const version = (stored?.version ?? 1) + (ticket.token === undefined ? 1 : 0);
      const { version: written, ...before } = pastOf(stored?.value ?? new Uint8Array());
      const lost = version - 1 - written;
      const past = { ...before, attempts: before.attempts + lost, losses: before.losses + lost };
      return { index, claim: { ticket, token: ticket.token ?? token, version, data: readPairs(level, 0)[0], past } };
    }
    if (first?.kind !== "responseTxn") break;
    level = first.value;
  }
  return undefined;
}

/** Removes the job's ticket and claim, and does `next`, if the claim is still this worker's. Doing it twice does no harm. */
export function endClaim(layout: Layout, claim: Claim, next: Op): Txn {
  const { lane, name } = claim.ticket;
  return {
    compare: [isClaimed(layout, claim)],
    success: [op.delete(layout.key(lane, name)), op.delete(layout.key("running", name)), next],
  };
}

/** Frees the job in its place, and records that this attempt was no loss. Doing it twice does no harm. */
export function giveBack(layout: Layout, claim: Claim): Txn {
  const { ticket, past, version } = claim;
  const record = JSON.stringify({ ...past, attempts: past.attempts + 1, version: version + 1 });
  const key = layout.key(ticket.lane, ticket.name);
  return {
    compare: [isClaimed(layout, claim), compare.version(key, "=", version)],
    success: [op.put(key, record), op.delete(layout.key("running", ticket.name))],
  };
}

export function isClaimed(layout: Layout, { ticket, token }: Claim): Compare {
  return compare.value(layout.key("running", ticket.name), "=", token);
}

/**
 * Calls `onLost` when the claim is gone or another's, which a restore or a deletion can cause while the lease lives. Returns a
 * function that stops the watch.
 */
export function watchClaim(
  client: EtcdClient,
  layout: Layout,
  claim: Claim,
  call: LoopCall,
  onLost: () => void,
): () => void {
  let watching: Bounds | undefined;
  const timer = client.clock.setTimer(unwatchedMs, () => {
    watching = new Bounds(client.clock, { signal: call.signal });
    const { signal } = watching;
    claimLost(client, layout, claim, { ...call, signal }).then(
      () => signal.aborted || onLost(),
      () => {},
    );
  });
  return () => {
    timer.cancel();
    watching?.end();
  };
}

/** Rejects only when the signal is aborted or the client is closed. */
async function claimLost(client: EtcdClient, layout: Layout, claim: Claim, call: LoopCall): Promise<void> {
  const key = layout.key("running", claim.ticket.name);
  const isLost = async (): Promise<boolean> => {
    const { header, kvs } = await client.kv.get(key, call);
    if (kvs[0] === undefined || toText(kvs[0].value) !== claim.token) return true;
    return (await waitForDeletion(client, [key], header, call)) === "deleted";
  };
  do throwIfOver(client, call.signal);
  while (!(await persistently(client, call.signal, isLost, () => true)));
}
