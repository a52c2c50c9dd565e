/** The members of the cluster, as each of them knows it. */

import { formatId } from "../basics/format.js";
import type { Api, WithHeader } from "../gateway/api.js";
import type { RequestOptions } from "../gateway/gateway.js";

export interface ClusterMember {
  /** Decimal digits. */
  readonly id: string;
  /** Empty until it has started. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

interface WireMembers extends WithHeader {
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

function readMember(member: NonNullable<WireMembers["members"]>[number]): ClusterMember {
  return {
    id: member.ID ?? "0",
    name: member.name ?? "",
    peerUrls: member.peerURLs ?? [],
    clientUrls: member.clientURLs ?? [],
    isLearner: member.isLearner === true,
  };
}

/** Its name, or what stands for it before it has one. */
export function nameOf(member: ClusterMember): string {
  return member.name || (member.peerUrls[0] ?? formatId(member.id));
}

/**
 * Where its console is, if it is one of ours. Members say themselves where they are, so only what a browser opens as a
 * page is taken.
 */
export function consoleOf({ clientUrls }: ClusterMember): string | undefined {
  const url = clientUrls.find((each) => /^https?:\/\//.test(each));
  return url === undefined ? undefined : `${url.replace(/\/$/, "")}/console/`;
}
