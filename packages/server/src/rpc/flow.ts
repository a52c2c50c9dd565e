import type { PeerInfo } from "@etcd-ts/grpc";
import type { Flow } from "../scheduler/fair-queue.js";

/** Names the flow that is charged for one of the member's own calls. Ignored in the calls of clients. */
export const flowHeader = "caller-flow";

/** Clients of a unix socket have no address, so their connections are numbered. */
const unnamed = new WeakMap<PeerInfo, Flow>();
let unnamedCount = 0;

/** The flow of an anonymous client is its connection. */
export function flowOfPeer(peer: PeerInfo): Flow {
  if (peer.address !== "@" || peer.isGateway === true) return peer.address;
  if (!unnamed.has(peer)) unnamed.set(peer, `@${++unnamedCount}`);
  return unnamed.get(peer) as Flow;
}
