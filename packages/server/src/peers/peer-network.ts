/**
 * All that goes between this member and the others: the transport of raft messages, the requests it makes of the leader
 * and those the others make of it. Assembled before the member exists, so the member is attached afterwards.
 */

import { emptyBytes, InternalField } from "@etcd-ts/api";
import type { Message } from "@etcd-ts/raft";
import type { Member as ClusterMember, MembershipEffect } from "@etcd-ts/store";
import type { Env, Listener, ServedRequest } from "../env.js";
import type { LeaseForwarding } from "../member/leases.js";
import type { Member } from "../member/member.js";
import type { PeerTransport, Promoted, Promotion } from "../member/member-parts.js";
import type { PreferencePeers } from "../member/preferred-leader.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import { serverVersion } from "../version.js";
import { Exclusion } from "./exclusion.js";
import { hexId, termHeader } from "./identity.js";
import { reportMisdirected } from "./leader-requests.js";
import { forwardLeases } from "./lease-forwarding.js";
import { postLocally } from "./local-post.js";
import { type EntryId, isCandidateBehind } from "./message-gate.js";
import { type EndpointPorts, PeerRoutes } from "./peer-routes.js";
import { exchangePreference } from "./preference-exchange.js";
import { forwardPromotion } from "./promotion-forwarding.js";
import { RaftTransport } from "./raft-transport.js";
import type { LeaseLookup } from "./renewal-forwarder.js";
import { restoreConflict, restoreHeader, restoreHeaders } from "./restore-id.js";
import { announceRowStreams, receiveSnapshot } from "./snapshot-receiver.js";
import { SnapshotSender } from "./snapshot-sender.js";

export interface PeerNetworkOptions {
  readonly env: Env;
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly advertisedUrls: readonly string[];
  readonly electionMs: number;
  readonly heartbeatMs: number;
  readonly leaderPriority: number;
  readonly requestTimeoutMs: number;
  /** Milliseconds that another member may send nothing, or take nothing, while it is waited for. */
  readonly readTimeoutMs: number;
  readonly writeTimeoutMs: number;
  readonly endpoints: Omit<EndpointPorts, "restoreId">;
  readonly metrics: MemberMetrics;
  readonly memberDirectory: string;
  /** With `--join`, the watch over the member's identity judges a peer's report of its removal. */
  readonly reportRemoval?: (() => void) | undefined;
  /** The member must stop: it was removed, or for the given reason. */
  removed(reason?: string): void;
}

/** Source: etcd server.go, stopWithDelay of a member that applied its own removal. */
const removedDelayMs = 1000;
const plainText = { "content-type": "text/plain; charset=utf-8" };
/** A longer wait would save few requests. */
const gatherMsMax = 20;
const versionTimeoutMs = 7000;
const versionBytesMax = 64 * 1024;

export class PeerNetwork implements PeerTransport {
  readonly leases: LeaseForwarding;
  /** Sees each request before the other routes; true when it has responded. */
  firstRoutes: { handle(request: ServedRequest): boolean } | undefined;
  readonly #options: PeerNetworkOptions;
  readonly #transport: RaftTransport;
  readonly #sender: SnapshotSender;
  readonly #lookup: LeaseLookup;
  readonly #listeners: Listener[] = [];
  #member: Member | undefined;
  #routes: PeerRoutes | undefined;
  #exclusion: Exclusion | undefined;
  readonly #silentAtStart = new Set<bigint>();
  /** See restore-id.ts. */
  restoreId: () => string | undefined = () => undefined;
  #requiredEntry: EntryId | undefined;
  #isFutureVoter: ((id: bigint) => boolean) | undefined;
  #ignoring: { test(message: Message): boolean; ignored(message: Message): void } | undefined;

  constructor(options: PeerNetworkOptions) {
    this.#options = options;
    // The member itself counts among those known.
    options.metrics.peer(hexId(options.memberId));
    const { clock, network, logger } = options.env;
    const local = {
      memberId: options.memberId,
      clusterId: options.clusterId,
      peerUrls: () => options.advertisedUrls,
      leaderPriority: options.leaderPriority,
      restoreId: () => this.restoreId(),
    };
    const { readTimeoutMs, writeTimeoutMs } = options;
    this.#sender = new SnapshotSender({
      clock,
      logger,
      network,
      local,
      compression: options.env.compression,
      silenceMsMax: writeTimeoutMs,
      removed: () => this.#removalReported(0n),
      isFutureVoter: (id) => this.#isFutureVoter?.(id) === true,
      // Go etcd raises its applied index only with an entry. Until one follows a snapshot that is over 5000 entries ahead, as
      // after every jump, it refuses its own proposals and never becomes ready. Reading the alarms is an entry without effect.
      // Source: etcd v3_server.go processInternalRaftRequestOnce.
      sentToGo: () => this.#member?.propose(InternalField.alarm, emptyBytes, () => {}),
    });
    this.#transport = new RaftTransport({
      clock,
      network,
      logger,
      local,
      // Source: etcd config.go peerDialTimeout.
      dialTimeoutMs: 1000 + options.electionMs,
      readTimeoutMs,
      writeTimeoutMs,
      metrics: options.metrics,
      received: (message) => {
        if (this.#isFutile(message) || this.#exclusion?.holds(message) === true) return;
        if (this.#ignoring?.test(message) === true) this.#ignoring.ignored(message);
        else this.#member?.receive(message);
      },
      becameActive: () => this.#member?.peerBecameActive(),
      disconnected: (id) => this.#member?.peerDisconnected(id),
      reportUnreachable: (id) => this.#member?.reportUnreachable(id),
      removed: (by) => this.#removalReported(by),
      dialled: (id, refusal) => {
        const isSettled = refusal === "removed" && this.#removalReported(id);
        this.#exclusion?.dialled(id, isSettled ? undefined : refusal);
      },
      isRemoved: (id) => this.#member?.membership.isRemoved(id) ?? false,
      appliedIndex: () => this.#member?.appliedIndex ?? 0,
      sendSnapshot: (message, picker, status) => {
        if (this.#member !== undefined) this.#sender.send(this.#member, message, picker, status);
      },
      receiveSnapshot: (request) => {
        if (this.#member === undefined) {
          return request.respond(500, { connection: "close" }, "server is not ready\n");
        }
        const metricsOf = (id: bigint) => this.#transport.metricsOf(id);
        receiveSnapshot(this.#member, { clock, logger, silenceMsMax: readTimeoutMs, metricsOf }, request);
      },
    });
    this.#lookup = this.#leaderLookup(options);
    this.leases = forwardLeases(this.#lookup);
  }

  #leaderLookup({ env, requestTimeoutMs, electionMs, heartbeatMs }: PeerNetworkOptions): LeaseLookup {
    return {
      clock: env.clock,
      network: {
        // What waited for an election may now be for this member, which need not be able to reach its own URL.
        post: (request) =>
          this.#member?.leader === this.#options.memberId
            ? postLocally(env.clock, request, (served) => this.#serve(served))
            : env.network.post(request),
      },
      requestTimeoutMs,
      term: () => this.#member?.term ?? 0,
      repeatAfterMs: 2 * electionMs,
      gatherMs: Math.min(heartbeatMs / 5, gatherMsMax),
      leaderTakesBatches: () => {
        const leader = this.#member?.leader ?? 0n;
        if (leader === this.#options.memberId) return true;
        return leader === 0n ? undefined : this.#transport.takesRenewalBatches(leader);
      },
      onLeaderChange: (listener) => this.#member?.onLeaderChange(listener),
      leaderUrls: () => {
        const member = this.#member;
        return member?.membership.member(member.leader)?.peerUrls ?? [];
      },
      misdirected: reportMisdirected(env),
      leaderHeaders: () => {
        const { clusterId = 0n, leader = 0n, term = 0 } = this.#member ?? {};
        return { "x-etcd-cluster-id": hexId(clusterId), "x-raft-to": hexId(leader), [termHeader]: String(term) };
      },
    };
  }

  get preference(): PreferencePeers {
    const { env, clusterId, electionMs: timeoutMs } = this.#options;
    const transport = this.#transport;
    return {
      priorityOf: (id) => transport.priorityOf(id),
      hears: (id) => transport.hears(id),
      exchange: (to, message) =>
        exchangePreference(env.network, { to, clusterId, urls: transport.urlsOf(to), timeoutMs, ...message }),
    };
  }

  /** Connects to the first peers known, by id, and serves the peer port. */
  async start(
    member: Member,
    firstPeers: ReadonlyMap<bigint, readonly string[]>,
    listenUrls: readonly string[],
  ): Promise<void> {
    const { env, endpoints, readTimeoutMs, memberDirectory, reportRemoval, removed } = this.#options;
    const isConnected = (id: bigint): boolean => this.connectedSince(id) !== undefined;
    this.#exclusion = new Exclusion({ env, member, memberDirectory, isConnected, stop: removed });
    // With `--join`, the check of the identity has asked the peers already.
    const isAwaited = (id: bigint): boolean => id !== member.memberId && !reportRemoval && !this.#silentAtStart.has(id);
    await this.#exclusion.start([...firstPeers.keys()].filter(isAwaited));
    this.#member = member;
    this.#routes = new PeerRoutes(member, { ...endpoints, restoreId: () => this.restoreId() }, readTimeoutMs);
    this.#watchLeader(member);
    for (const [id, peerUrls] of firstPeers) this.#transport.addPeer(id, peerUrls);
    for (const url of listenUrls) {
      this.#listeners.push(await this.#options.env.network.serve(url, (request) => this.#serve(request)));
      this.#options.env.logger.log("info", "serving peer traffic", { address: url });
    }
  }

  /** The peer has not responded to a request. If that was before the start, the first election does not wait for it again. */
  noteSilent(id: bigint): void {
    if (this.#member === undefined) this.#silentAtStart.add(id);
  }

  /** Connects to a member that the member table does not give an address for. */
  addPeer(id: bigint, peerUrls: readonly string[]): void {
    this.#transport.addPeer(id, peerUrls);
  }

  /** Dials a member at these URLs, until the member table changes them. */
  updatePeer(id: bigint, peerUrls: readonly string[]): void {
    this.#transport.updatePeer(id, peerUrls);
  }

  /** Until this member has applied the committed entry, it neither asks for votes nor gives one for a log without it. */
  requireOfCandidates(committed: EntryId | undefined): void {
    this.#requiredEntry = committed;
  }

  /** The messages that pass this test go to `ignored`, and not to Raft. */
  ignore(test: (message: Message) => boolean, ignored: (message: Message) => void): void {
    this.#ignoring = { test, ignored };
  }

  /** The learners that pass this test get their snapshots as promptly as voters. */
  expectVoters(test: (id: bigint) => boolean): void {
    this.#isFutureVoter = test;
  }

  send(messages: readonly Message[]): void {
    this.#transport.send(
      this.#requiredEntry === undefined ? messages : messages.filter((each) => !this.#isFutile(each)),
    );
  }

  membershipChanged(effect: MembershipEffect): void {
    switch (effect.kind) {
      case "memberAdded":
        return this.#transport.addPeer(effect.member.id, effect.member.peerUrls);
      case "memberUpdated":
        return this.#transport.updatePeer(effect.member.id, effect.member.peerUrls);
      case "memberRemoved":
        // The others must still learn that the removal is committed, which a leader that leaves is the only one to
        // know.
        if (effect.id === this.#options.memberId) this.#stopSoon();
        return this.#transport.removePeer(effect.id);
      case "learnerPromoted":
        return;
    }
  }

  membershipReplaced(members: readonly ClusterMember[]): void {
    const others = members.filter(({ id }) => id !== this.#options.memberId);
    this.#transport.setPeers(new Map(others.map(({ id, peerUrls }) => [id, peerUrls])));
  }

  promote(promotion: Promotion, done: (result: Promoted) => void): void {
    void forwardPromotion(this.#lookup, promotion).then(done);
  }

  activeSince(id: bigint): number | undefined {
    return this.#transport.activeSince(id);
  }

  connectedSince(id: bigint): number | undefined {
    return this.#transport.connectedSince(id);
  }

  supportsRetries(id?: bigint): boolean | undefined {
    return this.#transport.supportsRetries(id);
  }

  probe(id: bigint, done: (isRefused: boolean) => void): void {
    this.#transport.refusesConnections(id).then(done, () => done(false));
  }

  /** Server versions of all members, this one included; undefined for one that cannot be asked. */
  versions(): Promise<readonly (string | undefined)[]> {
    const members = this.#member?.membership.members() ?? [];
    return Promise.all(members.map(({ id, peerUrls }) => this.#versionOf(id, peerUrls)));
  }

  stop(): void {
    this.#exclusion?.stop();
    this.#sender.stop();
    this.#transport.stop();
    for (const listener of this.#listeners.splice(0)) {
      listener.close().catch((error: unknown) => {
        this.#options.env.logger.log("warn", "failed to close a peer listener", { error: String(error) });
      });
    }
  }

  /** A member without a leader forwards nothing, so dead streams from the leader would cost its clients their leases. */
  #watchLeader(member: Member): void {
    const { heartbeatMs } = this.#options;
    let last = member.leader;
    member.onLeaderChange(() => {
      if (member.leader === 0n) this.#transport.redialIfSilent(last, 2 * heartbeatMs);
      last = member.leader;
    });
  }

  /**
   * A member responds to the call that removes it before it stops. Returns false if the report has yet to be judged, which
   * `Exclusion` does when the peer repeats it to a stream.
   */
  #removalReported(by: bigint): boolean {
    const { memberId, reportRemoval } = this.#options;
    if (this.#member?.removalReported(by) === true) this.#stopSoon();
    else if (reportRemoval !== undefined || this.#member?.membership.isRemoved(memberId) === true) this.#removed();
    else return false;
    return true;
  }

  #removed(): void {
    (this.#options.reportRemoval ?? this.#options.removed)();
  }

  #stopSoon(): void {
    this.#options.env.clock.setTimer(removedDelayMs, () => this.#removed());
  }

  #isFutile(message: Message): boolean {
    const required = this.#requiredEntry;
    if (required === undefined) return false;
    if ((this.#member?.appliedIndex ?? 0) >= required.index) this.#requiredEntry = undefined;
    return isCandidateBehind(message, required);
  }

  #serve(request: ServedRequest): void {
    // No member is a browser: a page that is shown on this machine must not promote a learner or write to the log.
    if (request.headers["origin"] !== undefined) {
      const fields = { error: "it comes from a web page", status: 403, "remote-address": request.remoteAddress };
      this.#options.env.logger.log("warn", "refused a request of a peer", fields);
      return request.respond(403, plainText, "not for web pages\n");
    }
    const theirs = request.headers[restoreHeader];
    if (theirs !== undefined && restoreConflict(this.restoreId(), theirs) !== undefined) {
      const headers = { ...plainText, ...restoreHeaders(this.restoreId()), connection: "close" };
      return request.respond(
        412,
        { ...headers, "x-etcd-cluster-id": hexId(this.#options.clusterId) },
        "restore mismatch\n",
      );
    }
    if (this.#options.env.compression !== undefined && announceRowStreams(request)) return;
    if (this.firstRoutes?.handle(request) === true || this.#transport.handle(request)) return;
    if (this.#routes?.handle(request) === true) return;
    request.respond(404, plainText, "404 page not found\n");
  }

  async #versionOf(id: bigint, urls: readonly string[]): Promise<string | undefined> {
    if (id === this.#options.memberId) return serverVersion;
    for (const url of urls) {
      const response = await this.#options.env.network
        .post({
          url: `${url}/version`,
          method: "GET",
          headers: {},
          timeoutMs: versionTimeoutMs,
          responseBytesMax: versionBytesMax,
        })
        .catch(() => undefined);
      const version = response?.status === 200 ? versionIn(response.body) : undefined;
      if (version !== undefined) return version;
    }
    return undefined;
  }
}

function versionIn(body: Uint8Array): string | undefined {
  const match = /"etcdserver"\s*:\s*"(\d+\.\d+\.\d+[^"]*)"/.exec(String.fromCharCode(...body.subarray(0, 1024)));
  return match?.[1];
}
