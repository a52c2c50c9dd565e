/**
 * Requests a peer's time every four seconds, to measure the round trip and clock drift. An idle, healthy member does so
 * every sixteen seconds, because probing takes a quarter of its CPU time. etcd-ts members also report their applied
 * index, so that every member can tell who lags, and not only the leader.
 *
 * The results serve only logs, metrics and the console. They are smoothed as in etcd, whose alerts use the 99th
 * percentile: a single round trip may reflect the load of this process more than the peer, and the first one includes
 * connecting.
 *
 * Source: etcd server/etcdserver/api/rafthttp/probing_status.go, peer.go proberInterval.
 */

import type { Clock, Logger, Network, PostResponse, Timer } from "../env.js";
import type { PeerMetrics } from "../metrics/member-metrics.js";
import { hexId } from "./identity.js";
import type { UrlPicker } from "./url-picker.js";

export const probeIntervalMs = 4000;
/** Rounds from one question to the next while there is nothing new to hear. */
const roundsAtRest = 4;
const logIntervalMs = 30_000;
const clockDriftMsMax = 1000;
/** What the newest round trip counts in the smoothed one. Source: github.com/xiang90/probing. */
const newestWeight = 1 / 8;
const responseBytesMax = 4096;

export interface ProberPorts {
  readonly clock: Clock;
  readonly network: Network;
  readonly logger: Logger;
  readonly remoteId: bigint;
  readonly picker: UrlPicker;
  readonly metrics: Pick<PeerMetrics, "roundTripSeconds" | "entriesBehind">;
  /** The index of the last entry that this member has applied. */
  appliedIndex(): number;
}

/** What was logged last, and when: a lasting fault is told again, but not with every probe. */
type Fault = "unhealthy" | "drift";

export class Prober {
  readonly #ports: ProberPorts;
  readonly #loggedAt = new Map<Fault, number>();
  #timer: Timer | undefined;
  #smoothedMs = 0;
  /** Rounds since the last question that found all well; undefined when it did not. */
  #restedRounds: number | undefined;
  #appliedWhenAsked = 0;

  constructor(ports: ProberPorts) {
    this.#ports = ports;
  }

  start(): void {
    this.#timer = this.#ports.clock.setTimer(probeIntervalMs, () => {
      this.start();
      if (!this.#isAtRest()) void this.#probe();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #isAtRest(): boolean {
    if (this.#restedRounds === undefined || this.#ports.appliedIndex() !== this.#appliedWhenAsked) return false;
    return ++this.#restedRounds < roundsAtRest;
  }

  /** Never rejects. Its time ends with the next one's beginning. */
  async #probe(): Promise<void> {
    const { clock, network, picker, metrics, appliedIndex } = this.#ports;
    const startedAt = clock.now();
    this.#restedRounds = undefined;
    this.#appliedWhenAsked = appliedIndex();
    let response: PostResponse;
    try {
      response = await network.post({
        url: `${picker.pick()}/raft/probing`,
        method: "GET",
        headers: {},
        timeoutMs: probeIntervalMs,
        responseBytesMax,
      });
      if (response.status !== 200) throw new Error(`unexpected http status ${response.status}`);
    } catch (error) {
      return this.#log("unhealthy", "prober detected unhealthy status", { error: String(error) });
    }
    this.#loggedAt.delete("unhealthy");
    const roundTripMs = clock.now() - startedAt;
    this.#smoothedMs += (roundTripMs - this.#smoothedMs) * newestWeight;
    metrics.roundTripSeconds.observe(this.#smoothedMs / 1000);
    const { time: theirTime, applied } = readResponse(response.body);
    metrics.entriesBehind = applied === undefined ? null : appliedIndex() - applied;
    const driftMs = theirTime === undefined ? 0 : clock.wallTime() - theirTime - roundTripMs / 2;
    if (Math.abs(driftMs) <= clockDriftMsMax) {
      // Go etcd reports no index. It closes a connection that is idle for ten seconds, and once the certificates have
      // expired, this member could not open another one for its renewals.
      this.#restedRounds = metrics.entriesBehind === 0 ? 0 : undefined;
      this.#loggedAt.delete("drift");
      return;
    }
    const fields = { "clock-drift": `${driftMs / 1000}s`, rtt: `${roundTripMs / 1000}s` };
    this.#log("drift", "prober found high clock drift", fields);
  }

  #log(fault: Fault, text: string, fields: Readonly<Record<string, string>>): void {
    const { clock, logger, remoteId } = this.#ports;
    const last = this.#loggedAt.get(fault);
    if (last !== undefined && clock.now() - last < logIntervalMs) return;
    this.#loggedAt.set(fault, clock.now());
    logger.log("warn", text, { "remote-peer-id": hexId(remoteId), ...fields });
  }
}

interface ProbeResponse {
  /** Unix milliseconds. */
  readonly time: number | undefined;
  readonly applied: number | undefined;
}

/** What `probeResponse` of another member wrote, or Go's, which knows of the time only. */
function readResponse(body: Uint8Array): ProbeResponse {
  const text = new TextDecoder().decode(body);
  const time = Date.parse(/"Now"\s*:\s*"([^"]+)"/.exec(text)?.[1] ?? "");
  const applied = /"Applied"\s*:\s*(\d{1,15})\b/.exec(text)?.[1];
  return {
    time: Number.isNaN(time) ? undefined : time,
    applied: applied === undefined ? undefined : Number(applied),
  };
}

/** The response to a probe: JSON. Go's prober leaves `Applied` unread. */
export function probeResponse(wallTimeMs: number, appliedIndex: number): string {
  return `{"OK":true,"Now":"${new Date(wallTimeMs).toISOString()}","Applied":${appliedIndex}}`;
}
