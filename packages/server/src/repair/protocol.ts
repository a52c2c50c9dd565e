/**
 * The peer routes of repair, which Go etcd and earlier releases answer with 404.
 *
 * A damaged member asks a peer for a copy at `requestPath`. The peer posts an image of its database to `copyPath` at the
 * URL that its own member table has for the damaged member, so the data goes to nobody who merely knows the cluster id.
 * The first request stays open meanwhile, and its response says how the transfer ended.
 */

import type { Clock, Env, ServedRequest, Timer } from "../env.js";
import { hexId, incompatibility, type LocalIdentity, parseHexId, requestHeaders } from "../peers/identity.js";

export const requestPath = "/members/repair/request";
export const copyPath = "/members/repair/copy";
/** The leader tells a member that the majority has other data. */
export const outvotedPath = "/members/repair/outvoted";

/** Random; it ties a copy to the request for it. */
export const tokenHeader = "x-repair-token";
/** In a request, the lowest applied index that the copy may have; with a copy, the index that it has. */
export const indexHeader = "x-repair-index";
/** The term of the copy's last entry. */
export const termHeader = "x-repair-term";
/** The sender's own term. No leader of this term or a later one lacks the copy's entries. */
export const senderTermHeader = "x-repair-sender-term";
/** In a request, the type of the row stream if the member can read one. Otherwise the copy is a bbolt image. */
export const acceptHeader = "x-repair-accept";
/** In a request, the type of the leaf stream. */
export const acceptLeavesHeader = "x-repair-accept-leaves";
/** In a request, `confirmed` if the member takes only a copy that may replace outvoted data. Earlier releases ignore it. */
export const needsHeader = "x-repair-needs";
export const revisionHeader = "x-repair-revision";

export const Status = { done: 204, unsupported: 404, damaged: 409, unconfirmed: 428, behind: 425 } as const;

export const connectTimeoutMs = 1000;
export const responseBytesMax: number = 64 * 1024;

export interface RepairPeer {
  readonly id: bigint;
  readonly peerUrls: readonly string[];
}

export interface ProtocolPorts extends Pick<Env, "clock" | "compression" | "digest" | "logger" | "network" | "random"> {
  readonly local: LocalIdentity;
  /** How long the other member may send nothing while it is waited for. */
  readonly silenceMsMax: number;
}

export function headersTo(local: LocalIdentity, to: bigint): Record<string, string> {
  return { ...requestHeaders(local), "x-raft-to": hexId(to) };
}

/** The sender, if the request comes from this cluster and is meant for this member. */
export function senderOf({ headers }: ServedRequest, local: LocalIdentity): bigint | undefined {
  const isForUs = incompatibility(headers, local) === undefined && parseHexId(headers["x-raft-to"]) === local.memberId;
  const sender = isForUs ? parseHexId(headers["x-server-from"]) : undefined;
  return sender === local.memberId ? undefined : sender;
}

/** Returns undefined unless the header is a whole number. */
export function numberIn({ headers }: ServedRequest, name: string): number | undefined {
  const text = headers[name] ?? "";
  return /^\d{1,15}$/.test(text) ? Number(text) : undefined;
}

/** The rest of the request's body is not read. */
export function refuse(request: ServedRequest, status: number, text: string): void {
  request.respond(status, { "content-type": "text/plain; charset=utf-8", connection: "close" }, `${text}\n`);
}

/** Sends interim responses until `work` has settled, so that the other member keeps waiting. */
export async function showingLife<Result>(
  { clock, silenceMsMax }: { readonly clock: Clock; readonly silenceMsMax: number },
  request: ServedRequest,
  work: Promise<Result>,
): Promise<Result> {
  let timer: Timer | undefined;
  const next = (): void => {
    timer = clock.setTimer(silenceMsMax / 4, next);
    request.showLife?.();
  };
  next();
  try {
    return await work;
  } finally {
    timer?.cancel();
  }
}

export function textOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

export function describeResponse({ status, body }: { readonly status: number; readonly body: Uint8Array }): string {
  return `status ${status}: ${new TextDecoder().decode(body.subarray(0, 500)).trim()}`;
}
