/**
 * Watches the members of a survey for a short time, and adds what it has seen to their views. A member of this release
 * reports on itself. Go etcd and earlier releases are watched through their health checks and metrics. Nothing here needs a
 * sign-in.
 */

import { setTimeout as delay } from "node:timers/promises";
import {
  type ClusterReport,
  findingsIn,
  leaderOf,
  type MemberView,
  type Position,
  ProgressLog,
  type ProgressView,
  pauseMsMin,
  progressPath,
  type ReportedMember,
  samples,
} from "@etcd-ts/api/internal";
import { ZonedUrl } from "@etcd-ts/grpc/internal";
import type { Connected } from "../context.js";
import { getResponse, type HttpResponse } from "../member-http.js";
import { type EndpointProbe, httpUrlOf } from "./endpoint-probe.js";
import { gauge } from "./metric-values.js";
import type { Survey } from "./survey.js";

/** No request begins after this time. It is over two default election timeouts, after which work is overdue. */
const watchMs = 2400;
/** No response is awaited after this time. */
const endMs = 2800;
const pollMs = 600;
/** From outside, a pause is seen only by a request that falls into it. */
const pausePollMs = 200;
/** A scrape takes a member of etcd-ts tens of milliseconds of CPU time. */
const scrapeMs = 1200;
const requestsMin = 4;

/** The requests to one member. Times are counted from the beginning of the watch. */
interface Session {
  now(): number;
  /** Undefined if no response has come. */
  get(path: string): Promise<HttpResponse | undefined>;
}

export async function watchCluster(survey: Survey, connected: Connected): Promise<Survey> {
  const { state, probes } = survey;
  // Without a leader there is no work to see, but the members can tell why they do not connect.
  const isApart = findingsIn(state, undefined).some(({ kind }) => kind === "disconnected");
  if (leaderOf(state) === undefined && !isApart) return survey;
  const beganMs = performance.now();
  const sessionOf = (probe: EndpointProbe | undefined): Session | undefined => {
    const base = probe?.metrics === undefined && !probe?.isPeerPort ? undefined : httpUrlOf(probe.endpoint, connected);
    return base && openSession(base, connected, beganMs);
  };
  const relay = [...survey.given, ...survey.discovered].find(({ report }) => report);
  const progressOf = async ({ id }: ReportedMember): Promise<ProgressView | undefined> => {
    const probe = probes.get(id);
    const session = sessionOf(probe);
    if (session !== undefined) {
      return probe?.isPeerPort
        ? poll(session, "/members/view", (view: MemberView) => view.progress)
        : watchMember(session, probe?.metrics ?? "");
    }
    const base = relay && httpUrlOf(relay.endpoint, connected);
    const pick = ({ members }: ClusterReport): ProgressView | undefined =>
      members.find((member) => member.id === id)?.probe.view?.progress;
    return base && poll(openSession(base, connected, beganMs), "/console/cluster.json", pick);
  };
  const members = await Promise.all(
    state.members.map(async (member): Promise<ReportedMember> => {
      const { view } = member.probe;
      if (view === undefined) return member;
      return { ...member, probe: { kind: "responded", view: { ...view, progress: await progressOf(member) } } };
    }),
  );
  return { ...survey, state: { ...state, members } };
}

function openSession(base: URL, { tls }: Connected, beganMs: number): Session {
  const now = (): number => performance.now() - beganMs;
  const get = (path: string): Promise<HttpResponse | undefined> =>
    getResponse(new ZonedUrl(path, base), { tls, timeoutMs: Math.max(1, Math.ceil(endMs - now())) }).catch(
      () => undefined,
    );
  return { now, get };
}

/** Runs `step` again and again, the last time at the end of the watch, unless it returns false. */
async function repeat({ now }: Session, intervalMs: number, step: () => Promise<boolean>): Promise<void> {
  for (let isLast = false; (await step()) && !isLast && now() < watchMs; ) {
    isLast = now() + intervalMs >= watchMs;
    await delay(Math.min(intervalMs, watchMs - now()));
  }
}

/** Returns the last progress that `pick` has found in the JSON at `path`. */
async function poll<Value>(
  session: Session,
  path: string,
  pick: (value: Value) => ProgressView | undefined,
): Promise<ProgressView | undefined> {
  let progress: ProgressView | undefined;
  await repeat(session, pollMs, async () => {
    const value = jsonIn<Value>(await session.get(path));
    progress = (value && pick(value)) || progress;
    return true;
  });
  return progress;
}

/** `metrics` are those of the survey. */
async function watchMember(session: Session, metrics: string): Promise<ProgressView | undefined> {
  let own: ProgressView | undefined;
  let lacksPath = false;
  let fastestMs = endMs;
  let firstMs: number | undefined;
  let missedMs = 0;
  await repeat(session, pollMs, async () => {
    const askedMs = session.now();
    const response = await session.get(own === undefined ? `${progressPath}?fresh` : progressPath);
    const tookMs = session.now() - askedMs;
    if (response !== undefined) fastestMs = Math.min(fastestMs, tookMs);
    firstMs ??= tookMs;
    missedMs = response === undefined ? tookMs - fastestMs : 0;
    own = jsonIn<ProgressView>(response) ?? own;
    lacksPath = response?.status === 404;
    return !lacksPath;
  });
  if (lacksPath) return watchFromOutside(session, metrics);
  return own && withPause(own, { beforeMs: (firstMs ?? fastestMs) - fastestMs, afterMs: Math.max(0, missedMs) });
}

/** A member cannot report that it was stopped before its first response, or is stopped at the end of the watch. */
function withPause(own: ProgressView, { beforeMs, afterMs }: { beforeMs: number; afterMs: number }): ProgressView {
  const ms = beforeMs + afterMs;
  if (ms < pauseMsMin) return own;
  return {
    ...own,
    watchedSeconds: own.watchedSeconds + ms / 1000,
    pausedSeconds: own.pausedSeconds + ms / 1000,
    // The test of a slow link fills it, and so delays the last response. That must not excuse the link.
    lateSeconds: own.lateSeconds + beforeMs / 1000,
    pauses: own.pauses + 1,
  };
}

async function watchFromOutside(session: Session, metrics: string): Promise<ProgressView> {
  const log = new ProgressLog(session.now());
  const [latest, requests] = await Promise.all([
    watchMetrics(session, log, metrics),
    watchPauses(session, log),
    watchReads(session, log),
  ]);
  // Unless other requests were served meanwhile, it may be doctor or its own link that is slow.
  if (requests < requestsMin) log.idle("read", session.now());
  const isLeader = samples(latest, "etcd_server_is_leader").length > 0;
  return { ...log.view(session.now()), isLeader, logWriteSeconds: meanSyncBetween(metrics, latest) };
}

/** One slow sync says nothing. */
function meanSyncBetween(first: string, last: string): readonly number[] | undefined {
  const [seconds = 0, count = 0] = ["sum", "count"].map((part) => {
    const name = `etcd_disk_wal_fsync_duration_seconds_${part}`;
    return (gauge(last, name) ?? 0) - (gauge(first, name) ?? 0);
  });
  return count > 1 ? [seconds / count] : undefined;
}

function watchReads(session: Session, log: ProgressLog): Promise<void> {
  return repeat(session, pollMs, async () => {
    log.waiting("read", { sinceMs: session.now() });
    const { status } = (await session.get("/readyz/linearizable_read")) ?? {};
    if (status === 200) log.readSucceeded(session.now());
    // Old versions of Go etcd do not have the check.
    if (status === 404) log.idle("read", session.now());
    return status !== 404;
  });
}

/** The fastest response shows how much of each is due to the distance. Resolves to the number of requests. */
async function watchPauses(session: Session, log: ProgressLog): Promise<number> {
  const latencies: number[] = [];
  let fastestMs = endMs;
  await repeat(session, pausePollMs, async () => {
    const askedMs = session.now();
    const response = await session.get("/version");
    latencies.push(session.now() - askedMs);
    if (response !== undefined) fastestMs = Math.min(fastestMs, session.now() - askedMs);
    return true;
  });
  for (const ms of latencies) log.late({ lateMs: ms - fastestMs, nowMs: session.now() });
  return latencies.length;
}

/** Resolves to the last scrape. */
async function watchMetrics(session: Session, log: ProgressLog, first: string): Promise<string> {
  let latest: string | undefined;
  let last: Position | undefined;
  let scrapedMs = 0;
  await repeat(session, scrapeMs, async () => {
    const response = latest === undefined ? { status: 200, text: first } : await session.get("/metrics");
    if (response?.status !== 200) return true;
    latest = response.text;
    scrapedMs = session.now();
    const [committed, applied = 0, pending = 0] = ["committed_total", "applied_total", "pending"].map((name) =>
      gauge(latest, `etcd_server_proposals_${name}`),
    );
    log.proposals({ pending, appliedIndex: applied }, session.now());
    // A scrape does not read its values at one moment, so only a position that has not changed is exact.
    const position: Position = [applied, gauge(latest, "etcd_debugging_mvcc_current_revision") ?? 0];
    if (committed === applied && position[1] > 0 && `${position}` === `${last}`) log.reached(position);
    last = position;
    return true;
  });
  // Proposals that were pending may have been applied since, so a wait counts only if a late scrape has seen it.
  if (scrapedMs < watchMs - scrapeMs / 2) log.idle("proposal", scrapedMs);
  return latest ?? first;
}

function jsonIn<Value>(response: HttpResponse | undefined): Value | undefined {
  try {
    return response?.status === 200 ? (JSON.parse(response.text) as Value) : undefined;
  } catch {
    return undefined;
  }
}
