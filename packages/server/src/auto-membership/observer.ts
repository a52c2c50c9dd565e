/** What a leader has seen of members and applicants during one term. A new leader starts every clock again. */

import { shownUrl } from "@etcd-ts/cli";
import type { Member as ClusterMember } from "@etcd-ts/store";
import type { Member } from "../member/member.js";
import { hexId } from "../peers/identity.js";
import { founderUrls, ordinalOf } from "./addresses.js";
import { isJoinId } from "./join-id.js";
import { type Contact, idOf, type StatusRequest, type WaitingStatus } from "./messages.js";
import type { JoinParts, RunningMember } from "./parts.js";
import type { Candidate, ObservedMember, Situation } from "./plan.js";

/** Further applicants are ignored while the list is full; they repeat their request. */
const applicantsMax = 16;

interface History {
  readonly healthySince: number | undefined;
  readonly silentSince: number | undefined;
  /** The status that the member reported, if it runs with `--join`. */
  readonly status: { readonly name: string; readonly clusterSize: number } | undefined;
}

export class Observer {
  readonly term: number;
  readonly #parts: JoinParts;
  readonly #member: Member;
  readonly #peers: RunningMember["peers"];
  readonly #request: StatusRequest;
  /** Ids by URL. */
  readonly #applications = new Map<string, string>();
  #applicants: readonly WaitingStatus[] = [];
  /** The URLs of the applicants that did not respond in the last round. */
  #unreachableUrls: readonly string[] = [];
  #histories = new Map<bigint, History>();
  /** The commit index at the end of the previous round: a member that has reached it keeps up. */
  #expectedIndex: number;
  #size = { value: 0, since: 0 };

  constructor(parts: JoinParts, { member, peers }: RunningMember, term: number) {
    this.#parts = parts;
    this.#member = member;
    this.#peers = peers;
    this.#request = { leaderUrl: parts.config.initialAdvertisePeerUrls[0]?.text };
    this.term = term;
    this.#expectedIndex = member.committedIndex;
  }

  noteApplicant({ id, url, clusterId }: NonNullable<StatusRequest["applicant"]>): void {
    if (clusterId !== undefined && clusterId !== hexId(this.#member.clusterId)) return;
    if (this.#applications.has(url) || this.#applications.size < applicantsMax) this.#applications.set(url, id);
  }

  get hasUnreachableApplicant(): boolean {
    return this.#unreachableUrls.length > 0;
  }

  /** Whether the member has responded in the last round, and runs with `--join`. */
  isManaged(id: bigint): boolean {
    return this.#histories.get(id)?.status !== undefined;
  }

  /** One round of requests. */
  async poll(): Promise<void> {
    const member = this.#member;
    const [responses, applicants] = await Promise.all([
      Promise.all(member.membership.members().map(async (peer) => [peer.id, await this.#reach(peer)] as const)),
      Promise.all([...this.#applications].map(([url, id]) => this.#verify(url, id))),
      this.#informFounders(),
    ]);
    this.#histories = new Map(responses.map(([id, contact]) => [id, this.#nextHistory(id, contact)]));
    this.#expectedIndex = member.committedIndex;
    this.#applicants = applicants.filter((contact) => contact?.kind === "waiting");
    this.#noteUnreachable(applicants.filter((contact) => contact?.kind === "silent"));
    // The largest size holds, so a rolling change grows the cluster at once and shrinks it when all have the new size.
    const reports = [...this.#applicants, ...[...this.#histories.values()].map(({ status }) => status)];
    const value = Math.max(this.#parts.size.value, ...reports.map((status) => status?.clusterSize ?? 0));
    if (value !== this.#size.value) this.#size = { value, since: member.clock.now() };
  }

  /** The current member table with the results of the last round. */
  situation(): Situation {
    const { join, config } = this.#parts;
    const { membership, memberId, clock } = this.#member;
    const isNew = ({ id }: Candidate): boolean => membership.member(id) === undefined && !membership.isRemoved(id);
    return {
      leaderId: memberId,
      members: membership.members().map((peer) => this.#observed(peer)),
      applicants: this.#applicants
        .map(({ id, name, peerUrls }) => this.#candidate(idOf(id), name, peerUrls))
        .filter(isNew),
      clusterSize: this.#size.value,
      clusterSizeAgeMs: clock.now() - this.#size.since,
      stableMs: join.stableMs,
      deadMs: join.deadMs,
      learnersMax: config.maxLearners,
      isDisputed: this.#member.quarantine.data.isDisputed,
    };
  }

  /** The response of that very member; undefined when there is none, or another process has its address. */
  async #reach({ id, peerUrls }: ClusterMember): Promise<Contact | undefined> {
    const { memberId, clusterId } = this.#member;
    if (id === memberId) return undefined;
    const contacts = await Promise.all(peerUrls.map((url) => this.#parts.exchange.request(url, this.#request)));
    return contacts.find((contact) =>
      contact.kind === "member"
        ? idOf(contact.id) === id && idOf(contact.clusterId) === clusterId
        : contact.kind === "unmanaged",
    );
  }

  /** Founders that are not members might otherwise never find the cluster, or found another. */
  async #informFounders(): Promise<void> {
    const { join, size, exchange } = this.#parts;
    const taken = this.#member.membership.members().flatMap(({ peerUrls }) => peerUrls);
    const urls = founderUrls(join.target, size.value).filter((url) => !taken.includes(url));
    await Promise.all(urls.map((url) => exchange.request(url, this.#request)));
  }

  /** A request may be old, or come from a process that others cannot reach. */
  async #verify(url: string, id: string): Promise<Contact | undefined> {
    const contact = await this.#parts.exchange.request(url);
    if (contact.kind === "waiting" && contact.id === id && contact.peerUrls.includes(url)) return contact;
    if (this.#applications.get(url) === id) this.#applications.delete(url);
    return contact.kind === "silent" ? contact : undefined;
  }

  #noteUnreachable(contacts: readonly { readonly url: string; readonly error: string }[]): void {
    for (const { url, error } of contacts) {
      if (this.#unreachableUrls.includes(url)) continue;
      this.#member.logger.log("warn", "automatic membership: failed to reach a new member", {
        url: shownUrl(url),
        error,
      });
    }
    this.#unreachableUrls = contacts.map(({ url }) => url);
  }

  #nextHistory(id: bigint, contact: Contact | undefined): History {
    const member = this.#member;
    const now = member.clock.now();
    const { healthySince = now, silentSince = now } = this.#histories.get(id) ?? {};
    if (id === member.memberId) {
      const status = { name: this.#parts.config.name, clusterSize: this.#parts.size.value };
      return { healthySince, silentSince: undefined, status };
    }
    const status = contact?.kind === "member" ? contact : undefined;
    const isActive = member.connections.isActive(id);
    // One failed request marks a peer as inactive for as long as its streams stay open.
    const isConnected = isActive || this.#peers.connectedSince(id) !== undefined;
    // Any web server responds with 404, so that shows a member without `--join` only while Raft is connected to it.
    const responds = status !== undefined || (contact !== undefined && isConnected);
    // A learner may work although the leader's requests do not reach it, or time out on a saturated link.
    const isFollowingLearner = member.membership.member(id)?.isLearner === true && member.hasHeardFrom(id);
    const match = member.raftStatus().progress.find((each) => each.id === id)?.match ?? 0;
    const keepsUp = isConnected && match > 0 && match >= this.#expectedIndex;
    return {
      healthySince: responds && keepsUp && status?.isQuarantined !== true ? healthySince : undefined,
      // A member with another token gives no status, but it takes part in Raft.
      silentSince: !responds && !isActive && !isFollowingLearner ? silentSince : undefined,
      status,
    };
  }

  #observed({ id, name, peerUrls, isLearner }: ClusterMember): ObservedMember {
    const history = this.#histories.get(id);
    const now = this.#member.clock.now();
    const elapsed = (since: number | undefined): number | undefined => (since === undefined ? undefined : now - since);
    return {
      ...this.#candidate(id, history?.status?.name ?? name, peerUrls),
      isLearner,
      isManaged: this.isManaged(id),
      hasJoinId: isJoinId(id),
      healthyMs: elapsed(history?.healthySince),
      silentMs: elapsed(history?.silentSince),
    };
  }

  #candidate(id: bigint, name: string, peerUrls: readonly string[]): Candidate {
    const { target } = this.#parts.join;
    const ordinal = ordinalOf(target, name, peerUrls);
    const isFounder =
      target.kind === "urls"
        ? peerUrls.some((url) => target.urls.includes(url))
        : ordinal !== undefined && ordinal < this.#size.value;
    return { id, name, peerUrls, ordinal, isFounder };
  }
}
