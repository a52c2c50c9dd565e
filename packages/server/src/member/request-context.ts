/** A call as the member sees it: who asks, and where it is told that there will be no answer. */

import type { Sender } from "@etcd-ts/store";
import type { Attempt } from "../consensus/proposals.js";
import type { Refusal } from "../refusal.js";
import type { Flow } from "../scheduler/fair-queue.js";

/** Who asks, as admission found out. What is written says so in its entry, so that all members judge it alike. */
export type Caller = Sender;

export interface RequestContext {
  /** Where it comes from, for the log; absent for what is no call. */
  readonly call?: { readonly path: string; readonly peer: { readonly address: string } };
  /** When its request was here: monotonic milliseconds. */
  readonly arrivedMs: number;
  /** At present: whom a token stands for may change while a call waits. Undefined: its token is not valid. */
  readonly caller: Caller | undefined;
  /** Who is charged for it; the member itself when absent. */
  readonly flow?: Flow;
  /** True once nobody waits for the answer any more. */
  readonly ended: boolean;
  /** Set while its write is proposed and has no result. It may then be applied although the call has ended. */
  isProposed?: boolean;
  /** @internal Set for a write with an id. */
  readonly attempt?: Attempt | undefined;
  /** Whether what clients have asked for and not yet taken leaves room for one more answer. */
  readonly hasRoom: boolean;
  /** Calls `goOn` once there is room, or refuses when that takes too long; `keptBytes` is what the request takes meanwhile. */
  waitForRoom(keptBytes: number, goOn: () => void): void;
  refuse(refusal: Refusal): void;
  /** The answer could not be made because of a bug. Nothing that is replicated depends on an answer. */
  failed(error: unknown): void;
  /** Called once if the call ends before it is answered; the latest callback counts. */
  onCancel(callback: () => void): void;
}
