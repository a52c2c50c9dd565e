/** Both sides of the request by which a leader and a voter tell each other what `--leader-priority` needs. */

import type { Network } from "../env.js";
import type { Pause, PauseTable, UnfitState } from "../member/leader-preference.js";
import type { ExchangeResult, PreferenceResponse } from "../member/preferred-leader.js";
import { hexId, parseHexId } from "./identity.js";

export const preferencePath = "/members/preference";
/** A member takes about a hundred bytes. */
export const preferenceBytesMax: number = 64 * 1024;
const unfitStates: readonly UnfitState[] = ["quarantined", "defragmenting", "stopping"];

export interface PreferenceRequest {
  readonly to: bigint;
  readonly clusterId: bigint;
  readonly urls: readonly string[];
  readonly timeoutMs: number;
  readonly pauses: PauseTable;
}

/** Tries all URLs at once, and takes the first response. Never rejects. */
export function exchangePreference(
  network: Pick<Network, "post">,
  { to, clusterId, urls, timeoutMs, pauses }: PreferenceRequest,
): Promise<ExchangeResult> {
  const request = {
    method: "POST",
    headers: { "content-type": "application/json", "x-etcd-cluster-id": hexId(clusterId), "x-raft-to": hexId(to) },
    body: new TextEncoder().encode(JSON.stringify({ pauses: pausesToJson(pauses) })),
    timeoutMs,
    responseBytesMax: preferenceBytesMax,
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
export function decodePreferenceRequest(body: Uint8Array): PauseTable | undefined {
  return pausesIn(objectIn(body)["pauses"]);
}

export function encodePreferenceResponse({ hears, pauses, ...rest }: PreferenceResponse): string {
  return JSON.stringify({ ...rest, hears: hears.map(hexId), pauses: pausesToJson(pauses) });
}

function decodeResponse(body: Uint8Array): PreferenceResponse | undefined {
  const { unfit, appliedIndex, hears, pauses: listed } = objectIn(body);
  const pauses = pausesIn(listed);
  const state = unfitStates.find((known) => known === unfit);
  if (pauses === undefined || !isCount(appliedIndex) || !Array.isArray(hears) || state !== unfit) return undefined;
  return { unfit: state, appliedIndex, hears: hears.flatMap((id) => parseHexId(String(id)) ?? []), pauses };
}

function pausesToJson(pauses: PauseTable): readonly unknown[] {
  return [...pauses].map(([id, pause]) => ({ id: hexId(id), ...pause, remainingMs: Math.round(pause.remainingMs) }));
}

function pausesIn(list: unknown): PauseTable | undefined {
  if (!Array.isArray(list)) return undefined;
  const pauses = new Map<bigint, Pause>();
  for (const item of list) {
    const { id: text, version, attempts, remainingMs } = fieldsOf(item);
    const id = typeof text === "string" ? parseHexId(text) : undefined;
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
