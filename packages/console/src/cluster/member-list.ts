/** The members of the cluster, as each of them knows it. */

import type { ClusterMember } from "@etcd-ts/api";
import type { Api, WithHeader } from "../gateway/api.js";
import type { RequestOptions } from "../gateway/gateway.js";

export { type ClusterMember, nameOf } from "@etcd-ts/api";

export interface WireMembers extends WithHeader {
  readonly members?: readonly {
    readonly ID?: string;
    readonly name?: string;
    readonly peerURLs?: readonly string[];
    readonly clientURLs?: readonly string[];
    readonly isLearner?: boolean;
  }[];
}

/** It needs no quorum. */
export async function readMembers(api: Api, options: RequestOptions): Promise<readonly ClusterMember[]> {
  const response = await api.gateway.call<WireMembers>("cluster/member/list", { linearizable: false }, options);
  return (response.members ?? []).map(readMember);
}

export function readMember(member: NonNullable<WireMembers["members"]>[number]): ClusterMember {
  return {
    id: member.ID ?? "0",
    name: member.name ?? "",
    peerUrls: member.peerURLs ?? [],
    clientUrls: member.clientURLs ?? [],
    isLearner: member.isLearner === true,
  };
}

/**
 * Where its console is, if it is one of ours. Members say themselves where they are, so only what a browser opens as a
 * page is taken.
 */
export function consoleOf({ clientUrls }: ClusterMember): string | undefined {
  const url = clientUrls.find((each) => /^https?:\/\//.test(each));
  return url === undefined ? undefined : `${url.replace(/\/$/, "")}/console/`;
}

export function servesTls({ members }: { readonly members: readonly ClusterMember[] }): boolean {
  return members.some(({ clientUrls }) => clientUrls.some((url) => /^(https|unixs):/.test(url)));
}
