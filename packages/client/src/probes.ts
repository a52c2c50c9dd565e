/** The reads by which the client finds out whether a member serves calls. They are neither retried nor traced. */

import { cluster, kv, type Method, zeroByte } from "@etcd-ts/api";
import { type MetadataEntries, type UnaryRequest, unary } from "@etcd-ts/grpc";
import { failureOf, isServed } from "./retry.js";
import type { ReadKind } from "./stall-check.js";
import type { Tokens } from "./tokens.js";
import type { Connection } from "./transport.js";

export const requireLeaderEntry: readonly [string, string] = ["hasleader", "true"];
/**
 * This is longer than the default PING interval and timeout together, so that a probe lets the transport find a dead
 * connection.
 */
const probeTimeoutMs = 20_000;

export class Probes {
  readonly #tokens: Tokens;

  constructor(tokens: Tokens) {
    this.#tokens = tokens;
  }

  /**
   * A linearizable read, which a member cannot serve while it applies no writes. It lists the members, because no
   * quota limits that call, and every user may make it. Without `linearizable`, it shows only that the member responds.
   */
  servesRead(connection: Connection, { linearizable }: ReadKind, metadata: MetadataEntries = []): Promise<boolean> {
    return this.#check(connection, cluster.memberList, { linearizable }, metadata).then(() => true, isServed);
  }

  /** A linearizable read, which a member cannot serve while it is cut off from the leader. */
  isCurrent(connection: Connection): Promise<boolean> {
    return this.#check(connection, kv.range, { key: zeroByte, countOnly: true }, []).then(
      () => true,
      // A permission or a quota may have refused the read before the member had to be current.
      (error) => isServed(error) && this.servesRead(connection, { linearizable: true }),
    );
  }

  async #check<Request, RequestInit, Response, ResponseInit>(
    connection: Connection,
    method: Method<Request, RequestInit, Response, ResponseInit>,
    request: RequestInit,
    metadata: MetadataEntries,
  ): Promise<void> {
    const wire: UnaryRequest<void> = {
      sizeBytes: method.request.size(request),
      write: (target, offset) => void method.request.encode(request, target, offset),
      decode: () => {},
    };
    const carried = this.#tokens.metadata;
    const options = { metadata: [...carried, requireLeaderEntry, ...metadata], timeoutMs: probeTimeoutMs };
    try {
      await unary(connection, method.path, wire, options);
    } catch (error) {
      // A program that only watches makes no other call that would replace an expired token.
      if (failureOf(error).error.reason === "invalidAuthToken") this.#tokens.renew(carried).catch(() => {});
      throw error;
    }
  }
}
