/** A member's part in repairs, its own and those of others: the routes of protocol.ts, and the repairer. */

import type { ServedRequest } from "../env.js";
import type { Member } from "../member/member.js";
import { hexId } from "../peers/identity.js";
import { CopyFetcher } from "./copy-fetcher.js";
import { CopySender } from "./copy-sender.js";
import {
  connectTimeoutMs,
  copyPath,
  headersTo,
  numberIn,
  outvotedPath,
  type ProtocolPorts,
  type RepairPeer,
  refuse,
  requestPath,
  responseBytesMax,
  revisionHeader,
  Status,
  senderOf,
} from "./protocol.js";
import { Repairer } from "./repairer.js";

export interface RepairServiceOptions extends ProtocolPorts {
  readonly member: Member;
  /** It is set when the member has started without its database: the other members that its log names. */
  readonly peerIds: readonly bigint[] | undefined;
  /** Has the Raft transport connect to a member. */
  connect(peer: RepairPeer): void;
  failed(error: Error): void;
}

/** Peers, and URLs of each, that a member without a database takes from requests. */
const learnedPeersMax = 64;
const learnedUrlsMax = 16;

export class RepairService {
  readonly repairer: Repairer;
  readonly #options: RepairServiceOptions;
  readonly #sender: CopySender;
  readonly #fetcher: CopyFetcher;
  /** The URLs of the other members while there is no member table. */
  readonly #learned: Map<bigint, readonly string[]>;

  constructor(options: RepairServiceOptions) {
    const { member, failed } = options;
    this.#options = options;
    this.#learned = new Map(options.peerIds?.map((id) => [id, []]));
    this.#sender = new CopySender(options, member);
    this.#fetcher = new CopyFetcher(options);
    this.repairer = new Repairer({ member, fetcher: this.#fetcher, peers: () => this.#peers(), failed });
  }

  /** Sees every request to the peer port; true when it has responded. */
  handle(request: ServedRequest): boolean {
    const path = request.target.split("?")[0];
    const { local, logger, member } = this.#options;
    if (member.quarantine.isWithoutDatabase) {
      this.#learnPeer(request);
      if (path === "/members") {
        refuse(request, 503, "this member's database is being repaired");
        return true;
      }
    }
    if (path !== requestPath && path !== copyPath && path !== outvotedPath) return false;
    const refusal = this.#route(request, path, senderOf(request, local));
    if (refusal === undefined) return true;
    const [status, error] = refusal;
    logger.log("warn", "refused a request of a peer", { error, status, path, "remote-address": request.remoteAddress });
    refuse(request, status, error);
    return true;
  }

  /**
   * Tells a member that the majority has other data at `revision`. False when it cannot repair itself, so that the
   * alarm has to be raised. One that does not respond is told again by the next check.
   */
  async reportOutvoted(id: bigint, revision: number): Promise<boolean> {
    const { local, member, network, silenceMsMax } = this.#options;
    for (const url of member.membership.member(id)?.peerUrls ?? []) {
      const response = await network
        .post({
          url: url + outvotedPath,
          method: "POST",
          headers: { ...headersTo(local, id), [revisionHeader]: String(revision) },
          timeoutMs: silenceMsMax,
          connectTimeoutMs,
          responseBytesMax,
        })
        .catch(() => undefined);
      if (response !== undefined) return response.status === Status.done;
    }
    return true;
  }

  /** Returns the status and text with which the request is to be refused. */
  #route(request: ServedRequest, path: string, from: bigint | undefined): readonly [number, string] | undefined {
    const { member } = this.#options;
    if (request.method !== "POST") return [405, "Method Not Allowed"];
    if (from === undefined) return [412, "cluster ID, member ID or version mismatch"];
    if (path === copyPath) return void this.#fetcher.handle(request, from);
    const peer = this.#peers().find(({ id }) => id === from);
    if (peer === undefined) return [403, "the sender is not a member"];
    if (path === requestPath) return void this.#sender.handle(request, peer);
    const revision = numberIn(request, revisionHeader);
    if (revision === undefined) return [400, "malformed request"];
    const finding = `member ${hexId(from)} found that its data at revision ${revision} differ from those of the majority`;
    // A sole voter is no majority, whatever it says.
    const hasSoleVoter = member.membership.members().filter(({ isLearner }) => !isLearner).length === 1;
    if (hasSoleVoter) member.quarantine.data.doubt({ isDisputed: true });
    else member.quarantine.outvoted(finding);
    void member.quarantine.data.settled().then(() => request.respond(Status.done, {}, ""));
    return undefined;
  }

  #peers(): readonly RepairPeer[] {
    const { membership, memberId, quarantine } = this.#options.member;
    if (quarantine.isWithoutDatabase) return [...this.#learned].map(([id, peerUrls]) => ({ id, peerUrls }));
    return membership.members().filter(({ id }) => id !== memberId);
  }

  /** The members' URLs were in the database. Every member that runs keeps dialling this one, and says where it is. */
  #learnPeer(request: ServedRequest): void {
    const id = senderOf(request, this.#options.local);
    if (id === undefined || (this.#learned.get(id)?.length ?? 0) > 0) return;
    if (!this.#learned.has(id) && this.#learned.size >= learnedPeersMax) return;
    const urls = (request.headers["x-peerurls"] ?? "").split(",", learnedUrlsMax);
    const peerUrls = urls.filter((url) => /^(https?|unixs?):\S+$/.test(url));
    if (peerUrls.length === 0) return;
    this.#learned.set(id, peerUrls);
    this.#options.connect({ id, peerUrls });
    this.repairer.retryNow();
  }
}
