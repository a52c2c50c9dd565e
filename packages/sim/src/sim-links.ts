/** Lasting limits of a machine's network link: the size of its packets, its bandwidth, and the share that it loses. */

import type { SimRandom } from "./random.js";

export interface LinkLimits {
  /** A larger packet that the machine sends is dropped each time, as with a wrong MTU, so its connection falls silent. */
  readonly sentPacketBytesMax?: number;
  readonly receivedPacketBytesMax?: number;
  /** What the machine can send. Its connections share that equally. */
  readonly bytesPerMs?: number;
  /** Chance that a packet to or from the machine is lost, and has to be sent again. */
  readonly lossChance?: number;
}

/** One direction of a connection. */
export interface Wire {
  /** Nothing arrives any more, and neither end is told. */
  isSilent: boolean;
  /** The time at which all that was written to it has passed a limited link. */
  busyUntil?: number;
}

export interface Piece {
  readonly from: string;
  readonly to: string;
  readonly bytes: number;
}

const packetBytes = 1500;
const headerBytes = 52;
/** A link's own queue delays all its connections by at most this. The rest waits in the senders' sockets. */
const queueMsMax = 200;
/** Linux's least retransmission timeout. It doubles with each further loss of the packet. */
const retransmitMs = 200;
/** Chance that later packets reveal a loss, so that it needs no timeout. */
const fastRetransmitChance = 0.5;

export class SimLinks {
  readonly #random: SimRandom;
  readonly #limits = new Map<string, LinkLimits>();
  /** The connections that still have something to send, by machine. */
  readonly #sending = new Map<string, Set<Wire>>();

  constructor(random: SimRandom) {
    this.#random = random;
  }

  limit(host: string, limits: LinkLimits): void {
    this.#limits.set(host, limits);
  }

  clear(): void {
    this.#limits.clear();
    this.#sending.clear();
  }

  /** The earliest time at which the piece can arrive; 0 if nothing limits it, and Infinity if it never does. */
  pass(wire: Wire, { from, to, bytes }: Piece, now: number): number {
    if (this.#limits.size === 0) return 0;
    const sender = this.#limits.get(from) ?? {};
    const receiver = this.#limits.get(to) ?? {};
    const sizeMax = Math.min(sender.sentPacketBytesMax ?? packetBytes, receiver.receivedPacketBytesMax ?? packetBytes);
    if (Math.min(bytes + headerBytes, packetBytes) > sizeMax) return Number.POSITIVE_INFINITY;
    const isBusy = (wire.busyUntil ?? 0) > now;
    // A piece that has to wait shares its packets with the next ones.
    const packets = Math.max(isBusy ? 0 : 1, bytes / (packetBytes - headerBytes));
    const lossChance = Math.max(sender.lossChance ?? 0, receiver.lossChance ?? 0);
    wire.busyUntil = Math.max(wire.busyUntil ?? 0, now) + this.#retransmissionsMs(packets, lossChance);
    if (sender.bytesPerMs === undefined) return wire.busyUntil;
    const others = [...(this.#sending.get(from) ?? [])].filter((each) => each !== wire && (each.busyUntil ?? 0) > now);
    this.#sending.set(from, new Set([...others, wire]));
    wire.busyUntil += ((bytes + packets * headerBytes) * (others.length + 1)) / sender.bytesPerMs;
    const queueMs = Math.min(queueMsMax, Math.max(0, ...others.map(({ busyUntil = 0 }) => busyUntil - now)));
    return Math.max(wire.busyUntil, now + queueMs);
  }

  #retransmissionsMs(packets: number, lossChance: number): number {
    let totalMs = 0;
    for (let left = packets; lossChance > 0 && left > 0; left--) {
      if (!this.#random.chance(Math.min(left, 1) * lossChance)) continue;
      if (left > 1 && this.#random.chance(fastRetransmitChance)) continue;
      let timeoutMs = retransmitMs;
      do {
        totalMs += timeoutMs;
        timeoutMs *= 2;
      } while (this.#random.chance(lossChance));
    }
    return totalMs;
  }
}
