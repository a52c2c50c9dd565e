/** Leases that are granted at once and renewed by themselves. */

import { EventEmitter } from "node:events";
import { isEtcdError } from "@etcd-ts/api";
import type { KeepAlive } from "../../keep-alive.js";
import { PutBuilder } from "./builder.js";
import type { CallOptions, ICallable, IDuplexStream } from "./calls.js";
import { fromMessage } from "./convert.js";
import { emit } from "./emit.js";
import { type TwoWay, twoWay } from "./enums.js";
import { castGrpcError, type EtcdError, EtcdLeaseInvalidError, GRPCUnavailableError } from "./errors.js";
import { type ILeaseKeepAliveRequest, type ILeaseKeepAliveResponse, KVClient, LeaseClient } from "./gen/rpc.js";
import type { Prefix } from "./keys.js";
import type { ConnectionPool } from "./pool.js";

export const LeaseState: TwoWay<{ Pending: 0; Alive: 1; Revoked: 2 }> = twoWay({ Pending: 0, Alive: 1, Revoked: 2 });
/** A value of `LeaseState`. */
export type LeaseState = (typeof LeaseState)[keyof typeof LeaseState];

export interface ILeaseOptions extends CallOptions {
  /** Whether the lease is renewed until it is revoked or released. Default true. */
  autoKeepAlive?: boolean | undefined;
}

interface LeaseEvents {
  /** Etcd has ended the lease, it may have ended because etcd could not be reached, or it was never granted. */
  lost: (error: EtcdError) => void;
  /** A renewal was sent. */
  keepaliveFired: () => void;
  keepaliveSucceeded: (response: ILeaseKeepAliveResponse) => void;
  /** The connection for renewals is lost, and is made again; the lease may still be there. */
  keepaliveFailed: (error: Error) => void;
  /** The connection for renewals is there. */
  keepaliveEstablished: () => void;
}

/** A lease of `ttl` seconds. */
export class Lease extends EventEmitter {
  readonly #pool: ConnectionPool;
  readonly #namespace: Prefix;
  readonly #client: LeaseClient;
  readonly #options: CallOptions;
  readonly #id: Promise<string>;
  #state: LeaseState = LeaseState.Pending;
  #keepAlive: KeepAlive | undefined;

  /** Throws RangeError for less than a second. */
  constructor(pool: ConnectionPool, namespace: Prefix, ttl: number, options: ILeaseOptions = {}) {
    super();
    const { autoKeepAlive = true, deadline: _once, ...rest } = options;
    if (!(ttl >= 1)) throw new RangeError(`The TTL in an etcd lease must be at least 1 second. Got: ${ttl}`);
    this.#pool = pool;
    this.#namespace = namespace;
    // The server chooses the id, so a repeat only leaves an unused lease to expire, or finds the lease gone.
    this.#client = new LeaseClient(pool.repeating);
    this.#options = rest;
    this.#id = this.#grant(ttl, options, autoKeepAlive);
    // A caller that does not await the grant learns of its failure from the `lost` event.
    this.#id.catch((error: unknown) => this.#lose(error));
  }

  get state(): LeaseState {
    return this.#state;
  }

  /** The lease's ID in decimal, as soon as it is granted; rejects when it cannot be. */
  grant(): Promise<string> {
    return this.#id;
  }

  /** Ends the lease and deletes its keys. */
  async revoke(options: CallOptions = this.#options): Promise<void> {
    this.release();
    const id = await this.#id.catch(() => undefined);
    if (id === undefined) return;
    try {
      await this.#client.leaseRevoke({ ID: id }, options);
    } catch (error) {
      if (!(error instanceof EtcdLeaseInvalidError)) throw error;
    }
  }

  /** Stops renewing the lease, which then expires by itself. */
  release(): void {
    this.#state = LeaseState.Revoked;
    this.#keepAlive?.stop();
  }

  /** Writes a key that is attached to the lease. */
  put(key: string | Buffer): PutBuilder {
    const callable: ICallable = {
      exec: (service, method, params, options) => this.#watched(this.#pool.exec(service, method, params, options)),
      openStream: (...call) => this.#pool.openStream(...call),
    };
    return new PutBuilder(new KVClient(callable), this.#namespace, key).lease(this.grant());
  }

  /** Renews the lease now. */
  async keepaliveOnce(options: CallOptions = this.#options): Promise<ILeaseKeepAliveResponse> {
    const id = await this.grant();
    const stream = await this.#client.leaseKeepAlive(options);
    const response = await firstResponse(stream, id);
    if (response.TTL !== "0") return response;
    return this.#watched(Promise.reject(new EtcdLeaseInvalidError(id)));
  }

  /** Returns true once the lease is known to be lost, or is no longer wanted. */
  revoked(): boolean {
    return this.#state === LeaseState.Revoked;
  }

  override on<E extends keyof LeaseEvents>(event: E, handler: LeaseEvents[E]): this {
    return super.on(event, handler);
  }

  async #grant(ttl: number, options: CallOptions, autoKeepAlive: boolean): Promise<string> {
    const { clock } = this.#pool.caller;
    const sentAt = clock.now();
    const { ID: id } = await this.#client.leaseGrant({ TTL: ttl }, options);
    if (this.revoked()) return id;
    this.#state = LeaseState.Alive;
    if (!autoKeepAlive || this.#pool.isMocked) return id;
    this.#pool.keepAlives.granted(BigInt(id), sentAt + ttl * 1000);
    // Start renewing later, so that a caller that awaits the grant can still listen for the first renewal.
    setImmediate(() => this.#renew(BigInt(id)));
    return id;
  }

  #renew(id: bigint): void {
    if (this.revoked()) return;
    const renewal = this.#pool.keepAlives.start(
      id,
      {},
      {
        onOpen: () => emit(this, "keepaliveEstablished"),
        onSend: () => emit(this, "keepaliveFired"),
        onFailure: (error) => emit(this, "keepaliveFailed", error instanceof Error ? castGrpcError(error) : error),
      },
    );
    this.#keepAlive = renewal;
    void this.#follow(renewal);
  }

  async #follow(renewal: KeepAlive): Promise<void> {
    try {
      for await (const response of renewal)
        emit(this, "keepaliveSucceeded", fromMessage("etcdserverpb.LeaseKeepAliveResponse", response));
    } catch (error) {
      // The client was closed, so the lease is released and not reported as lost.
      if (this.#pool.caller.closing.aborted) return this.release();
      const isEnded = isEtcdError(error) && error.cause === undefined;
      const why = "We lost connection to etcd and our lease has expired.";
      this.#lose(new EtcdLeaseInvalidError(isEnded ? String(renewal.leaseId) : why));
    }
  }

  /** The lease is lost when a call says so. */
  async #watched<T>(call: Promise<T>): Promise<T> {
    try {
      return await call;
    } catch (error) {
      if (error instanceof EtcdLeaseInvalidError) this.#lose(error);
      throw error;
    }
  }

  #lose(error: unknown): void {
    this.release();
    emit(this, "lost", error);
  }
}

type RenewalStream = IDuplexStream<ILeaseKeepAliveRequest, ILeaseKeepAliveResponse>;

function firstResponse(stream: RenewalStream, id: string): Promise<ILeaseKeepAliveResponse> {
  return new Promise((resolve, reject) => {
    stream.on("data", (response) => {
      resolve(response);
      stream.end();
    });
    stream.on("error", reject);
    stream.on("end", () => reject(new GRPCUnavailableError("the keepalive stream ended without a response")));
    stream.write({ ID: id });
  });
}
