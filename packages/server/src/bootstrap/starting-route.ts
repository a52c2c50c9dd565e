/**
 * `POST /members/starting` on the peer port. A member serves it only at a start at which it has something to settle with the
 * others before it opens its log: a restore, or `--force-new-cluster`. Like Raft's messages, it relies on the peers' TLS.
 */

import { encodeUtf8 } from "@etcd-ts/api";
import type { Env, Network, ServedRequest } from "../env.js";
import { readBody } from "../peers/body.js";
import { isRestoreRecord } from "../peers/restore-id.js";
import type { RestoreAgreement, RestoreRequest, RestoreStatus } from "./restore-agreement.js";

export const startingPath = "/members/starting";
/** This is enough for a name lookup, a TLS handshake and a sync on a busy machine. */
export const startingTimeoutMs = 5000;

const bodyBytesMax = 4096;

interface StartingRequest {
  readonly restore?: RestoreRequest;
}

export interface StartingStatus {
  /** It is set while the process decides on `--force-new-cluster`. `instance` is random, so that it knows its own response. */
  readonly forcing?: { readonly instance: string; readonly clusterId: string } | undefined;
  readonly restore?: RestoreStatus | undefined;
}

interface Subjects {
  readonly forcing?: StartingStatus["forcing"];
  readonly restore?: RestoreAgreement;
}

export interface StartingRoutePorts {
  /** Begins to serve the peer port, unless that is done. */
  listen(): Promise<void>;
  /** The start waits for other members, which may take long. */
  waitsFor(what: string): void;
}

export class StartingRoute {
  readonly #clock: Env["clock"];
  readonly #ports: StartingRoutePorts;
  #subjects: Subjects = {};

  constructor(clock: Env["clock"], ports: StartingRoutePorts) {
    this.#clock = clock;
    this.#ports = ports;
  }

  /** Responds on these subjects from now on, in place of the earlier ones. */
  serve(subjects: Subjects): Promise<void> {
    this.#subjects = subjects;
    return this.#ports.listen();
  }

  /** A member that runs is asked at its other routes, which also show who has served. */
  end(): void {
    this.#subjects = {};
  }

  get isRestored(): boolean {
    return this.#subjects.restore !== undefined;
  }

  waitsFor(what: string): void {
    this.#ports.waitsFor(what);
  }

  handle(request: ServedRequest): void {
    const refuse = (status: number, text: string): void =>
      request.respond(status, { "content-type": "text/plain; charset=utf-8", connection: "close" }, `${text}\n`);
    if (request.headers["origin"] !== undefined) return refuse(403, "not for web pages");
    this.#statusFor(request).then(
      (status) => request.respond(200, { "content-type": "application/json" }, JSON.stringify(status)),
      (error: unknown) => refuse(400, String(error)),
    );
  }

  async #statusFor(request: ServedRequest): Promise<StartingStatus> {
    const body = await readBody(request, {
      clock: this.#clock,
      silenceMsMax: startingTimeoutMs,
      bytesMax: bodyBytesMax,
    });
    const { restore } = JSON.parse(new TextDecoder().decode(body)) as StartingRequest;
    const { ballot = 0, record } = restore ?? {};
    if (!Number.isSafeInteger(ballot) || (record !== undefined && !isRestoreRecord(record)))
      throw new Error("the request is malformed");
    return { forcing: this.#subjects.forcing, restore: restore && (await this.#subjects.restore?.respond(restore)) };
  }
}

/** The first response from any of a member's URLs. It never rejects. */
export function askStarting(
  network: Pick<Network, "post">,
  urls: readonly string[],
  request: StartingRequest,
): Promise<StartingStatus | undefined> {
  const ask = async (url: string): Promise<StartingStatus> => {
    const { status, body } = await network.post({
      ...{ url: `${url}${startingPath}`, method: "POST", headers: { "content-type": "application/json" } },
      ...{ body: encodeUtf8(JSON.stringify(request)), timeoutMs: startingTimeoutMs, responseBytesMax: bodyBytesMax },
    });
    if (status !== 200) throw new Error(`HTTP status ${status}`);
    return JSON.parse(new TextDecoder().decode(body)) as StartingStatus;
  };
  return Promise.any(urls.map(ask)).catch(() => undefined);
}
