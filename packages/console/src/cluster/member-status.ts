/** The status of the member that serves the page. It needs no quorum, but a token if authentication is enabled. */

import type { Api, WithHeader } from "../gateway/api.js";
import type { RequestOptions } from "../gateway/gateway.js";

export interface MemberStatus {
  readonly version: string;
  readonly memberId: string;
  /** "0" = the member knows of none. */
  readonly leaderId: string;
  readonly sizeBytes: number;
  readonly sizeInUseBytes: number;
  /** 0 = the member does not report it. */
  readonly quotaBytes: number;
  readonly errors: readonly string[];
}

interface WireStatus extends WithHeader {
  readonly version?: string;
  readonly dbSize?: string;
  readonly dbSizeInUse?: string;
  readonly dbSizeQuota?: string;
  readonly leader?: string;
  readonly errors?: readonly string[];
}

export async function readStatus(api: Api, options: RequestOptions): Promise<MemberStatus> {
  const sentAt = api.position.value;
  const status = await api.gateway.call<WireStatus>("maintenance/status", {}, options);
  api.noteHeader(status.header, sentAt);
  return {
    version: status.version ?? "",
    memberId: status.header?.member_id ?? "0",
    leaderId: status.leader ?? "0",
    sizeBytes: Number(status.dbSize ?? 0),
    sizeInUseBytes: Number(status.dbSizeInUse ?? 0),
    quotaBytes: Number(status.dbSizeQuota ?? 0),
    errors: status.errors ?? [],
  };
}
