/** Requests that only the leader can serve, sent to its peer port. */

import { DecodeError } from "@etcd-ts/api";
import type { Clock, Env, PostRequest, PostResponse } from "../env.js";
import type { Refusal } from "../refusal.js";

/** The response may list all keys of a lease. Source: etcd leasehttp. */
const responseBytesMax = 100 * 1024 * 1024;
/** The pause between two rounds, also while there is no leader. */
const pauseMs = 50;
const reportIntervalMs = 10_000;

export interface LeaderLookup {
  readonly clock: Clock;
  readonly network: { post(request: PostRequest & { readonly path: string }): Promise<PostResponse> };
  readonly requestTimeoutMs: number;
  /** Peer URLs of the leader; empty while none is known. */
  leaderUrls(): readonly string[];
  /** Headers that name the leader and its cluster, so that another member at its address refuses the request. */
  leaderHeaders(): Readonly<Record<string, string>>;
  /** Called for each such refusal. */
  misdirected(url: string): void;
  /** Calls the listener when the known leader changes; returns a function that ends that. */
  onLeaderChange(listener: () => void): (() => void) | undefined;
}

export interface LeaderRequest<Result> extends Pick<PostRequest, "headers" | "repeatAfterMs" | "onQueued"> {
  readonly path: string;
  /** Called for each attempt. */
  body(): Uint8Array;
  /** Default: the request timeout from now. */
  readonly deadlineMs?: number;
  /** Called before each attempt. If it returns a result, nothing is sent. */
  instead?(): Verdict<Result>;
}

/** The final result, or undefined to try the next URL. */
type Verdict<Result> = Result | undefined;

/** Tries the leader's URLs in rounds until one gives a result or the request times out. Rejects with a `Refusal`. */
export async function askLeader<Result>(
  lookup: LeaderLookup,
  request: LeaderRequest<Result>,
  judge: (response: PostResponse) => Verdict<Result>,
): Promise<Result> {
  const { clock, network } = lookup;
  const { repeatAfterMs, onQueued } = request;
  const deadline = request.deadlineMs ?? clock.now() + lookup.requestTimeoutMs;
  for (;;) {
    const urls = lookup.leaderUrls();
    const headers = { ...request.headers, ...lookup.leaderHeaders() };
    for (const url of urls) {
      const instead = request.instead?.();
      if (instead !== undefined) return instead;
      const timeoutMs = Math.max(1, deadline - clock.now());
      const posted = network
        .post({
          url: `${url}${request.path}`,
          path: request.path,
          method: "POST",
          headers,
          body: request.body(),
          timeoutMs,
          repeatAfterMs,
          onQueued,
          // The kernel repeats a lost attempt to connect ever more rarely.
          ...(repeatAfterMs !== undefined && { connectTimeoutMs: repeatAfterMs }),
          responseBytesMax,
        })
        .catch(() => undefined);
      const response = await unlessReplaced(lookup, url, posted);
      const result = response === undefined ? undefined : judged(response, judge);
      if (result !== undefined) return result;
      if (response?.status === 412) lookup.misdirected(url);
    }
    if (clock.now() + pauseMs >= deadline) throw (urls.length === 0 ? "noLeader" : "timeout") satisfies Refusal;
    await new Promise<void>((resolve) => void clock.setTimer(pauseMs, resolve));
  }
}

/** Returns a `misdirected` that logs at a limited rate. */
export function reportMisdirected({ clock, logger }: Pick<Env, "clock" | "logger">): (url: string) => void {
  let dueMs = Number.NEGATIVE_INFINITY;
  return (url) => {
    if (clock.now() < dueMs) return;
    dueMs = clock.now() + reportIntervalMs;
    logger.log("warn", "another member responds at the leader's peer URL; check DNS and proxies", { url });
  };
}

/** A frozen leader never responds, so the wait ends with undefined when another member leads. */
function unlessReplaced(
  lookup: LeaderLookup,
  url: string,
  posted: Promise<PostResponse | undefined>,
): Promise<PostResponse | undefined> {
  return new Promise((resolve) => {
    const stopListening = lookup.onLeaderChange(() => {
      const urls = lookup.leaderUrls();
      if (urls.length > 0 && !urls.includes(url)) resolve(undefined);
    });
    void posted.then(resolve).finally(stopListening);
  });
}

/** A response that cannot be decoded counts as no response. */
function judged<Result>(response: PostResponse, judge: (response: PostResponse) => Verdict<Result>): Verdict<Result> {
  try {
    return judge(response);
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
}
