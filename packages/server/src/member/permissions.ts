/** Whether a caller may read, and whether it may use the keys of leases. Writes are judged when they are applied. */

import type { Reason } from "@etcd-ts/api";
import type { Access, Budget, Task } from "@etcd-ts/store";
import { memberFlow } from "../scheduler/fair-queue.js";
import { runSlices, unitSlices } from "../scheduler/slices.js";
import type { Read } from "./read.js";
import type { Caller, RequestContext } from "./request-context.js";
import type { RequestPorts } from "./request-ports.js";

/** Keys that are attached to leases: these, or all of one lease or of several. */
export type LeasedKeys =
  | { readonly keys: readonly string[] }
  | { readonly lease: bigint }
  | { readonly leases: (budget: Budget) => Task<readonly bigint[]> };

type PermissionPorts = Pick<RequestPorts, "auth" | "lessor" | "scheduler">;

export class Permissions {
  readonly #ports: PermissionPorts;

  constructor(ports: PermissionPorts) {
    this.#ports = ports;
  }

  /** Why the requester may not do what `read` does; undefined while authentication is off. */
  refusal({ caller }: Pick<RequestContext, "caller">, read: Pick<Read, "refusal">): Reason | undefined {
    const { auth } = this.#ports;
    if (!auth.isEnabled) return undefined;
    return caller === undefined ? "invalidAuthToken" : read.refusal(auth, caller);
  }

  /**
   * Judges a read again after users or roles have changed, since it began or since its token was made. A JWT is then
   * old, which is reported even if the read needs no permission.
   */
  renew(requester: Pick<RequestContext, "caller">, read: Pick<Read, "refusal">): Reason | undefined {
    return this.refusal(requester, {
      refusal: (auth, caller) => (this.#isOutdated(caller) ? "authOldRevision" : read.refusal(auth, caller)),
    });
  }

  #isOutdated({ authRevision }: Caller): boolean {
    return authRevision < this.#ports.auth.revision;
  }

  /** Why the requester may not do what needs any user, or root. */
  refusalTo(requester: Pick<RequestContext, "caller">, access: "user" | "root"): Reason | undefined {
    return this.refusal(requester, {
      refusal: (auth, caller) => (access === "root" ? auth.refuseAdmin(caller) : auth.refuseStranger(caller)),
    });
  }

  /**
   * Calls `done` if the requester may read, or write, all these keys of leases; otherwise refuses it. Works in
   * slices: leases may have any number of keys.
   */
  whenKeysAllowed(requester: RequestContext, access: Access, asked: LeasedKeys, done: () => void): void {
    if (!this.#ports.auth.isEnabled) return done();
    // The check reads users and roles, which may be damaged, and it may begin in deferred work.
    guard(requester, () => this.#checkKeys(requester, access, asked, done));
  }

  #checkKeys(requester: RequestContext, access: Access, asked: LeasedKeys, done: () => void): void {
    const { auth, scheduler } = this.#ports;
    const { caller } = requester;
    if (caller !== undefined && auth.refuseAdmin(caller) === undefined) return done();
    const stranger = this.refusalTo(requester, "user");
    if (stranger !== undefined || caller === undefined) return requester.refuse(stranger ?? "invalidAuthToken");
    const judge = unitSlices((budget) => this.#judgeKeys(requester, { caller, access, asked }, budget));
    const queue = scheduler.queues.bulk.of(requester.flow ?? memberFlow);
    runSlices({ defer: (slice) => queue.defer(() => guard(requester, slice)) }, judge, ({ refusal }) => {
      if (requester.ended) return;
      if (refusal === undefined) done();
      // A certificate or a simple token has a later auth revision now.
      else if (refusal === "authOldRevision" && requester.caller?.authRevision !== caller.authRevision)
        this.whenKeysAllowed(requester, access, asked, done);
      else requester.refuse(refusal);
    });
  }

  /** Each renewal comes here. A generator that is a closure would cost V8 a new prototype and hidden class each time. */
  *#judgeKeys(
    requester: RequestContext,
    { caller, access, asked }: { readonly caller: Caller; readonly access: Access; readonly asked: LeasedKeys },
    budget: Budget,
  ): Task<{ readonly refusal: Reason | undefined }> {
    const { auth, lessor } = this.#ports;
    const { revision } = auth;
    if ("keys" in asked) return { refusal: yield* auth.refuseKeysTask(caller, access, asked.keys, budget) };
    for (const id of "lease" in asked ? [asked.lease] : yield* asked.leases(budget)) {
      if (--budget.left <= 0) yield;
      const refusal = auth.refuseLease(caller, access, id, lessor);
      if (refusal !== undefined || requester.ended) return { refusal };
    }
    return { refusal: auth.revision === revision ? undefined : "authOldRevision" };
  }
}

/** An exception in `work` ends the call, and not the member. */
function guard(requester: RequestContext, work: () => void): void {
  try {
    work();
  } catch (error) {
    requester.failed(error);
  }
}
