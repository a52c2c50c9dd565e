/** The damaged side of a transfer: asks one peer for a copy of its database and takes it in (protocol.ts). */

import type { ServedRequest } from "../env.js";
import type { CopyPosition } from "../member/snapshot-installer.js";
import { reportIfLimit } from "../peers/body.js";
import { checkedBody } from "../peers/body-digest.js";
import { standingIn } from "../peers/data-standing.js";
import { Patience, unlessSilent } from "../peers/silence.js";
import type { CopySource } from "../quarantine/data-state.js";
import { leafStreamType, rowStreamType } from "../storage/snapshot/row-stream.js";
import {
  acceptHeader,
  acceptLeavesHeader,
  connectTimeoutMs,
  describeResponse,
  headersTo,
  indexHeader,
  needsHeader,
  numberIn,
  type ProtocolPorts,
  type RepairPeer,
  refuse,
  requestPath,
  responseBytesMax,
  Status,
  senderTermHeader,
  showingLife,
  termHeader,
  textOf,
  tokenHeader,
} from "./protocol.js";

export type Fetched =
  | ({ readonly kind: "copy" } & CopyPosition)
  /**
   * `unsupported` means that the peer is Go etcd or an earlier release, and `unconfirmed` that it lacks the confirmed
   * data that were needed. With `unavailable` no byte of a copy came, and with `failed` the copy was bad.
   */
  | { readonly kind: "unsupported" | "damaged" | "unconfirmed" | "unavailable" | "failed"; readonly error: string };

export interface WantedCopy {
  readonly indexMin: number;
  readonly needsConfirmed: boolean;
}

/** Stores the image at `index`; rejects when `body` does, or when the image is not valid. */
export type SaveCopy = (body: AsyncIterable<Uint8Array>, index: number, source: CopySource) => Promise<void>;

interface Awaited extends WantedCopy {
  readonly from: bigint;
  readonly token: string;
  readonly save: SaveCopy;
  readonly patience: Patience;
  /** It is set when the copy begins to arrive; never rejects. */
  result: Promise<Fetched> | undefined;
}

export class CopyFetcher {
  readonly #ports: ProtocolPorts;
  #awaited: Awaited | undefined;

  constructor(ports: ProtocolPorts) {
    this.#ports = ports;
  }

  /** Tries the peer's URLs until one responds. One fetch at a time; never rejects. */
  async fetch(peer: RepairPeer, wanted: WantedCopy, save: SaveCopy): Promise<Fetched> {
    let fetched: Fetched = { kind: "unavailable", error: "its URL is not known" };
    for (const url of peer.peerUrls) {
      fetched = await this.#fetchAt(url, { ...wanted, from: peer.id, save });
      if (fetched.kind !== "unavailable") break;
    }
    return fetched;
  }

  /** Gives up the request that is open. */
  abort(): void {
    this.#awaited?.patience.end();
  }

  /** A request to `copyPath` from the member `from`. */
  handle(request: ServedRequest, from: bigint): void {
    const awaited = this.#awaited;
    if (awaited?.from !== from || awaited.token !== request.headers[tokenHeader] || awaited.result !== undefined) {
      return refuse(request, 403, "this copy was not requested");
    }
    const [index, term, senderTerm] = [indexHeader, termHeader, senderTermHeader].map((name) =>
      numberIn(request, name),
    );
    if (index === undefined || term === undefined || senderTerm === undefined || index < awaited.indexMin) {
      return refuse(request, 400, "the copy has no position, or is older than requested");
    }
    const source = { id: from, standing: standingIn(request.headers) };
    // The sender's database may have been replaced since it accepted the request.
    if (awaited.needsConfirmed && source.standing !== undefined && source.standing.state !== "confirmed") {
      return refuse(request, Status.unconfirmed, "a copy of confirmed data was requested");
    }
    awaited.result = showingLife(this.#ports, request, awaited.save(this.#verifiedBody(request), index, source)).then(
      (): Fetched => {
        request.respond(Status.done, {}, "");
        return { kind: "copy", index, term, senderTerm };
      },
      (error: unknown): Fetched => {
        reportIfLimit(request, error);
        refuse(request, 500, textOf(error));
        return { kind: "failed", error: textOf(error) };
      },
    );
  }

  async #fetchAt(url: string, wanted: WantedCopy & Pick<Awaited, "from" | "save">): Promise<Fetched> {
    const { clock, compression, local, network, random, silenceMsMax } = this.#ports;
    const token = [...random.bytes(16)].map((byte) => byte.toString(16).padStart(2, "0")).join("");
    const patience = new Patience(clock, { silenceMsMax, bytesPerMsMin: 1 });
    const awaited: Awaited = { ...wanted, token, patience, result: undefined };
    this.#awaited = awaited;
    patience.begin();
    const refusal = await patience
      .post(network, {
        url: url + requestPath,
        method: "POST",
        headers: {
          ...headersTo(local, wanted.from),
          [tokenHeader]: token,
          [indexHeader]: String(wanted.indexMin),
          ...(wanted.needsConfirmed ? { [needsHeader]: "confirmed" } : {}),
          ...(compression === undefined ? {} : { [acceptHeader]: rowStreamType, [acceptLeavesHeader]: leafStreamType }),
        },
        connectTimeoutMs,
        responseBytesMax,
      })
      .then(
        (response): Fetched => ({ kind: kinds[response.status] ?? "unavailable", error: describeResponse(response) }),
        (error: unknown): Fetched => ({ kind: "unavailable", error: textOf(error) }),
      );
    patience.end();
    this.#awaited = undefined;
    return awaited.result ?? refusal;
  }

  async *#verifiedBody(request: ServedRequest): AsyncGenerator<Uint8Array> {
    const { clock, digest, silenceMsMax } = this.#ports;
    yield* unlessSilent(clock, silenceMsMax, checkedBody(digest, request));
    // A proxy may drop the trailer. Unlike a bbolt image, a stream has checksums of its own.
    const isStream = [rowStreamType, leafStreamType].includes(request.headers["content-type"] ?? "");
    if (!isStream && request.trailers()["content-digest"] === undefined) throw new Error("the copy has no digest");
  }
}

const kinds: Readonly<Record<number, "unsupported" | "damaged" | "unconfirmed">> = {
  [Status.unconfirmed]: "unconfirmed",
  [Status.unsupported]: "unsupported",
  [Status.damaged]: "damaged",
};
