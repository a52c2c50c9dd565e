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
import type { Connected } from "../context.js";
import { getResponse, type HttpResponse } from "../member-http.js";
import { type EndpointProbe, httpUrlOf } from "./endpoint-probe.js";
import { gauge } from "./metric-values.js";
import type { Survey } from "./survey.js";

/** No request begins after this time. It is over two default election timeouts, after which work is overdue. */
const watchMs = 2400;
/** No response is awaited after this time. */
const endMs = 2800;
const pollMs = 200;
/** The metrics cost the member more. */
const scrapeMs = 600;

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
      return probe?.isPeerPort ? poll(session, "/members/view", (view: MemberView) => view.progress) : watchMember(session);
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
    getResponse(new URL(path, base), { tls, timeoutMs: Math.max(1, Math.ceil(endMs - now())) }).catch(() => undefined);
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
  await repeat(session, scrapeMs, async () => {
    const value = jsonIn<Value>(await session.get(path));
    progress = (value && pick(value)) || progress;
    return true;
  });
  return progress;
}

async function watchMember(session: Session): Promise<ProgressView | undefined> {
  const log = new ProgressLog(0);
  const latencies: number[] = [];
  let own: ProgressView | undefined;
  let reportedMs = 0;
  let outside: Promise<boolean | undefined> | undefined;
  // Members that lack the path respond with 404, which shows as well that their process runs.
  await repeat(session, pollMs, async () => {
    const askedMs = session.now();
    const response = await session.get(latencies.length === 0 ? `${progressPath}?fresh` : progressPath);
    if (response === undefined && session.now() < watchMs) return true;
    latencies.push(session.now() - askedMs);
    if (response?.status === 404) outside ??= watchFromOutside(session, log);
    if (response?.status === 200) [own, reportedMs] = [jsonIn<ProgressView>(response), session.now()];
    return true;
  });
  const isLeader = await outside;
  const nowMs = session.now();
  const fastestMs = latencies.length > 1 ? Math.min(...latencies) : 0;
  for (const ms of latencies) log.late({ lateMs: ms - fastestMs, nowMs });
  const seen = log.view(nowMs);
  if (own === undefined) return latencies.length === 0 ? undefined : { ...seen, isLeader: isLeader ?? true };
  // A member that is stopped at the end of the watch cannot report that.
  const missedSeconds = (nowMs - reportedMs - fastestMs) / 1000;
  if (missedSeconds * 1000 < pollMs + pauseMsMin) return own;
  return {
    ...own,
    watchedSeconds: own.watchedSeconds + missedSeconds,
    pausedSeconds: own.pausedSeconds + missedSeconds,
    lateSeconds: own.lateSeconds + missedSeconds,
    pauses: own.pauses + 1,
  };
}

/** Resolves to whether the member leads, if its metrics have told that. */
async function watchFromOutside(session: Session, log: ProgressLog): Promise<boolean | undefined> {
  const reads = repeat(session, pollMs, async () => {
    log.waiting("read", { sinceMs: session.now() });
    const { status } = (await session.get("/readyz/linearizable_read")) ?? {};
    if (status === 200) log.readSucceeded(session.now());
    // Go etcd before 3.5.12 does not have the check.
    if (status === 404) log.idle("read", session.now());
    return status !== 404;
  });
  let isLeader: boolean | undefined;
  let last: Position | undefined;
  await repeat(session, scrapeMs, async () => {
    const { status, text = "" } = (await session.get("/metrics")) ?? {};
    if (status !== 200) return true;
    const [committed, applied = 0, pending = 0] = ["committed_total", "applied_total", "pending"].map((name) =>
      gauge(text, `etcd_server_proposals_${name}`),
    );
    log.proposals({ pending, appliedIndex: applied }, session.now());
    // A scrape does not read its values at one moment, so only a position that has not changed is exact.
    const position: Position = [applied, gauge(text, "etcd_debugging_mvcc_current_revision") ?? 0];
    if (committed === applied && position[1] > 0 && `${position}` === `${last}`) log.reached(position);
    last = position;
    isLeader = samples(text, "etcd_server_is_leader").length > 0;
    return true;
  });
  await reads;
  return isLeader;
}

function jsonIn<Value>(response: HttpResponse | undefined): Value | undefined {
  try {
    return response?.status === 200 ? (JSON.parse(response.text) as Value) : undefined;
  } catch {
    return undefined;
  }
}
