/**
 * Watches the members of a survey for a short time, and adds what it has seen to their views. A member of this release
 * reports on itself. Go etcd and earlier releases are watched through their health checks and metrics. Where a port serves
 * only gRPC, doctor makes linearizable reads itself. Only those need a sign-in.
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
} from "@etcd-ts/api";
import { ZonedUrl } from "@etcd-ts/grpc";
import type { Connected } from "../context.js";
import { getResponse, type HttpResponse } from "../member-http.js";
import { callRoute } from "../recover/route.js";
import { type EndpointProbe, httpUrlOf } from "./endpoint-probe.js";
import { callsThroughProxy } from "./grpc-proxy.js";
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
  const isApart = findingsIn(state).some(({ kind }) => kind === "disconnected");
  if (leaderOf(state) === undefined && !isApart) return survey;
  const beganMs = performance.now();
  const sessionOf = (probe: EndpointProbe | undefined): Session | undefined => {
    const base = probe?.metrics === undefined && !probe?.isPeerPort ? undefined : httpUrlOf(probe.endpoint, connected);
    return base && openSession(base, connected, beganMs);
  };
  const direct = [...survey.given, ...survey.discovered];
  const relay = direct.find(({ report, route }) => report && !route) ?? direct.find(({ report }) => report);
  const relayedProgress = async (id: string): Promise<ProgressView | undefined> => {
    const base = relay && httpUrlOf(relay.endpoint, connected);
    if (relay === undefined || base === undefined) return undefined;
    const session = openSession(base, connected, beganMs);
    return poll(session, async () => {
      const report = await reportOf(relay, session, connected);
      return report?.members.find((member) => member.id === id)?.probe.view?.progress;
    });
  };
  const progressOf = async ({ id }: ReportedMember): Promise<ProgressView | undefined> => {
    const probe = probes.get(id);
    const session = probe?.isProxy ? undefined : sessionOf(probe);
    if (session !== undefined) {
      return probe?.isPeerPort
        ? poll(session, async () => jsonIn<MemberView>(await session.get("/members/view"))?.progress)
        : watchMember(session, probe?.metrics ?? "");
    }
    const [relayed, read] = await Promise.all([relayedProgress(id), probe && readOverGrpc(probe, connected)]);
    return relayed ?? read;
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
  for (let isLast = false; (await step()) && !isLast && now() < watchMs;) {
    isLast = now() + intervalMs >= watchMs;
    await delay(Math.min(intervalMs, watchMs - now()));
  }
}

/** Returns the last progress that `ask` has found. */
async function poll(session: Session, ask: () => Promise<ProgressView | undefined>): Promise<ProgressView | undefined> {
  let progress: ProgressView | undefined;
  await repeat(session, pollMs, async () => {
    progress = (await ask()) ?? progress;
    return true;
  });
  return progress;
}

async function reportOf(
  { endpoint, route }: EndpointProbe,
  session: Session,
  connected: Connected,
): Promise<ClusterReport | undefined> {
  if (route === undefined) return jsonIn<ClusterReport>(await session.get("/console/cluster.json"));
  const login = route === "login" ? connected.login : undefined;
  const signal = AbortSignal.timeout(Math.max(1, Math.ceil(endMs - session.now())));
  const response = await callRoute(endpoint, { action: "survey" }, { ...connected, login }, signal);
  return response.kind === "survey" ? response.report : undefined;
}

/** Undefined unless the member has completed a linearizable read. A failure may be a refusal, so it shows no fault. */
async function readOverGrpc(
  { endpoint, view, isProxy }: EndpointProbe,
  { clientOf }: Connected,
): Promise<ProgressView | undefined> {
  const { kv, cluster } = clientOf(endpoint);
  const timed = { timeoutMs: watchMs };
  // The member list needs no permission, but a proxy makes up its own.
  const reads = isProxy
    ? Array.from({ length: callsThroughProxy }, () => kv.get("health", { ...timed, countOnly: true }))
    : [cluster.memberList({ ...timed, linearizable: true })];
  const hasRead = (await Promise.allSettled(reads)).some(
    (read) => read.status === "fulfilled" && String(read.value.header.memberId) === view?.id,
  );
  if (!hasRead) return undefined;
  // One read covers no time, and says nothing of pauses or pending writes.
  return { ...new ProgressLog(0).view(0), hasRead, isLeader: view?.leader === view?.id };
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
