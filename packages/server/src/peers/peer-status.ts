/**
 * Whether a peer is reachable, and since when, and what is counted of the traffic with it. All channels to a peer share
 * one status.
 *
 * Source: etcd server/etcdserver/api/rafthttp/peer_status.go.
 */

import type { Clock, Logger } from "../env.js";
import type { PeerMetrics } from "../metrics/member-metrics.js";
import { isUnsupportedPeer } from "../version.js";
import { batchesHeader, hexId, priorityIn, retriesHeader } from "./identity.js";

/** Two in each direction. */
const streamsPerPeer = 4;
/** Characters of a peer's version that are kept. */
const versionLengthMax = 32;

export class PeerStatus {
  readonly metrics: PeerMetrics;
  /** As the headers of the last stream said; undefined before the first. */
  supportsRetries: boolean | undefined;
  /** As the headers of the last stream said. */
  leaderPriority = 0;
  /** As the headers of the last stream said. */
  takesRenewalBatches = false;
  /** When a stream from the peer last delivered anything, in monotonic milliseconds. */
  heardAtMs: number = Number.NEGATIVE_INFINITY;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #id: bigint;
  readonly #becameActive: (() => void) | undefined;
  readonly #disconnected: (() => void) | undefined;
  #since: number | undefined;
  #openStreams = 0;
  #connectedSince: number | undefined;

  /** `disconnected` is called when the last open stream, in either direction, has closed. */
  constructor(
    clock: Clock,
    logger: Logger,
    id: bigint,
    metrics: PeerMetrics,
    becameActive?: () => void,
    disconnected?: () => void,
  ) {
    this.metrics = metrics;
    this.#clock = clock;
    this.#logger = logger;
    this.#id = id;
    this.#becameActive = becameActive;
    this.#disconnected = disconnected;
  }

  /** Monotonic milliseconds when it became active; undefined while it is not. */
  get activeSince(): number | undefined {
    return this.#since;
  }

  /** Monotonic milliseconds since when at least one stream has been open; undefined while none is. */
  get connectedSince(): number | undefined {
    return this.#connectedSince;
  }

  /** The peer's headers for a stream in either direction. */
  introduced(headers: Readonly<Record<string, string>>): void {
    this.supportsRetries = headers[retriesHeader] === "1";
    this.takesRenewalBatches = headers[batchesHeader] === "1";
    this.leaderPriority = priorityIn(headers);
    this.#noteVersion((headers["x-server-version"] ?? "").slice(0, versionLengthMax));
  }

  /** An unsupported peer keeps its streams, because the quorum may depend on it. */
  #noteVersion(version: string): void {
    if (version === this.metrics.serverVersion) return;
    this.metrics.serverVersion = version;
    if (!isUnsupportedPeer(version)) return;
    const message =
      "a peer runs etcd 3.5 or older, which cannot share a cluster with 3.7; upgrade it to Go etcd 3.6; see docs/operations/move.md";
    this.#logger.log("error", message, { "peer-id": hexId(this.#id), "peer-version": version });
  }

  streamOpened(): void {
    if (this.#openStreams++ === 0) this.#connectedSince = this.#clock.now();
  }

  streamClosed(): void {
    if (--this.#openStreams > 0) return;
    this.#connectedSince = undefined;
    this.#disconnected?.();
  }

  /**
   * A stream from the peer has delivered something. While all streams are open no request is sent, so nothing else
   * would make the peer active again after a request that failed late.
   */
  heard(): void {
    this.heardAtMs = this.#clock.now();
    if (this.#openStreams >= streamsPerPeer) this.activate();
  }

  activate(): void {
    if (this.#since !== undefined) return;
    this.#since = this.#clock.now();
    this.metrics.active = 1;
    this.#logger.log("info", "peer became active", { "peer-id": hexId(this.#id) });
    this.#becameActive?.();
  }

  deactivate(what: string, cause: string): void {
    if (this.#since !== undefined) {
      this.metrics.active = 0;
      this.metrics.disconnections++;
      this.#logger.log("warn", "peer became inactive (message send to peer failed)", {
        "peer-id": hexId(this.#id),
        error: `failed to ${what} (${cause})`,
      });
    }
    this.#since = undefined;
  }
}
