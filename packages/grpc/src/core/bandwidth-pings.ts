/**
 * grpc-go's client sends a PING after nearly every response, to find out whether it should widen its windows. To acknowledge each
 * at once doubles the writes to a client of small responses, whose windows never fill. Nothing waits for that acknowledgement, so
 * it can follow the next output.
 *
 * Source: grpc-go internal/transport/bdp_estimator.go.
 */

import { framePayloadBytesMax, readUint32 } from "./protocol.js";

export class BandwidthPings {
  #sentBytesAtLastPing = 0;
  /** It stays set, because a late acknowledgement also distorts the client's next few estimates of the round trip. */
  #needsEstimates = false;

  /** Whether the acknowledgement of the PING with the payload at `start` may wait. `sentBytes` counts the connection's whole output. */
  mayWait(bytes: Uint8Array, start: number, sentBytes: number): boolean {
    if (readUint32(bytes, start) !== 0x02041010 || readUint32(bytes, start + 4) !== 0x090e0707) return false;
    this.#needsEstimates ||= sentBytes - this.#sentBytesAtLastPing >= framePayloadBytesMax;
    this.#sentBytesAtLastPing = sentBytes;
    return !this.#needsEstimates;
  }
}
