/** The part of the member that the handlers of the KV service use. */

import type { ServerCall } from "@etcd-ts/grpc";
import type { Mvcc } from "@etcd-ts/store";
import type { Clock } from "../env.js";
import type { MemberHeaders } from "../member/member-headers.js";
import type { Requests } from "../member/requests.js";
import type { BufferedBackend } from "../storage/backend/buffered-backend.js";

export interface KvMember {
  readonly clock: Clock;
  readonly mvcc: Pick<
    Mvcc,
    "counts" | "currentRevision" | "fetch" | "get" | "hasMoreKeys" | "pieces" | "range" | "startRange" | "startRead"
  >;
  readonly headers: Pick<MemberHeaders, "parts">;
  readonly requests: Pick<Requests, "write" | "read" | "readLong" | "confirm" | "checkInSlices" | "refusesEarly">;
  readonly backend: Pick<BufferedBackend, "flush">;
  readonly onTxnRan?: ((call: ServerCall, succeeded: boolean) => void) | undefined;
}
