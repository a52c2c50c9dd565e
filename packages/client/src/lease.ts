/** Leases. Source: etcd client/v3/lease.go. */

import { EtcdError, errorSpecs, lease } from "@etcd-ts/api";
import type {
  LeaseGrantResponse,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseRevokeResponse,
  LeaseTimeToLiveResponse,
} from "@etcd-ts/api/etcdserverpb";
import { type Caller, type CallOptions, type CallRules, type WithHeader, withHeader } from "./caller.js";
import { abortReason, closedError, deadlineError, UnreachableError } from "./errors.js";
import { type KeepAlive, type KeepAliveOptions, KeepAliveStream } from "./keep-alive.js";
import { callRules, check, checkOptions, is, type Rules, saturated } from "./options.js";
import { isHalt, isUnresolved } from "./retry.js";

const repeatable = { repeatable: true };
const write = { repeatable: false, takesKey: true };
/**
 * The server chooses the id of a session's lease, and nobody else uses it. Where writes get no id, a repeat therefore only leaves an
 * unused lease to expire, or finds the lease gone.
 */
const sessionWrite = { repeatable: true, takesKey: true };
/** The pause before a failed renewal is retried. */
const retryMs = 25;
/** The most grants that one call makes, if each lease has expired before its response arrived. */
const grantsMax = 3;
const grantRules: Rules = { ...callRules, id: is.id };

/** The service Lease. TTLs are seconds. Source: etcd rpc.proto, service Lease. */
export class LeaseClient {
  readonly #caller: Caller;
  readonly #keepAlives: KeepAliveStream;

  constructor(caller: Caller, dialTimeoutMs: number) {
    this.#caller = caller;
    this.#keepAlives = new KeepAliveStream(caller, dialTimeoutMs);
  }

  /** Grants a lease of `ttl` seconds; the server may grant more. `id` 0 means that the server chooses. */
  async grant(
    ttl: number,
    options: CallOptions & { readonly id?: bigint } = {},
  ): Promise<WithHeader<LeaseGrantResponse>> {
    const { id, ...call } = checkOptions("grant", options, grantRules);
    return this.#grant({ ttl: saturated(check("the TTL", ttl, is.number)), id }, write, call);
  }

  /** @internal Grants a lease that only the SDK uses: that of a session, or of a write with a `ttl`. */
  grantForSession(ttl: number, options: CallOptions): Promise<WithHeader<LeaseGrantResponse>> {
    return this.#grant({ ttl: saturated(ttl) }, sessionWrite, options);
  }

  /** @internal Revokes a lease of `grantForSession`. It insists, because the session's locks are held until the lease ends. */
  async revokeForSession(id: bigint, options: CallOptions): Promise<void> {
    const timeLeft = this.#timeLeftOf(options);
    try {
      await this.#caller.unary(lease.leaseRevoke, { id }, sessionWrite, options);
    } catch (error) {
      if (!(error instanceof EtcdError) || !isUnresolved(error)) throw error;
      if ((await this.timeToLive(id, timeLeft())).ttl >= 0) await this.revoke(id, timeLeft());
    }
  }

  /** Returns a function that gives the options for a later step of a call that begins now. */
  #timeLeftOf(call: CallOptions): () => CallOptions {
    const { clock, timeoutMs } = this.#caller;
    const deadline = clock.now() + (call.timeoutMs ?? timeoutMs ?? Number.POSITIVE_INFINITY);
    return () => (Number.isFinite(deadline) ? { ...call, timeoutMs: Math.max(1, deadline - clock.now()) } : call);
  }

  async #grant(
    request: { readonly ttl: number; readonly id?: bigint | undefined },
    rules: CallRules,
    call: CallOptions,
  ): Promise<WithHeader<LeaseGrantResponse>> {
    const { clock, retriesWrites } = this.#caller;
    const timeLeft = this.#timeLeftOf(call);
    // An id that the program has chosen may have been revoked on purpose since, and may have another owner.
    const mayRefresh = retriesWrites && (request.id ?? 0n) === 0n;
    let sentAt = 0;
    const onSend = (nowMs: number): void => {
      sentAt = nowMs;
    };
    for (let options: CallOptions = call, grants = 1; ; options = timeLeft(), grants++) {
      const response = await this.#caller.unary(lease.leaseGrant, request, { ...rules, onSend }, options);
      // The response may be that of a much earlier attempt, whose lease has aged or expired since.
      if (mayRefresh && clock.now() - sentAt > (response.ttl * 1000) / 3) {
        const renewedAt = clock.now();
        const error = await this.keepAliveOnce(response.id, timeLeft()).then(
          () => undefined,
          (thrown: unknown) => thrown,
        );
        if (error === undefined) sentAt = renewedAt;
        else if (error instanceof EtcdError && error.reason === "leaseNotFound" && grants < grantsMax) continue;
      }
      this.#keepAlives.granted(response.id, sentAt + response.ttl * 1000);
      return response;
    }
  }

  /** Ends a lease and deletes its keys. */
  async revoke(id: bigint, options: CallOptions = {}): Promise<WithHeader<LeaseRevokeResponse>> {
    return this.#caller.unary(lease.leaseRevoke, { id: checkId(id) }, write, options);
  }

  /** Reports the seconds that a lease has left. `ttl` is −1 if there is no such lease. */
  async timeToLive(
    id: bigint,
    options: CallOptions & { readonly keys?: boolean } = {},
  ): Promise<WithHeader<LeaseTimeToLiveResponse>> {
    return this.#caller.unary(lease.leaseTimeToLive, { id: checkId(id), keys: options.keys }, repeatable, options);
  }

  /** Lists all leases. */
  list(options: CallOptions = {}): Promise<WithHeader<LeaseLeasesResponse>> {
    return this.#caller.unary(lease.leaseLeases, {}, repeatable, options);
  }

  /** Renews a lease once. Rejects with `leaseNotFound` when it is gone. */
  async keepAliveOnce(id: bigint, options: CallOptions = {}): Promise<WithHeader<LeaseKeepAliveResponse>> {
    const leaseId = checkId(id);
    const { signal, timeoutMs = this.#caller.timeoutMs } = options;
    const deadline = timeoutMs === undefined ? undefined : this.#caller.clock.now() + timeoutMs;
    for (;;) {
      const remainingMs = deadline === undefined ? undefined : deadline - this.#caller.clock.now();
      if (remainingMs !== undefined && remainingMs <= 0) throw deadlineError();
      try {
        return await this.#renewOnce(leaseId, { ...options, timeoutMs: remainingMs });
      } catch (error) {
        const { length } = this.#caller.transport.endpoints;
        const mayPass = error instanceof EtcdError && !isHalt(error, length) && !(error instanceof UnreachableError);
        if (!mayPass || this.#caller.closing.aborted) throw error;
        await this.#caller.sleep(retryMs, signal);
        if (signal?.aborted === true) throw abortReason(signal);
      }
    }
  }

  /** Renews a lease for as long as it is wanted; all leases of the client share one stream. */
  keepAlive(id: bigint, options: KeepAliveOptions = {}): KeepAlive {
    return this.#keepAlives.start(checkId(id), options);
  }

  /** Stops all keepalives; the leases run out by themselves. */
  close(): void {
    this.#keepAlives.close(closedError());
  }

  async #renewOnce(id: bigint, options: CallOptions): Promise<WithHeader<LeaseKeepAliveResponse>> {
    for await (const response of this.#caller.serverStream(lease.leaseKeepAlive, { id }, options)) {
      if (response.ttl <= 0) throw new EtcdError(errorSpecs.leaseNotFound);
      this.#keepAlives.forget(id);
      return withHeader(response);
    }
    throw new EtcdError({ code: 14, message: "the keepalive stream ended without a response" });
  }
}

function checkId(id: bigint): bigint {
  return check("the lease", id, is.id);
}
