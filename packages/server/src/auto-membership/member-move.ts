/** Puts the advertised URLs of a member that has moved into the member table. */

import { parseUrl, updateMemberChange } from "@etcd-ts/store";
import { isLocalUrl } from "../config/peer-urls.js";
import { hexId } from "../peers/identity.js";
import { listsAt, sharesUrl } from "./addresses.js";
import type { Verdict } from "./identity.js";
import { type Contact, idOf } from "./messages.js";
import { isSoleVoter, type OwnIdentity, storedUrlsOf } from "./own-identity.js";
import { advertisedUrls, type JoinParts, type RunningMember } from "./parts.js";
import { witnessesIn } from "./witnesses.js";

/**
 * Whether a member that may start has to put its advertised URLs into the member table. A sole voter also does so if the
 * table has a URL such as the default one, which leads to it from its own host only.
 */
export function hasMoved(own: OwnIdentity, { kind }: Verdict): boolean {
  if (kind === "elsewhere") return true;
  const isLocal = (text: string): boolean => {
    const parsed = parseUrl(text);
    return parsed.kind === "valid" && (isLocalUrl(parsed.url) || ["0.0.0.0", "::"].includes(parsed.url.host));
  };
  return isSoleVoter(own) && storedUrlsOf(own).some((url) => isLocal(url) && !sharesUrl(own.advertisedUrls, [url]));
}

export class MemberMove {
  readonly #parts: JoinParts;
  readonly #running: RunningMember;
  #isPending: boolean;
  #loggedHolderId: bigint | undefined;
  #withdraw: (() => void) | undefined;

  constructor(parts: JoinParts, running: RunningMember, { hasMoved }: { readonly hasMoved: boolean }) {
    this.#parts = parts;
    this.#running = running;
    this.#isPending = hasMoved;
  }

  /** The member table does not have the advertised URLs yet. */
  get isPending(): boolean {
    return this.#isPending;
  }

  /** Proposes the new URLs until the table has them. Call it once in each round. */
  advance(own: OwnIdentity, contacts: readonly Contact[]): void {
    const { member } = this.#running;
    if (member.leader === 0n && this.#parts.config.unsafeRejoin) this.#dialMovedPeers(own, contacts);
    if (member.leader === 0n || !this.#isPending) return;
    const urls = advertisedUrls(this.#parts).toSorted();
    this.stop();
    const holder = own.members.find(({ id, peerUrls }) => id !== own.id && peerUrls.some((url) => urls.includes(url)));
    if (holder !== undefined) return this.#logHolder(holder.id);
    if (member.membership.member(member.memberId)?.peerUrls.join() === urls.join()) {
      this.#isPending = false;
      member.logger.log("info", "automatic membership: updated this member's peer URLs", { "peer-urls": urls });
    } else this.#withdraw = member.proposeConfChange(updateMemberChange(member.memberId, urls), () => {});
  }

  stop(): void {
    this.#withdraw?.();
    this.#withdraw = undefined;
  }

  /** No two members may have the same URL, so members that have swapped addresses wait for each other for ever. */
  #logHolder(id: bigint): void {
    if (id === this.#loggedHolderId) return;
    this.#loggedHolderId = id;
    const command = `etcdctl member update ${hexId(id)} --peer-urls=http://${hexId(id)}.invalid:2380`;
    const message = "automatic membership: the member list still gives this member's new peer URL to another member";
    this.#running.member.logger.log("warn", message, {
      step: `if "etcdctl member list" goes on showing that, free the URL with "${command}"`,
    });
  }

  /** When most members have moved at once, no leader can update the table until they dial each other's new URLs. */
  #dialMovedPeers(own: OwnIdentity, contacts: readonly Contact[]): void {
    const peers = witnessesIn(own, contacts).filter(({ role, isRunning }) => role === "peer" && isRunning);
    for (const { id, peerUrls } of own.members) {
      const urls = peers.filter((peer) => idOf(peer.id) === id).map(({ url }) => url);
      const isAsListed = urls.some((url) => listsAt(own.members, id, url));
      if (urls.length > 0) this.#running.peers.updatePeer(id, isAsListed ? peerUrls : urls);
    }
  }
}
