/** etcdserverpb.Cluster. Source: etcd server/etcdserver/api/v3rpc/member.go, server/etcdserver/server.go. */

import { cluster } from "@etcd-ts/api";
import type { MemberInit } from "@etcd-ts/api/etcdserverpb";
import {
  addMemberChange,
  type Member as ClusterMember,
  type ConfChange,
  parseUrls,
  refuseAdd,
  refuseRemove,
  removeMemberChange,
  updateMemberChange,
} from "@etcd-ts/store";
import { tokenOf } from "../auth/authentication.js";
import type { ConfChangeCheck } from "../consensus/conf-changes.js";
import type { Member } from "../member/member.js";
import { type AskedMember, promoteMember } from "../member/promotion.js";
import type { Context } from "./context.js";
import { type Handlers, unary } from "./method.js";

export interface ClusterServiceOptions {
  readonly strictReconfigCheck: boolean;
  /** Without it, each member judges a new learner by its own limit. */
  readonly maxLearners?: number;
}

export function memberFields(member: ClusterMember): MemberInit {
  return {
    id: member.id,
    name: member.name,
    peerUrls: member.peerUrls,
    clientUrls: member.clientUrls,
    isLearner: member.isLearner,
  };
}

/** What the cluster service needs of the member. */
export type ClusterMemberPorts = AskedMember &
  Pick<Member, "connections" | "headerFields" | "newMemberId" | "requests">;

export function clusterServices(member: ClusterMemberPorts, options: ClusterServiceOptions): Handlers {
  const allMembers = (): MemberInit[] => member.membership.members().map(memberFields);

  /** Proposes a change and calls back once it is in force; the call's own deadline is the only one. */
  const change = (context: Context, proposed: ConfChange, done: () => void, strictCheck?: ConfChangeCheck): void => {
    const cancel = member.proposeConfChange(
      proposed,
      (outcome) => (outcome.kind === "refused" ? context.refuse(outcome.reason) : done()),
      options.strictReconfigCheck ? strictCheck : undefined,
    );
    context.onCancel(cancel);
  };

  return new Map([
    unary(cluster.memberList, (context, request, respond) => {
      const respondWithList = (): void => respond({ header: member.headerFields(0), members: allMembers() });
      if (request.linearizable) member.requests.confirm(context, respondWithList);
      else respondWithList();
    }),

    unary(cluster.memberAdd, (context, request, respond) => {
      const urls = parseUrls(request.peerUrls);
      if (urls.kind === "invalid") return context.refuse("memberBadURLs");
      const { isLearner } = request;
      const id = member.newMemberId(urls.urls);
      const added: ClusterMember = { id, peerUrls: urls.urls, isLearner, name: "", clientUrls: [] };
      change(
        context,
        addMemberChange(added, options.maxLearners),
        () => respond({ header: member.headerFields(0), member: memberFields(added), members: allMembers() }),
        () => refuseAdd(member.membership.members(), isLearner, member.connections),
      );
    }),

    unary(cluster.memberRemove, (context, { id }, respond) => {
      change(
        context,
        removeMemberChange(id),
        // A member may learn of its own removal from its peers, without applying it.
        () => respond({ header: member.headerFields(0), members: allMembers().filter((each) => each.id !== id) }),
        () => refuseRemove(member.membership.members(), id, member.connections),
      );
    }),

    unary(cluster.memberUpdate, (context, { id, peerUrls }, respond) => {
      // etcd takes what cannot be parsed, and its members crash on it.
      const urls = parseUrls(peerUrls);
      if (urls.kind === "invalid") return context.refuse("memberBadURLs");
      change(context, updateMemberChange(id, urls.urls), () => {
        respond({ header: member.headerFields(0), members: allMembers() });
      });
    }),

    unary(cluster.memberPromote, (context, { id }, respond) => {
      const promotion = { id, token: tokenOf(context.call) };
      const cancel = promoteMember(member, promotion, options, (result) => {
        if ("refusal" in result) context.refuse(result.refusal);
        else respond({ header: member.headerFields(0), members: result.members.map(memberFields) });
      });
      context.onCancel(cancel);
    }),
  ]);
}
