/**
 * Counts the responses that the JSON gateway holds in the response budget, by connection, so that a client of the gateway
 * has the same share as one of gRPC and is disconnected by the same rule when it does not read.
 */

import type { PeerInfo, ResponseGate, ResponseHolder, UploadBudget } from "@etcd-ts/grpc";

export interface GatewayBudget {
  readonly responseGate: Pick<ResponseGate, "add" | "holders">;
  /** Called when responses are given up because their client does not read. */
  reportUnread(peer: PeerInfo): void;
  /** Limits the request bodies that are being received or converted. */
  readonly partialMessages?: UploadBudget;
  reportLimit?(limit: "partial-messages", address: string): void;
}

/** A call that holds responses. */
export interface HeldResponse {
  abandon(): void;
}

/** The requests of an HTTP/2 connection share their `PeerInfo`; an HTTP/1.1 connection has one request at a time. */
const backlogs = new WeakMap<PeerInfo, ConnectionBacklog>();

export function backlogOf(budget: GatewayBudget, peer: PeerInfo): ConnectionBacklog {
  const backlog = backlogs.get(peer) ?? new ConnectionBacklog(budget, peer);
  backlogs.set(peer, backlog);
  return backlog;
}

export class ConnectionBacklog implements ResponseHolder {
  heldBytes = 0;
  takenBytes = 0;
  readonly #budget: GatewayBudget;
  readonly #peer: PeerInfo;
  readonly #held = new Map<HeldResponse, number>();

  constructor(budget: GatewayBudget, peer: PeerInfo) {
    this.#budget = budget;
    this.#peer = peer;
  }

  /** Sets how many bytes `response` holds now. */
  hold(response: HeldResponse, bytes: number): void {
    const change = bytes - (this.#held.get(response) ?? 0);
    if (change === 0) return;
    if (bytes === 0) this.#held.delete(response);
    else this.#held.set(response, bytes);
    this.heldBytes += change;
    const { responseGate } = this.#budget;
    if (this.heldBytes === 0) responseGate.holders.delete(this);
    else responseGate.holders.add(this);
    responseGate.add(change);
  }

  evict(): void {
    this.reportUnread();
    for (const response of [...this.#held.keys()]) response.abandon();
  }

  reportUnread(): void {
    this.#budget.reportUnread(this.#peer);
  }
}
