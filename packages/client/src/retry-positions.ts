/**
 * Finds out, for each connection, whether writes can be retried safely over it, and keeps the position that their attempts
 * carry. Go etcd and its proxy ignore the headers of a retry, and other proxies may rewrite them, so no write relies on them
 * before a member has confirmed their values on that very connection. See docs/internals/retries.md.
 */

import { EtcdError, kv, zeroByte } from "@etcd-ts/api";
import { retries } from "@etcd-ts/api/services";
import { GrpcError, type MetadataEntries, StatusCode, type UnaryRequest, unary } from "@etcd-ts/grpc";
import { Code } from "./errors.js";
import type { ClientClock, Connection } from "./transport.js";

export const keyHeader = "idempotency-key";
export const positionHeader = "retry-position";
/** Repeats the other two, for a proxy that rewrites them in writes and not in the call for a position. */
const checkHeader = "retry-check";

/** What a member has given for the writes over one connection. */
export interface RetryGrant {
  readonly position: string;
  /** Random; a key is this, a dot and a number. */
  readonly keyPrefix: string;
}

interface Path {
  /** It is undefined where writes cannot be retried. */
  grant: RetryGrant | undefined;
  /** After this time a write renews the grant in the background. After `usableUntilMs` it waits for the renewal. */
  freshUntilMs: number;
  usableUntilMs: number;
  fetching: Promise<RetryGrant | undefined> | undefined;
}

const freshMs = 2_000;
const usableMs = 60_000;
/**
 * This is longer than the default PING interval and timeout together, so that the transport finds a dead connection
 * first.
 */
const fetchTimeoutMs = 20_000;
/** As long as real values can be, and with each kind of character that they have. */
const samples = {
  sentKey: "AZaz09+/AZaz09+/.0123456789z",
  sentPosition: "0123456789abcdef.123456789012345.1234567890123456",
};
const sampleHeaders: MetadataEntries = [
  [keyHeader, samples.sentKey],
  [positionHeader, samples.sentPosition],
];

const request: UnaryRequest<RetryGrant | undefined> = {
  sizeBytes: retries.position.request.size(samples),
  write: (target, offset) => void retries.position.request.encode(samples, target, offset),
  decode: (message) => {
    const { position, keyPrefix, headersMatch } = retries.position.response.decode(message);
    return headersMatch && position !== "" ? { position, keyPrefix } : undefined;
  },
};

const localCount = { key: zeroByte, countOnly: true, serializable: true };
const localRead: UnaryRequest<void> = {
  sizeBytes: kv.range.request.size(localCount),
  write: (target, offset) => void kv.range.request.encode(localCount, target, offset),
  decode: () => {},
};

export class RetryPositions {
  readonly #clock: ClientClock;
  readonly #paths: WeakMap<Connection, Path> = new WeakMap();
  #keyCount = 0;

  constructor(clock: ClientClock) {
    this.#clock = clock;
  }

  /**
   * The grant of a connection; a promise when the server has to be asked first. That rejects with an unprocessed `GrpcError` when
   * no member is reached. `metadata` is sent along, for proxies that route or admit calls by it.
   */
  of(connection: Connection, metadata: MetadataEntries): RetryGrant | undefined | Promise<RetryGrant | undefined> {
    const path = this.#pathOf(connection);
    const now = this.#clock.now();
    if (now < path.freshUntilMs) return path.grant;
    if (path.fetching === undefined) {
      path.fetching = this.#fetch(connection, path, metadata).finally(() => {
        path.fetching = undefined;
      });
      // Only a write that waits for the grant needs to see a failure.
      path.fetching.catch(() => {});
    }
    return now < path.usableUntilMs ? path.grant : path.fetching;
  }

  /** Discards a connection's outdated grant, so that its next write waits for a new one. */
  expire(connection: Connection): void {
    const path = this.#pathOf(connection);
    path.freshUntilMs = Number.NEGATIVE_INFINITY;
    path.usableUntilMs = Number.NEGATIVE_INFINITY;
  }

  /** The headers of a new id. */
  nextId({ keyPrefix, position }: RetryGrant): MetadataEntries {
    const key = `${keyPrefix}.${(++this.#keyCount).toString(36)}`;
    return [
      [keyHeader, key],
      [positionHeader, position],
      [checkHeader, `${key} ${position}`],
    ];
  }

  #pathOf(connection: Connection): Path {
    let path = this.#paths.get(connection);
    if (path === undefined) {
      const never = Number.NEGATIVE_INFINITY;
      path = { grant: undefined, freshUntilMs: never, usableUntilMs: never, fetching: undefined };
      this.#paths.set(connection, path);
    }
    return path;
  }

  async #fetch(connection: Connection, path: Path, metadata: MetadataEntries): Promise<RetryGrant | undefined> {
    const options = { metadata: [...metadata, ...sampleHeaders], timeoutMs: fetchTimeoutMs };
    const ask = (): Promise<{ readonly message: RetryGrant | undefined }> =>
      unary(connection, retries.position.path, request, options);
    let keptMs = freshMs;
    try {
      const { message } = await ask().catch(async (error: unknown) => {
        if (!hasCode(error, Code.unavailable)) throw error;
        await this.#reachMember(connection, metadata);
        // If this fails like the first, a proxy refuses the method.
        return ask();
      });
      // One prefix for a connection keeps its keys on one of the server's counters.
      path.grant = message && { ...message, keyPrefix: path.grant?.keyPrefix ?? message.keyPrefix };
    } catch (error) {
      if (error instanceof GrpcError && isOutage(error)) {
        throw new GrpcError({ code: Code.unavailable, message: error.message, unprocessed: true });
      }
      path.grant = undefined;
      if (hasCode(error, StatusCode.unimplemented)) keptMs = usableMs;
    }
    path.freshUntilMs = this.#clock.now() + keptMs;
    // Without a grant, the next write waits for another response, unless the server does not implement the method.
    const staysUsable = path.grant !== undefined || keptMs === usableMs;
    path.usableUntilMs = path.freshUntilMs + (staysUsable ? usableMs - freshMs : 0);
    return path.grant;
  }

  /**
   * Rejects with an unprocessed error during an outage. A proxy reports one just as it does a method without a route, so this
   * uses a read. A member's refusal of the read also shows that it was reached.
   */
  async #reachMember(connection: Connection, metadata: MetadataEntries): Promise<void> {
    try {
      await unary(connection, kv.range.path, localRead, { metadata, timeoutMs: fetchTimeoutMs });
    } catch (error) {
      if (!hasCode(error, Code.unavailable) || new EtcdError(error).reason !== undefined) return;
      // The member may come back as a version without support.
      this.expire(connection);
      throw new GrpcError({ code: Code.unavailable, message: error.message, unprocessed: true });
    }
  }
}

/** A request above a size limit is unprocessed too, but it would fail again, and a smaller write need not. */
function isOutage(error: GrpcError): boolean {
  if (error.code === Code.deadlineExceeded) return true;
  return error.unprocessed && new EtcdError(error).reason !== "requestTooLarge";
}

function hasCode(error: unknown, code: number): error is GrpcError {
  return error instanceof GrpcError && error.code === code;
}
