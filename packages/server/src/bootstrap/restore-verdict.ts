/** Decides what a restored member does at its first start, from what the other voters have said. See docs/internals/recovery.md. */

import type { RestoreRecord } from "@etcd-ts/store";
import type { PendingRestore } from "../storage/pending-restore.js";
import type { RestoreStatus } from "./restore-agreement.js";

/** What is known of a voter. `finding` completes a sentence that begins with its name. */
export type Voter = { readonly name: string } & (
  | { readonly kind: "agreeing"; readonly status: RestoreStatus }
  /** It has jumped from this member's state, and this member has not served since. */
  | { readonly kind: "jumped"; readonly record: RestoreRecord }
  /** It runs on data that another tool has restored, and nothing shows that those differ. */
  | { readonly kind: "foreign" }
  | { readonly kind: "different" | "silent"; readonly finding: string }
);

export type RestoreVerdict =
  | { readonly kind: "jump"; readonly record: RestoreRecord }
  | { readonly kind: "propose"; readonly seen: readonly RestoreStatus[] }
  | { readonly kind: "no-jump" | "refuse" | "wait"; readonly reason: string };

/** `voters` includes this member. */
export function judgeRestore(
  own: Pick<PendingRestore, "accepted" | "isExact">,
  voters: readonly Voter[],
): RestoreVerdict {
  const quorum = Math.floor(voters.length / 2) + 1;
  const count = (...kinds: readonly Voter["kind"][]): number =>
    voters.filter(({ kind }) => kinds.includes(kind)).length;
  const jumped = voters.find((each) => each.kind === "jumped");
  if (jumped !== undefined) return { kind: "jump", record: jumped.record };
  const seen = voters.flatMap((each) => (each.kind === "agreeing" ? each.status : []));
  if (seen.length >= quorum) return { kind: "propose", seen };
  const reason = voters.flatMap(findingOf).join("; ");
  if (count("agreeing", "foreign", "silent") < quorum) return { kind: "refuse", reason };
  // A revision that the operator has chosen needs no agreement, unless one may have been reached already.
  const mayGiveUp = count("agreeing", "silent") < quorum || (own.isExact && own.accepted === undefined);
  return { kind: mayGiveUp && count("agreeing", "foreign") >= quorum ? "no-jump" : "wait", reason };
}

function findingOf(voter: Voter): string | readonly [] {
  if (voter.kind === "foreign")
    return `${voter.name} was not restored by etcd-ts 2.0 or later, or runs an earlier release or Go etcd`;
  return "finding" in voter ? `${voter.name} ${voter.finding}` : [];
}
