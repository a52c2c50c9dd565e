/** Both sides of the request by which voters tell each other what `--leader-priority` and takeovers need. */

import type { Network } from "../env.js";
import type { Pause, PauseTable, UnfitState } from "../member/leader-preference.js";
import type { ExchangeResult, PreferenceMessage, PreferenceResponse } from "../member/preferred-leader.js";
import type { ProgressReport } from "../member/takeover-rules.js";
import { hexId, parseHexId } from "./identity.js";

export const preferencePath = "/members/preference";
/** A request may be padded up to `trialBytesMax` of member/takeover-rules.ts. */
export const preferenceBytesMax: number = 1 << 20;
/** A member takes about a hundred bytes. */
const responseBytesMax = 64 * 1024;
const unfitStates: readonly UnfitState[] = ["quarantined", "defragmenting", "stopping"];

export interface PreferenceRequest extends PreferenceMessage {
  readonly to: bigint;
  readonly clusterId: bigint;
  readonly urls: readonly string[];
  readonly timeoutMs: number;
}

/** Tries all URLs at once, and takes the first response. Never rejects. */
export function exchangePreference(
  network: Pick<Network, "post">,
  { to, clusterId, urls, timeoutMs, pauses, probe }: PreferenceRequest,
): Promise<ExchangeResult> {
  const report = probe && { from: hexId(probe.from), progress: progressToJson(probe.progress) };
  const text = JSON.stringify({ pauses: pausesToJson(pauses), ...report });
  const request = {
    method: "POST",
    headers: {
      "content-type": "application/json",
      "x-etcd-cluster-id": hexId(clusterId),
      "x-raft-to": hexId(to),
      ...(probe?.closesConnection === true && { connection: "close" }),
    },
    body: new TextEncoder().encode(text.padEnd(probe?.paddedBytes ?? 0)),
    timeoutMs: probe?.timeoutMs ?? timeoutMs,
    responseBytesMax,
  } as const;
  const post = async (url: string): Promise<ExchangeResult> => {
    const { status, body } = await network.post({ ...request, url: `${url}${preferencePath}` });
    if (status === 404) return "unsupported";
    const response = status === 200 ? decodeResponse(body) : undefined;
    if (response === undefined) throw new Error(`no valid response, with HTTP status ${status}`);
    return response;
  };
  return Promise.any(urls.map(post)).catch(() => "failed");
}

/** Returns undefined for a malformed request. */
export function decodePreferenceRequest(body: Uint8Array): PreferenceMessage | undefined {
  const fields = objectIn(body);
  const pauses = pausesIn(fields["pauses"]);
  const from = idIn(fields["from"]);
  const progress = progressIn(fields["progress"]);
  return pauses && { pauses, probe: from === undefined || progress === undefined ? undefined : { from, progress } };
}

export function encodePreferenceResponse({ hears, pauses, progress, ...rest }: PreferenceResponse): string {
  return JSON.stringify({
    ...rest,
    hears: hears.map(hexId),
    pauses: pausesToJson(pauses),
    progress: progress && progressToJson(progress),
  });
}

function decodeResponse(body: Uint8Array): PreferenceResponse | undefined {
  const { unfit, appliedIndex, hears, pauses: listed, progress } = objectIn(body);
  const pauses = pausesIn(listed);
  const state = unfitStates.find((known) => known === unfit);
  if (pauses === undefined || !isCount(appliedIndex) || !Array.isArray(hears) || state !== unfit) return undefined;
  return {
    unfit: state,
    appliedIndex,
    hears: hears.flatMap((id) => parseHexId(String(id)) ?? []),
    pauses,
    progress: progressIn(progress),
  };
}

function progressToJson(report: ProgressReport): unknown {
  return { ...report, leader: hexId(report.leader) };
}

function progressIn(value: unknown): ProgressReport | undefined {
  const { term, leader: text, waitMs, delayMs, isWaiting, isCutOff, isBusy } = fieldsOf(value);
  const leader = idIn(text);
  if (leader === undefined || !isCount(term) || !isCount(waitMs) || !isCount(delayMs)) return undefined;
  return {
    term,
    leader,
    waitMs,
    delayMs,
    isWaiting: isWaiting === true,
    isCutOff: isCutOff === true,
    isBusy: isBusy === true,
  };
}

function idIn(value: unknown): bigint | undefined {
  return typeof value === "string" ? parseHexId(value) : undefined;
}

function pausesToJson(pauses: PauseTable): readonly unknown[] {
  return [...pauses].map(([id, pause]) => ({ id: hexId(id), ...pause, remainingMs: Math.round(pause.remainingMs) }));
}

function pausesIn(list: unknown): PauseTable | undefined {
  if (!Array.isArray(list)) return undefined;
  const pauses = new Map<bigint, Pause>();
  for (const item of list) {
    const { id: text, version, attempts, remainingMs } = fieldsOf(item);
    const id = idIn(text);
    if (id === undefined || !isCount(version) || !isCount(attempts) || !isInteger(remainingMs)) return undefined;
    pauses.set(id, { version, attempts, remainingMs });
  }
  return pauses;
}

/** A body that is no JSON object has no fields. */
function objectIn(body: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    return fieldsOf(JSON.parse(new TextDecoder().decode(body)));
  } catch {
    return {};
  }
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" ? { ...value } : {};
}

function isInteger(value: unknown): value is number {
  return Number.isSafeInteger(value);
}

function isCount(value: unknown): value is number {
  return isInteger(value) && value >= 0;
}
