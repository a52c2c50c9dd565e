/**
 * Asks the leader's peer port to promote a learner. Source: etcd server/etcdserver/cluster_util.go promoteMemberHTTP.
 */

import type { Promoted, Promotion } from "../member/member-parts.js";
import type { Refusal } from "../refusal.js";
import { askLeader, type LeaderLookup } from "./leader-requests.js";
import { parseMembers } from "./member-list.js";

export async function forwardPromotion(lookup: LeaderLookup, { id, token }: Promotion): Promise<Promoted> {
  const headers: Record<string, string> = token === undefined ? {} : { authorization: token };
  const request = { path: `/members/promote/${id}`, headers, body: () => new Uint8Array(0) };
  try {
    return await askLeader<Promoted>(lookup, request, ({ status, body }) => {
      if (status === 200) return { members: parseMembers(body) ?? [] };
      if (status === 404) return { refusal: "memberNotFound" };
      if (status !== 412) return undefined;
      const reason = String.fromCharCode(...body.subarray(0, 256));
      if (reason.includes("in sync with leader")) return { refusal: "learnerNotReady" };
      return reason.includes("can only promote a learner member") ? { refusal: "memberNotLearner" } : undefined;
    });
  } catch (error) {
    return { refusal: error as Refusal };
  }
}
