/**
 * All other members, as this one reaches them, and the requests they make of it: `/raft`, `/raft/stream/…`,
 * `/raft/snapshot`, `/raft/probing`.
 *
 * Raft tolerates loss, so nothing here is retried: a message that cannot be queued is dropped and reported.
 *
 * Source: etcd server/etcdserver/api/rafthttp/transport.go, http.go, probing_status.go.
 */

import { type Message, MessageType } from "@etcd-ts/raft";
import { paddedProbePath, probePaddingBytes } from "../cluster-report/link-test.js";
import type { ServedRequest } from "../env.js";
import { createPeerMetrics, type MemberMetrics, type PeerMetrics } from "../metrics/member-metrics.js";
import { serverVersion } from "../version.js";
import { readBody } from "./body.js";
import { batchesHeader, hexId, incompatibility, parseHexId, priorityHeaders, retriesHeader } from "./identity.js";
import { malformed, misdirected } from "./message-gate.js";
import { Peer, type PeerEnvironment, type StreamKind } from "./peer.js";
import { PeerStatus } from "./peer-status.js";
import { Pipeline } from "./pipeline.js";
import { refusesConnections } from "./port-probe.js";
import { probeResponse } from "./prober.js";
import { decodeRaftMessage } from "./raft-message.js";
import { UrlPicker } from "./url-picker.js";

/** A message over the pipeline is one append or smaller: the streams' own frame limit is the limit here too. */
const pipelineBodyBytesMax = 512 * 1024 * 1024;

export interface TransportOptions extends PeerEnvironment {
  readonly metrics: PeerEnvironment["metrics"] & Pick<MemberMetrics, "strangers">;
  /** How long a peer may take nothing of what is written to it; see `--raft-write-timeout`. */
  readonly writeTimeoutMs: number;
  /** Sends a snapshot message together with the database; see the snapshot sender. */
  sendSnapshot(message: Message, picker: UrlPicker, status: PeerStatus): void;
  /** The body of `/raft/snapshot`. */
  receiveSnapshot(request: ServedRequest): void;
}

/** Whoever knows the cluster's id can become a remote by naming itself. */
const remotesMax = 64;

/** A member that is not in the configuration yet: it can be answered, and no more. */
interface Remote {
  readonly pipeline: Pipeline;
  readonly picker: UrlPicker;
}

export class RaftTransport {
  readonly #options: TransportOptions;
  readonly #peers = new Map<bigint, Peer>();
  readonly #remotes = new Map<bigint, Remote>();
  /** The peer that was removed last, whose port may still be probed. */
  #removed: Peer | undefined;

  constructor(options: TransportOptions) {
    this.#options = options;
  }

  addPeer(id: bigint, urls: readonly string[]): void {
    if (this.#peers.has(id) || id === this.#options.local.memberId) return;
    const peer = new Peer(this.#options, id, urls);
    this.#peers.set(id, peer);
    peer.start();
    this.#options.logger.log("info", "started remote peer", { "remote-peer-id": hexId(id) });
  }

  updatePeer(id: bigint, urls: readonly string[]): void {
    this.#peers.get(id)?.picker.update(urls);
  }

  removePeer(id: bigint): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    this.#removed = peer;
    peer.stop();
    this.#peers.delete(id);
  }

  /** Replaces all peers, as after a snapshot. */
  setPeers(peers: ReadonlyMap<bigint, readonly string[]>): void {
    for (const id of [...this.#peers.keys()]) if (!peers.has(id)) this.removePeer(id);
    for (const [id, urls] of peers) {
      if (this.#peers.has(id)) this.updatePeer(id, urls);
      else this.addPeer(id, urls);
    }
  }

  addRemote(id: bigint, urls: readonly string[]): void {
    if (this.#peers.has(id) || this.#remotes.has(id) || id === this.#options.local.memberId) return;
    if (this.#remotes.size >= remotesMax) return;
    const { clock, logger, network, local, readTimeoutMs } = this.#options;
    const picker = new UrlPicker(urls);
    const pipeline = new Pipeline({
      network,
      local,
      picker,
      status: new PeerStatus(clock, logger, id, createPeerMetrics()),
      responseMsMax: readTimeoutMs,
      reportUnreachable: () => this.#options.reportUnreachable(id),
      removed: () => this.#options.removed(id),
    });
    this.#remotes.set(id, { pipeline, picker });
  }

  send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (message.to === 0n || this.#options.isRemoved(message.to)) continue;
      const peer = this.#peers.get(message.to);
      if (message.type === MessageType.snap) {
        if (peer !== undefined) this.#options.sendSnapshot(message, peer.picker, peer.status);
      } else if (peer === undefined) this.#remotes.get(message.to)?.pipeline.send(message);
      else peer.send(message);
    }
    for (const peer of this.#peers.values()) peer.flush();
  }

  /** Monotonic milliseconds since when a peer is reachable; undefined while it is not. */
  activeSince(id: bigint): number | undefined {
    return this.#peers.get(id)?.status.activeSince;
  }

  /** Monotonic milliseconds since when a stream with a peer has been open without a break; undefined while none is. */
  connectedSince(id: bigint): number | undefined {
    return this.#peers.get(id)?.status.connectedSince;
  }

  /** See `PeerTransport.supportsRetries`. */
  supportsRetries(id?: bigint): boolean | undefined {
    if (id !== undefined) return this.#peers.get(id)?.status.supportsRetries;
    for (const { status } of this.#peers.values()) if (status.supportsRetries === false) return false;
    return true;
  }

  /** See `Peer.redialIfSilent`. */
  redialIfSilent(id: bigint, waitMs: number): void {
    void this.#peers.get(id)?.redialIfSilent(waitMs);
  }

  takesRenewalBatches(id: bigint): boolean {
    return this.#peers.get(id)?.status.takesRenewalBatches === true;
  }

  /** See `PreferencePeers`. */
  priorityOf(id: bigint): number {
    return this.#peers.get(id)?.status.leaderPriority ?? 0;
  }

  /** See `PreferencePeers`. Unlike `activeSince`, it does not change when a single request fails. */
  hears(id: bigint): boolean {
    const { clock, readTimeoutMs } = this.#options;
    return clock.now() - (this.#peers.get(id)?.status.heardAtMs ?? Number.NEGATIVE_INFINITY) < readTimeoutMs;
  }

  /** The URLs at which a peer is dialled. */
  urlsOf(id: bigint): readonly string[] {
    return this.#peers.get(id)?.picker.urls ?? [];
  }

  /** Whether every URL of a peer refuses a new connection. */
  refusesConnections(id: bigint): Promise<boolean> {
    const { network, dialTimeoutMs } = this.#options;
    const urls = this.#removed?.id === id ? this.#removed.picker.urls : this.urlsOf(id);
    return refusesConnections(network, urls, dialTimeoutMs);
  }

  /** What is counted of the traffic with a peer; of others nothing is kept. */
  metricsOf(id: bigint): PeerMetrics {
    return this.#peers.get(id)?.status.metrics ?? createPeerMetrics();
  }

  peerIds(): readonly bigint[] {
    return [...this.#peers.keys()];
  }

  stop(): void {
    for (const peer of this.#peers.values()) peer.stop();
    for (const remote of this.#remotes.values()) remote.pipeline.stop();
    this.#peers.clear();
    this.#remotes.clear();
  }

  /** Serves a request if its path is the transport's; false when it is not. */
  handle(request: ServedRequest): boolean {
    const path = request.target.split("?")[0] ?? "";
    if (path === "/raft/probing") {
      const { clock, appliedIndex } = this.#options;
      request.respond(200, { "content-type": "application/json" }, probeResponse(clock.wallTime(), appliedIndex()));
    } else if (path === paddedProbePath) this.#handlePaddedProbe(request);
    else if (path === "/raft") this.#handlePipeline(request);
    else if (path === "/raft/snapshot") this.#handleSnapshot(request);
    else if (path.startsWith("/raft/stream/")) this.#handleStream(request, path);
    else return false;
    return true;
  }

  #handlePaddedProbe(request: ServedRequest): void {
    const { clock, readTimeoutMs } = this.#options;
    readBody(request, { clock, silenceMsMax: readTimeoutMs, bytesMax: probePaddingBytes }).then(
      () => request.respond(204, {}, ""),
      () => request.respond(400, { connection: "close" }, "error reading body\n"),
    );
  }

  #countStranger({ headers }: ServedRequest): void {
    const [memberId, clusterId] = [parseHexId(headers["x-server-from"]), parseHexId(headers["x-etcd-cluster-id"])];
    const { metrics, clock } = this.#options;
    if (memberId !== undefined && clusterId !== undefined)
      metrics.strangers.refused({ memberId, clusterId }, clock.now());
  }

  #refuse(request: ServedRequest, status: number, text: string, more: Readonly<Record<string, string>> = {}): void {
    this.#logRefusal(request, status, text);
    const headers = { ...this.#streamHeaders(), "content-type": "text/plain; charset=utf-8", ...more };
    request.respond(status, headers, `${text}\n`);
  }

  #logRefusal(request: ServedRequest, status: number, error: string): void {
    this.#options.logger.log("warn", "refused a request of a peer", {
      error,
      status,
      path: request.target,
      "remote-address": request.remoteAddress,
      "remote-member-id": request.headers["x-server-from"],
      "remote-server-version": request.headers["x-server-version"],
      "remote-cluster-id": request.headers["x-etcd-cluster-id"],
    });
  }

  #clusterHeader(): Record<string, string> {
    return { "x-etcd-cluster-id": hexId(this.#options.local.clusterId) };
  }

  /** Without a version, Go etcd takes this member for release 2.0, and ignores the status of the response. */
  #streamHeaders(): Record<string, string> {
    return { ...this.#clusterHeader(), "x-server-version": serverVersion };
  }

  /** The checks that all three kinds of requests begin with; false when the request was refused. */
  #admit(request: ServedRequest, method: "GET" | "POST"): boolean {
    if (request.method !== method) {
      request.respond(405, { allow: method, "content-type": "text/plain; charset=utf-8" }, "Method Not Allowed\n");
      return false;
    }
    const fault = incompatibility(request.headers, this.#options.local);
    if (fault === "cluster ID mismatch") this.#countStranger(request);
    if (fault !== undefined) this.#refuse(request, 412, fault);
    return fault === undefined;
  }

  #addRemoteFrom(request: ServedRequest): void {
    const id = parseHexId(request.headers["x-server-from"]);
    const urls = (request.headers["x-peerurls"] ?? "").split(",").filter((url) => url !== "");
    if (id !== undefined && urls.length > 0) this.addRemote(id, urls);
  }

  #handlePipeline(request: ServedRequest): void {
    if (!this.#admit(request, "POST")) return;
    this.#addRemoteFrom(request);
    const { clock, readTimeoutMs } = this.#options;
    readBody(request, { clock, silenceMsMax: readTimeoutMs, bytesMax: pipelineBodyBytesMax }).then(
      (body) => {
        let message: Message;
        try {
          message = decodeRaftMessage(body);
        } catch {
          return this.#refuse(request, 400, "error unmarshalling raft message");
        }
        const misdirection = misdirected(message, this.#options);
        if (misdirection !== undefined) return this.#respondForbidden(request, misdirection);
        const fault = malformed(message);
        if (fault !== undefined) return this.#refuse(request, 400, fault);
        this.metricsOf(message.from).receivedBytes += body.length;
        this.#options.received(message);
        request.respond(204, this.#clusterHeader(), "");
      },
      () => this.#refuse(request, 400, "error reading raft message", { connection: "close" }),
    );
  }

  #respondForbidden(request: ServedRequest, text: string): void {
    this.#logRefusal(request, 403, text);
    const headers = { ...this.#clusterHeader(), "content-type": "application/json" };
    request.respond(403, headers, JSON.stringify({ message: text }));
  }

  #handleSnapshot(request: ServedRequest): void {
    if (!this.#admit(request, "POST")) return;
    this.#addRemoteFrom(request);
    this.#options.receiveSnapshot(request);
  }

  #handleStream(request: ServedRequest, path: string): void {
    if (!this.#admit(request, "GET")) return;
    const kind = streamKind(path);
    if (kind === undefined) return this.#refuse(request, 404, "invalid path");
    const id = parseHexId(path.slice(path.lastIndexOf("/") + 1));
    if (id === undefined) return this.#refuse(request, 404, "invalid from");
    if (this.#options.isRemoved(id)) return this.#refuse(request, 410, "removed member");
    const peer = this.#peers.get(id);
    if (peer === undefined) {
      this.#addRemoteFrom(request);
      this.#countStranger(request);
      return this.#refuse(request, 404, "error sender not found");
    }
    if (parseHexId(request.headers["x-raft-to"]) !== this.#options.local.memberId) {
      return this.#refuse(request, 412, "to field mismatch");
    }
    peer.status.introduced(request.headers);
    const headers = {
      ...this.#streamHeaders(),
      [retriesHeader]: "1",
      [batchesHeader]: "1",
      ...priorityHeaders(this.#options.local),
    };
    peer.attach(kind, request.openBody(200, headers, this.#options.writeTimeoutMs));
  }
}

function streamKind(path: string): StreamKind | undefined {
  if (/^\/raft\/stream\/msgapp\/[^/]+$/.test(path)) return "append";
  return /^\/raft\/stream\/message\/[^/]+$/.test(path) ? "message" : undefined;
}
