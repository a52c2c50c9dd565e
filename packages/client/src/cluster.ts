/** Membership. Source: etcd client/v3/cluster.go. */

import { cluster } from "@etcd-ts/api";
import type {
  MemberAddResponse,
  MemberListResponse,
  MemberPromoteResponse,
  MemberRemoveResponse,
  MemberUpdateResponse,
} from "@etcd-ts/api/etcdserverpb";
import type { Caller, CallOptions, WithHeader } from "./caller.js";

const repeatable = { repeatable: true };
const once = { repeatable: false };

/** The service Cluster: members by their ids. Source: etcd rpc.proto, service Cluster. */
export class ClusterClient {
  readonly #caller: Caller;

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /** `linearizable: false` returns the contacted member's own list. Default true. */
  memberList(options: CallOptions & { readonly linearizable?: boolean } = {}): Promise<WithHeader<MemberListResponse>> {
    const { linearizable = true } = options;
    return this.#caller.unary(cluster.memberList, { linearizable }, repeatable, options);
  }

  /** Adds a member that is about to be started; a learner does not vote until it is promoted. */
  memberAdd(
    peerUrls: readonly string[],
    options: CallOptions & { readonly learner?: boolean } = {},
  ): Promise<WithHeader<MemberAddResponse>> {
    return this.#caller.unary(cluster.memberAdd, { peerUrls, isLearner: options.learner }, once, options);
  }

  /** Removes a member for good: its data directory cannot join again. */
  memberRemove(id: bigint, options: CallOptions = {}): Promise<WithHeader<MemberRemoveResponse>> {
    return this.#caller.unary(cluster.memberRemove, { id }, once, options);
  }

  /** Tells the cluster at which URLs the other members reach this one. */
  memberUpdate(
    id: bigint,
    peerUrls: readonly string[],
    options: CallOptions = {},
  ): Promise<WithHeader<MemberUpdateResponse>> {
    return this.#caller.unary(cluster.memberUpdate, { id, peerUrls }, once, options);
  }

  /** Makes a learner a voter. */
  memberPromote(id: bigint, options: CallOptions = {}): Promise<WithHeader<MemberPromoteResponse>> {
    return this.#caller.unary(cluster.memberPromote, { id }, once, options);
  }
}
