/** An admitted call: its caller, the call itself, and the ways to end it without a result. */

import type { ServerCall } from "@etcd-ts/grpc";
import { type Authentication, type Credentials, clientName, renewedSender } from "../auth/authentication.js";
import type { Attempt } from "../consensus/proposals.js";
import type { Logger } from "../env.js";
import type { Caller, RequestContext } from "../member/request-context.js";
import type { ClientLimit } from "../refusal.js";
import { limitOf, type Refusal } from "../refusal.js";
import type { Flow } from "../scheduler/fair-queue.js";
import { isDamage } from "../storage/checksums/damage.js";
import { flowHeader, flowOfPeer } from "./flow.js";
import { internalError, statusOf } from "./status.js";

export interface ContextMember {
  readonly authentication: Pick<Authentication, "callerOf" | "permissions">;
  readonly logger: Logger;
  /** It is absent where nobody can leave responses unread. */
  readonly room?: ResponseBudget | undefined;
}

/** The response budget that is left beside the responses that clients have not read yet. */
export interface ResponseBudget {
  hasRoomFor(call: ServerCall): boolean;
  /** Calls `goOn` once there is room, or `refuse`; neither when the call has ended by then. */
  waitForRoom(
    call: ServerCall,
    keptBytes: number,
    then: { readonly goOn: () => void; readonly refuse: () => void },
  ): void;
  /** The call is refused with `message`, because of a limit. */
  reportRefusal(call: ServerCall, limit: ClientLimit, message: string): void;
}

export class Context implements RequestContext {
  readonly call: ServerCall;
  isProposed = false;
  isLetIn: boolean;
  attempt: Attempt | undefined = undefined;
  readonly #member: ContextMember;
  readonly #credentials: Credentials;
  /** The caller, as `identify` found it; it holds while the permissions are still these. */
  #identified: Caller | undefined;
  #permissions = -1;

  /** `credentials` identify the caller. By default they are those of the call. */
  constructor(call: ServerCall, member: ContextMember, credentials: Credentials = call) {
    this.call = call;
    this.isLetIn = call.isScreened === true;
    this.#member = member;
    this.#credentials = credentials;
  }

  /**
   * Identifies the caller of a unary call, and caches the result until users or roles change. Returns false if that
   * cannot be done synchronously.
   */
  identify(): boolean {
    const { authentication } = this.#member;
    this.#identified = authentication.callerOf(this.#credentials);
    if (this.#identified === undefined) return false;
    this.#permissions = authentication.permissions;
    return true;
  }

  get caller(): Caller | undefined {
    const { authentication } = this.#member;
    return this.#permissions === authentication.permissions
      ? this.#identified
      : authentication.callerOf(this.#credentials);
  }

  get renewedSender(): Caller | undefined {
    return renewedSender(this.caller, this.#credentials);
  }

  /** See `clientName`. In the member's own calls it is that of the client for whom they are made. */
  get clientName(): string {
    return clientName(this.caller, this.#credentials);
  }

  get flow(): Flow {
    const name = this.clientName;
    if (name !== "") return name;
    // Only the member's own calls have separate credentials, and only they may name a flow.
    return (this.#credentials === this.call ? undefined : this.call.header(flowHeader)) ?? flowOfPeer(this.call.peer);
  }

  get arrivedMs(): number {
    return this.call.arrivedMs;
  }

  get timeoutMs(): number | undefined {
    return this.call.timeoutMs;
  }

  get startedMs(): number | undefined {
    return this.call.startedMs;
  }

  get ended(): boolean {
    return this.call.ended;
  }

  /**
   * A call without a deadline keeps the member's timeout, as in etcd. So does an attempt with a position, because its client sends
   * it again, perhaps to a member that has a leader.
   */
  get awaitsElection(): boolean {
    const { call, attempt } = this;
    if (call.ended || call.timeoutMs === undefined || call.header("hasleader") === "true") return false;
    return attempt === undefined || attempt.id.positionIndex === 0;
  }

  get hasRoom(): boolean {
    const { room } = this.#member;
    return room === undefined || room.hasRoomFor(this.call);
  }

  waitForRoom(keptBytes: number, goOn: () => void): void {
    const guarded = (): void => {
      try {
        goOn();
      } catch (error) {
        this.failed(error);
      }
    };
    const refuse = (): void => this.call.end(statusOf("requestTooManyRequests"));
    this.#member.room?.waitForRoom(this.call, keptBytes, { goOn: guarded, refuse });
  }

  refuse(refusal: Refusal, notBeforeMs?: number): void {
    const status = statusOf(refusal);
    const limit = limitOf(refusal);
    if (limit !== undefined) this.#member.room?.reportRefusal(this.call, limit, status.message);
    if (notBeforeMs === undefined || this.call.endLater === undefined) this.call.end(status);
    else this.call.endLater(status, notBeforeMs);
  }

  failed(error: unknown): void {
    // The quarantine has logged it.
    if (isDamage(error)) return this.refuse("corrupt");
    const stack = error instanceof Error ? error.stack : undefined;
    this.#member.logger.log("error", "a call ended with an internal error", {
      method: this.call.path,
      error: String(error),
      stack,
    });
    this.call.end(internalError);
  }

  onCancel(callback: () => void): void {
    this.call.onCancel(callback);
  }
}
