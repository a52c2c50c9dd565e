/**
 * Tests the link to one peer, with small requests and with large ones. Heartbeats are small, so they pass over
 * a link that drops large packets, loses many, or has little bandwidth.
 */

import type { LinkView } from "@etcd-ts/api";
import type { Member as ClusterMember } from "@etcd-ts/store";
import type { Clock, Network } from "../env.js";

/**
 * Takes a body of `probePaddingBytes`, and responds once that has arrived. Go etcd does so too, with a redirect because of
 * the two slashes. Earlier releases respond with 404 after the head.
 */
export const paddedProbePath = "/raft//probing";
export const probePaddingBytes: number = 128 * 1024;

export interface LinkTestPorts {
  readonly clock: Clock;
  readonly network: Pick<Network, "post">;
  /** No further request is made once this is false. */
  isWanted(): boolean;
}

/** Doctor waits a little longer for the result, whatever the election timeout is. */
export const linkTestMs = 2100;
/** The small requests before the large ones measure the round trip. Those after them look for lost packets. */
const roundTripPhaseMs = 400;
const roundTripCount = 8;
const smallPhaseMs = 1700;
const smallCountMax = 40;
/** A large request takes this long at 3.7 Mbit/s. */
const transferMsMax = 300;
/** TCP's slow start needs four round trips for a large request, and a new connection two more. */
const roundTripsMax = 6;
/** TCP waits this long before it repeats a lost packet. */
const retransmissionMs = 200;
/** Go etcd repeats the query in its response, so that large packets are tested in both directions. Proxies may refuse 8 kB. */
const query = `?padding=${"0".repeat(7000)}`;
const responseBytesMax = 32 * 1024;

interface Attempt {
  readonly ms: number;
  readonly clockOffsetMs?: number | undefined;
  readonly error?: string;
}

/** Never rejects. A learner may be a replica on a slow link, so only voters exchange large requests. */
export async function testLink(
  ports: LinkTestPorts,
  peer: Pick<ClusterMember, "id" | "peerUrls">,
  { sendsLarge }: { readonly sendsLarge: boolean },
): Promise<LinkView> {
  const { clock } = ports;
  const beganMs = clock.now();
  const endMs = beganMs + linkTestMs;
  const untested = { id: String(peer.id), large: "unknown", largeSeconds: 0 } as const;
  const reach = async (url: string): Promise<{ readonly url: string; readonly first: Attempt }> => {
    const first = await attempt(ports, `${url}/raft/probing`, { endMs });
    if (first.error === undefined) return { url, first };
    throw new Error(first.error);
  };
  const { url, first } = await Promise.any(peer.peerUrls.map(reach)).catch(() => ({ url: "", first: undefined }));
  if (first === undefined) {
    // The handshake of TLS has large packets too.
    const isSilent = sendsLarge && clock.now() >= endMs - retransmissionMs;
    return isSilent ? { ...untested, large: "slow", largeSeconds: linkTestMs / 1000 } : untested;
  }
  // The first request may have had to connect, so at least one more measures the round trip.
  const small: Attempt[] = [];
  const sendSmall = async ({ countMax, untilMs }: { countMax: number; untilMs: number }): Promise<void> => {
    do small.push(await attempt(ports, `${url}/raft/probing`, { endMs }));
    while (small.length < countMax && clock.now() < untilMs && ports.isWanted());
  };
  await sendSmall({ countMax: roundTripCount, untilMs: beganMs + roundTripPhaseMs });
  const fastest = small.reduce((best, each) => (each.error === undefined && each.ms < best.ms ? each : best), first);
  const clockOffsetSeconds = Math.round(fastest.clockOffsetMs ?? 0) / 1000;
  if (!sendsLarge) return { ...untested, clockOffsetSeconds };
  const large = await testLarge(ports, url, { endMs, slowMs: transferMsMax + roundTripsMax * fastest.ms });
  if (large.large === "quick") await sendSmall({ countMax: smallCountMax, untilMs: beganMs + smallPhaseMs });
  const delays = small.map(({ ms }) => ms - fastest.ms).filter((ms) => ms >= retransmissionMs);
  const delayedSeconds = Math.round(delays.reduce((sum, ms) => sum + ms, 0)) / 1000;
  const isLossy = large.large === "lost" && (delays.length > 1 || fastest.ms >= retransmissionMs);
  return { ...untested, ...large, ...(isLossy && { large: "slow" }), delayedSeconds, clockOffsetSeconds };
}

/** The best of three decides, so that one delay of a busy member does not. */
async function testLarge(
  ports: LinkTestPorts,
  url: string,
  { endMs, slowMs }: { readonly endMs: number; readonly slowMs: number },
): Promise<Pick<LinkView, "large" | "largeSeconds">> {
  const body = new Uint8Array(probePaddingBytes);
  const [quick, slow]: [Attempt[], Attempt[]] = [[], []];
  while (quick.length < 2 && slow.length < 2 && ports.clock.now() < endMs && ports.isWanted()) {
    const result = await attempt(ports, `${url}${paddedProbePath}${query}`, { endMs, body });
    if (result.ms > slowMs) slow.push(result);
    else if (result.error === undefined) quick.push(result);
    else break;
  }
  const secondsOf = (all: readonly Attempt[]): number => Math.round(Math.min(...all.map(({ ms }) => ms))) / 1000;
  if (quick.length > slow.length) return { large: "quick", largeSeconds: secondsOf(quick) };
  if (slow.length === 0) return { large: "unknown", largeSeconds: 0 };
  const hasArrived = [...quick, ...slow].some(({ error }) => error === undefined);
  return { large: hasArrived ? "slow" : "lost", largeSeconds: secondsOf(slow) };
}

/** Any response counts, whatever its status. */
async function attempt(
  { clock, network }: LinkTestPorts,
  url: string,
  { endMs, body }: { readonly endMs: number; readonly body?: Uint8Array },
): Promise<Attempt> {
  const [beganMs, beganWallMs] = [clock.now(), clock.wallTime()];
  try {
    const timeoutMs = Math.max(1, Math.ceil(endMs - beganMs));
    const request = { url, method: "GET", headers: {}, timeoutMs, responseBytesMax } as const;
    const response = await network.post({ ...request, ...(body && { body }) });
    const [, text = ""] = /"Now"\s*:\s*"([^"]+)"/.exec(new TextDecoder().decode(response.body)) ?? [];
    const time = Date.parse(text) || beganWallMs;
    // The peer has read its clock at some moment of the exchange.
    const clockOffsetMs = time - Math.min(Math.max(time, beganWallMs), clock.wallTime());
    return { ms: clock.now() - beganMs, clockOffsetMs };
  } catch (error) {
    return { ms: clock.now() - beganMs, error: String(error) };
  }
}
