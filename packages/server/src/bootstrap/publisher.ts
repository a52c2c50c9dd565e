/**
 * Announces this member's name and client URLs to the cluster until it has been applied: only then is the member ready
 * for clients. Source: etcd server/etcdserver/server.go publishV3.
 */

import { InternalField, messageBytes } from "@etcd-ts/api";
import { encodeClusterMemberAttrSetRequest, sizeClusterMemberAttrSetRequest } from "@etcd-ts/api/membershippb";
import type { ProposalOutcome } from "../consensus/proposals.js";
import type { Member } from "../member/member.js";
import { plainStatusOf } from "../refusal.js";

const retryMs = 100;

export async function publishAttributes(
  member: Member,
  attributes: { readonly name: string; readonly clientUrls: readonly string[] },
  isStopped: () => boolean,
): Promise<void> {
  const request = { memberId: member.memberId, memberAttributes: attributes };
  const bytes = messageBytes(
    { size: sizeClusterMemberAttrSetRequest, encode: encodeClusterMemberAttrSetRequest },
    request,
  );
  while (!isStopped()) {
    const refusal = await proposeAttributes(member, bytes);
    if (refusal === undefined) {
      member.logger.log("info", "published local member to cluster through raft", {
        "local-member-id": member.memberId.toString(16),
        "cluster-id": member.clusterId.toString(16),
      });
      return;
    }
    if (isStopped()) return;
    member.logger.log("warn", "failed to publish local member to cluster through raft", {
      error: refusal.kind === "failed" ? plainStatusOf(refusal.refusal).message : JSON.stringify(refusal),
    });
    await new Promise<void>((resolve) => void member.clock.setTimer(retryMs, resolve));
  }
}

/**
 * Resolves with undefined once the entry is applied, or with the failure. An entry that arrives inside a snapshot has no
 * result and would only time out, so it is proposed again after each snapshot. Applying it twice is harmless.
 */
function proposeAttributes(member: Member, request: Uint8Array): Promise<ProposalOutcome | undefined> {
  return new Promise((resolve) => {
    let latestAttempt = 0;
    const propose = (): void => {
      const attempt = ++latestAttempt;
      member.propose(InternalField.clusterMemberAttrSet, request, (outcome) => {
        const isApplied = outcome.kind === "clusterMemberAttrSet";
        if (!isApplied && attempt !== latestAttempt) return;
        unsubscribe();
        resolve(isApplied ? undefined : outcome);
      });
    };
    const unsubscribe = member.installer.onInstalled(propose);
    propose();
  });
}
