/**
 * What the peer port serves besides raft: the member table, versions, lease requests forwarded by other members.
 *
 * Source: etcd server/etcdserver/api/etcdhttp/peer.go, server/lease/leasehttp/http.go.
 */

import type { MemberView } from "@etcd-ts/api";
import { bytesFromLatin1, decodeUtf8, errorSpecs, lease, messageBytes } from "@etcd-ts/api";
import { decodeLeaseKeepAliveRequest } from "@etcd-ts/api/etcdserverpb";
import {
  decodeLeaseInternalRequest,
  encodeLeaseInternalResponse,
  sizeLeaseInternalResponse,
} from "@etcd-ts/api/leasepb";
import { memberToJson, stringifyExact } from "@etcd-ts/store";
import { memberViewPath, trackMemberView } from "../cluster-report/member-view.js";
import type { ServedRequest } from "../env.js";
import type { Member } from "../member/member.js";
import type { Refusal } from "../refusal.js";
import { readBody } from "./body.js";
import { reasonToAbstain, standingHeaders } from "./data-standing.js";
import { hexId, termHeader } from "./identity.js";
import { digestPath, serveDigest } from "./peer-digests.js";
import {
  decodePreferenceRequest,
  encodePreferenceResponse,
  preferenceBytesMax,
  preferencePath,
} from "./preference-exchange.js";
import { batchPath, decodeBatch, renewBatch, waitingBatchPath } from "./renewal-batch.js";
import { restoreHeaders } from "./restore-id.js";

/** Source: leasehttp.maxLeaseRequestBytes. */
const leaseBodyBytesMax = 64 * 1024;
const plain = { "content-type": "text/plain; charset=utf-8", "x-content-type-options": "nosniff" };
/** The rest of the body is not read. */
const closing = { connection: "close" };
const promotePrefix = "/members/promote/";
/** A request for a hash is one number. */
const hashBodyBytesMax = 4096;
/** A forced start, a recovery and a restore raise the term by the seconds since the last of them, and an election by one. */
const termGapMax = 100;
const protobuf = { "content-type": "application/protobuf" };

/** What the endpoints need besides the member. */
export interface EndpointPorts {
  /** See restore-id.ts. */
  restoreId(): string | undefined;
  /** The body of `/version`. */
  versionBody(member: Member): string;
  /** Promotes a learner on this member, which must lead. */
  promote(member: Member, id: bigint, done: (refusal: Refusal | undefined) => void): void;
}

export class PeerRoutes {
  readonly #member: Member;
  readonly #ports: EndpointPorts;
  readonly #silenceMsMax: number;
  readonly #view: () => MemberView;

  /** A request whose body is silent for `silenceMsMax` is refused. */
  constructor(member: Member, ports: EndpointPorts, silenceMsMax: number) {
    this.#member = member;
    this.#ports = ports;
    this.#silenceMsMax = silenceMsMax;
    this.#view = trackMemberView(member);
  }

  /** Serves a request if its path is one of these; false when it is not. */
  handle(request: ServedRequest): boolean {
    const path = request.target.split("?")[0] ?? "";
    switch (path) {
      case "/version":
        this.#get(request, () =>
          request.respond(200, { "content-type": "application/json" }, this.#ports.versionBody(this.#member)),
        );
        return true;
      case "/members":
        this.#get(request, () => {
          const headers = { ...this.#clusterHeader(), ...restoreHeaders(this.#ports.restoreId()) };
          request.respond(200, { ...headers, "content-type": "application/json" }, this.#members());
        });
        return true;
      case memberViewPath:
        this.#get(request, () =>
          request.respond(200, { "content-type": "application/json" }, JSON.stringify(this.#view())),
        );
        return true;
      case "/downgrade/enabled":
        this.#get(request, () => this.#downgradeEnabled(request));
        return true;
      case "/leases":
      case "/leases/internal":
      case batchPath:
      case waitingBatchPath:
        this.#ifAddressed(request, () => this.#leases(request, path));
        return true;
      case preferencePath:
        this.#ifAddressed(request, () => this.#preference(request));
        return true;
      case digestPath:
        this.#get(request, () => this.#ifAddressed(request, () => serveDigest(this.#member, request)));
        return true;
      case "/members/hashkv":
        this.#get(request, () => this.#ifAddressed(request, () => this.#hashKv(request)));
        return true;
      default:
        if (!path.startsWith(promotePrefix)) return false;
        this.#ifAddressed(request, () => this.#promote(request, path.slice(promotePrefix.length)));
        return true;
    }
  }

  #read(request: ServedRequest, bytesMax: number): Promise<Uint8Array> {
    return readBody(request, { clock: this.#member.clock, silenceMsMax: this.#silenceMsMax, bytesMax });
  }

  #get(request: ServedRequest, response: () => void): void {
    if (request.method === "GET") response();
    else request.respond(405, { ...plain, allow: "GET" }, "Method Not Allowed\n");
  }

  /**
   * A member must not respond for another whose address it has. The cluster ID alone does not prevent that, because a
   * forced copy keeps it, and a copy of the leader has its id too. Go etcd and earlier releases may leave these headers out.
   */
  #ifAddressed(request: ServedRequest, response: () => void): void {
    const differs = (header: string, id: bigint): boolean => !["", hexId(id)].includes(request.headers[header] ?? "");
    const refuse = (reason: string): void => request.respond(412, { ...plain, ...closing }, reason);
    if (differs("x-raft-to", this.#member.memberId)) refuse("to field mismatch\n");
    else if (differs("x-etcd-cluster-id", this.#member.clusterId)) refuse("cluster ID mismatch\n");
    else if (Math.abs(Number(request.headers[termHeader]) - this.#member.term) > termGapMax) refuse("term mismatch\n");
    else response();
  }

  #clusterHeader(): Record<string, string> {
    return { "x-etcd-cluster-id": hexId(this.#member.clusterId) };
  }

  #members(): string {
    return `${stringifyExact(this.#member.membership.members().map(memberToJson))}\n`;
  }

  #downgradeEnabled(request: ServedRequest): void {
    this.#member.linearizableRead((refusal) => {
      const headers = { ...this.#clusterHeader(), "content-type": "text/plain" };
      if (refusal !== undefined) {
        const text = `failed linearized read: ${errorSpecs[refusal].message}\n`;
        return request.respond(500, { ...headers, ...plain }, text);
      }
      request.respond(200, headers, String(this.#member.membership.downgrade().enabled));
    });
  }

  /** On the leader; a learner's own request comes through whichever member was asked. */
  #promote(request: ServedRequest, idText: string): void {
    const headers = { ...this.#clusterHeader(), ...plain };
    if (request.method !== "POST") return request.respond(405, { ...plain, allow: "POST" }, "Method Not Allowed\n");
    if (!/^\d{1,20}$/.test(idText)) return request.respond(404, headers, `member ${idText} not found in cluster\n`);
    this.#ports.promote(this.#member, BigInt(idText), (refusal) => {
      if (refusal === undefined) {
        const json = { ...this.#clusterHeader(), "content-type": "application/json" };
        return request.respond(200, json, this.#members());
      }
      if (refusal === "memberNotFound") return request.respond(404, headers, "membership: ID not found\n");
      if (refusal === "memberNotLearner") {
        return request.respond(412, headers, "membership: can only promote a learner member\n");
      }
      if (refusal === "learnerNotReady") {
        return request.respond(412, headers, `${errorSpecs.learnerNotReady.message}\n`);
      }
      request.respond(500, { ...headers, "content-type": "application/json" }, '{"message":"Internal Server Error"}');
    });
  }

  #hashKv(request: ServedRequest): void {
    const { quarantine } = this.#member;
    const { replacements } = quarantine.data;
    const standing = (): Readonly<Record<string, string>> => standingHeaders(quarantine.data.standing);
    const abstains = (): boolean => {
      const wasReplaced = quarantine.data.replacements !== replacements;
      const reason = wasReplaced ? "the database was replaced" : reasonToAbstain(quarantine, request.headers);
      if (reason !== undefined) request.respond(400, { ...plain, ...closing, ...standing() }, `${reason}\n`);
      return reason !== undefined;
    };
    if (abstains()) return;
    this.#read(request, hashBodyBytesMax).then(
      (body) => {
        const revision = requestedRevision(body);
        if (revision === undefined) return request.respond(400, plain, "error unmarshalling request\n");
        if (!this.#member.mvcc.hasStableHash(revision)) return request.respond(400, plain, "compaction in progress\n");
        const current = this.#member.mvcc.currentRevision();
        this.#member.hashKv(revision, (result) => {
          if (abstains()) return;
          if (typeof result === "string")
            return request.respond(400, plain, `${errorSpecs[result].message.replace("etcdserver: ", "")}\n`);
          const json = stringifyExact({
            header: current === 0 ? {} : { revision: BigInt(current) },
            hash: result.hash === 0 ? undefined : BigInt(result.hash),
            compact_revision: result.compactRevision === 0 ? undefined : BigInt(result.compactRevision),
            hash_revision: result.hashRevision === 0 ? undefined : BigInt(result.hashRevision),
          });
          request.respond(200, { ...this.#clusterHeader(), ...standing(), "content-type": "application/json" }, json);
        });
      },
      () => request.respond(400, { ...plain, ...closing }, "error reading body\n"),
    );
  }

  #preference(request: ServedRequest): void {
    if (request.method !== "POST") return request.respond(405, { ...plain, allow: "POST" }, "Method Not Allowed\n");
    this.#read(request, preferenceBytesMax).then(
      (body) => {
        const message = decodePreferenceRequest(body);
        if (message === undefined) return request.respond(400, plain, "error unmarshalling request\n");
        const response = encodePreferenceResponse(this.#member.preferredLeader.respond(message));
        request.respond(200, { "content-type": "application/json" }, response);
      },
      () => request.respond(400, { ...plain, ...closing }, "error reading body\n"),
    );
  }

  #leases(request: ServedRequest, path: string): void {
    if (request.method !== "POST") return request.respond(405, plain, "Method Not Allowed\n");
    this.#read(request, leaseBodyBytesMax).then(
      (body) => {
        try {
          if (path === "/leases") this.#renew(request, body);
          else if (path === "/leases/internal") this.#timeToLive(request, body);
          else this.#renewBatch(request, body, path);
        } catch {
          request.respond(400, plain, "error unmarshalling request\n");
        }
      },
      (error: unknown) => {
        if (error instanceof RangeError) request.respond(413, { ...plain, ...closing }, "request body too large\n");
        else request.respond(400, { ...plain, ...closing }, "error reading body\n");
      },
    );
  }

  #renew(request: ServedRequest, body: Uint8Array): void {
    const { id } = decodeLeaseKeepAliveRequest(body);
    this.#member.leases.renewHere(id, (result) => {
      if ("refusal" in result) return refuseLease(request, result.refusal, 400);
      const response = { id, ttl: result.ttl };
      const bytes = messageBytes(lease.leaseKeepAlive.response, response);
      request.respond(200, protobuf, bytes);
    });
  }

  #renewBatch(request: ServedRequest, body: Uint8Array, path: string): void {
    const ids = decodeBatch(body);
    if (ids === undefined) return request.respond(400, plain, "error unmarshalling request\n");
    renewBatch(this.#member, { ids, mayWait: path === waitingBatchPath }, (results) =>
      request.respond(200, { "content-type": "application/octet-stream" }, results),
    );
  }

  #timeToLive(request: ServedRequest, body: Uint8Array): void {
    const inner = decodeLeaseInternalRequest(body).leaseTimeToLiveRequest;
    if (inner === undefined) return request.respond(400, plain, "error unmarshalling request\n");
    const { id, keys } = inner;
    this.#member.leases.timeToLiveHere(id, keys, (result) => {
      if ("refusal" in result) return refuseLease(request, result.refusal, 500);
      const response = {
        leaseTimeToLiveResponse: {
          header: {},
          id,
          ttl: result.ttl,
          grantedTtl: result.grantedTtl,
          keys: result.keys.map(bytesFromLatin1),
        },
      };
      const bytes = messageBytes({ size: sizeLeaseInternalResponse, encode: encodeLeaseInternalResponse }, response);
      request.respond(200, protobuf, bytes);
    });
  }
}

/** `{"revision":N}`, N absent for 0; undefined for what is not that. */
function requestedRevision(body: Uint8Array): number | undefined {
  try {
    const { revision = 0 } = JSON.parse(decodeUtf8(body, 0, body.length) ?? "") as { revision?: unknown };
    return typeof revision === "number" && Number.isSafeInteger(revision) ? revision : undefined;
  } catch {
    return undefined;
  }
}

function refuseLease(request: ServedRequest, refusal: Refusal, otherwise: number): void {
  if (refusal === "leaseNotFound") return request.respond(404, plain, "lease not found\n");
  if (refusal === "timeoutWaitAppliedIndex") {
    return request.respond(408, plain, "waiting for node to catch up its applied index has timed out\n");
  }
  request.respond(otherwise, plain, "not a primary lessor\n");
}
