/**
 * Decides which peer URLs must be looked up again. A connection that is used every second is never closed as idle, so
 * one wrong DNS answer would otherwise last for as long as the two processes run.
 */

import { parseUrl } from "@etcd-ts/store";
import { isIpAddress } from "../config/member-url.js";
import { listsUrl } from "./addresses.js";
import { type Contact, claimAt, idOf, tableOf } from "./messages.js";

const urlsMax = 256;

export class Redials {
  readonly #urls = new Set<string>();
  #clusterId: bigint | undefined;

  /** A running member keeps the connections to its peers, and so needs no DNS while they are healthy. */
  keepPeersOf(clusterId: bigint): void {
    this.#clusterId = clusterId;
  }

  /** Whether the next request to this URL has to close its connection. */
  isDue(url: string): boolean {
    return this.#urls.has(url);
  }

  note(contact: Contact): void {
    if (this.#urls.size >= urlsMax) this.#urls.clear();
    if (this.#isPeer(contact) || !hasHostName(contact.url)) this.#urls.delete(contact.url);
    else this.#urls.add(contact.url);
  }

  #isPeer(contact: Contact): boolean {
    const claim = claimAt(contact);
    if (claim === undefined || idOf(claim.clusterId) !== this.#clusterId) return false;
    const others = tableOf(claim).filter(({ id }) => id !== idOf(claim.id));
    return !listsUrl(others, [contact.url]);
  }
}

function hasHostName(text: string): boolean {
  const parsed = parseUrl(text);
  return parsed.kind === "valid" && parsed.url.scheme.startsWith("http") && !isIpAddress(parsed.url.host);
}
