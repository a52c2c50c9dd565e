/** A call as the member sees it: its caller, and how to refuse it. */

import type { Sender } from "@etcd-ts/store";
import type { Attempt } from "../consensus/proposals.js";
import type { Refusal } from "../refusal.js";
import type { Flow } from "../scheduler/fair-queue.js";
import type { SendingCall } from "./send-wait.js";

/** The caller, as admission identified it. A write carries it in its entry, so that all members judge it alike. */
export type Caller = Sender;

export interface RequestContext {
  /** Tells the log where the request comes from. It is absent for a request that is not a call. */
  readonly call?: { readonly path: string; readonly peer: { readonly address: string } } & SendingCall;
  /** The monotonic time at which the request arrived. */
  readonly arrivedMs: number;
  /** See `TimedCall`. */
  readonly timeoutMs?: number | undefined;
  readonly startedMs?: number | undefined;
  /** The current caller: a token's user may change while a call waits. Undefined if its token is not valid. */
  readonly caller: Caller | undefined;
  /** See `Writer`. */
  readonly renewedSender?: Caller | undefined;
  /** The flow that is charged for it; the member's own if absent. */
  readonly flow?: Flow;
  /** It is true once the client no longer waits for the response. */
  readonly ended: boolean;
  /** It is set while its write is proposed and has no result. It may then be applied although the call has ended. */
  isProposed?: boolean;
  /** It is set once the overload rule has let its write in, so that the rule is asked only once. */
  isLetIn?: boolean;
  /** It is set for a write with an id. */
  readonly attempt?: Attempt | undefined;
  /** See `Writer`. */
  readonly awaitsElection?: boolean;
  /** Whether the response budget allows one more response. */
  readonly hasRoom: boolean;
  /**
   * Calls `goOn` once the response budget allows, or refuses if that takes too long. `keptBytes` is the request's
   * memory meanwhile.
   */
  waitForRoom(keptBytes: number, goOn: () => void): void;
  /** See `TimedCall` for `notBeforeMs`. */
  refuse(refusal: Refusal, notBeforeMs?: number): void;
  /** The response could not be built because of a bug. Nothing that is replicated depends on a response. */
  failed(error: unknown): void;
  /** Called once if the call ends before its response; the latest callback counts. */
  onCancel(callback: () => void): void;
}
