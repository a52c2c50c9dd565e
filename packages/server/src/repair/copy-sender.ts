/** The healthy side of a repair: sends an image of the database to a member that asks for one (protocol.ts). */

import type { ServedRequest } from "../env.js";
import type { Member } from "../member/member.js";
import { counted } from "../peers/body.js";
import { withDigest } from "../peers/body-digest.js";
import { standingHeaders } from "../peers/data-standing.js";
import { hexId } from "../peers/identity.js";
import { Patience } from "../peers/silence.js";
import type { SentImage } from "../storage/snapshot/image-maker.js";
import { leafStreamType, rowStreamType } from "../storage/snapshot/row-stream.js";
import {
  acceptHeader,
  acceptLeavesHeader,
  copyPath,
  describeResponse,
  headersTo,
  indexHeader,
  needsHeader,
  numberIn,
  type ProtocolPorts,
  type RepairPeer,
  refuse,
  responseBytesMax,
  Status,
  senderTermHeader,
  showingLife,
  termHeader,
  textOf,
  tokenHeader,
} from "./protocol.js";

export type SendingMember = Pick<
  Member,
  "images" | "membership" | "metrics" | "quarantine" | "raftStatus" | "waitForIndex"
>;

/** How long a request waits for this member to apply what the damaged one has applied. */
const catchUpMs = 2000;
/** See `PatienceLimits`. */
const bytesPerMsMin = 1000;

export class CopySender {
  readonly #ports: ProtocolPorts;
  readonly #member: SendingMember;
  /** The members that are being served: each has one transfer at most. */
  readonly #serving = new Set<bigint>();
  /** Picks another of a member's URLs after each failure. */
  #failures = 0;

  constructor(ports: ProtocolPorts, member: SendingMember) {
    this.#ports = ports;
    this.#member = member;
  }

  /** `to` is the request's sender, as the member table has it. */
  handle(request: ServedRequest, to: RepairPeer): void {
    const token = request.headers[tokenHeader] ?? "";
    const indexMin = numberIn(request, indexHeader);
    if (!/^[0-9a-f]{32}$/.test(token) || indexMin === undefined) return refuse(request, 400, "malformed request");
    const { quarantine } = this.#member;
    if (!quarantine.may("sendCopy")) return refuse(request, Status.damaged, "this member is quarantined");
    if (request.headers[needsHeader] === "confirmed" && !quarantine.may("replaceOutvoted")) {
      return refuse(request, Status.unconfirmed, "this member's data are not confirmed");
    }
    if (this.#serving.has(to.id)) {
      request.reportLimit?.("repair-copies");
      return refuse(request, 429, "a copy for this member is under way");
    }
    // Learners must leave places for the voters' copies and snapshots.
    const isLearner = (id: bigint): boolean => this.#member.membership.member(id)?.isLearner === true;
    if (isLearner(to.id) && [...this.#serving].some(isLearner)) {
      return refuse(request, 429, "a copy for another learner is under way");
    }
    this.#serving.add(to.id);
    void showingLife(this.#ports, request, this.#serve(to, token, indexMin, request))
      .then(
        (wasSent) => {
          if (wasSent) request.respond(Status.done, {}, "");
          else refuse(request, Status.behind, `this member has not applied index ${indexMin}`);
        },
        (error: unknown) => {
          this.#failures++;
          const fields = { "remote-peer-id": hexId(to.id), error: textOf(error) };
          this.#ports.logger.log("warn", "failed to send a copy of the database for a repair", fields);
          refuse(request, quarantine.may("sendCopy") ? 500 : Status.damaged, textOf(error));
        },
      )
      .finally(() => this.#serving.delete(to.id));
  }

  /** Resolves with false when this member is behind. The image checks every row before its last byte leaves. */
  async #serve(to: RepairPeer, token: string, indexMin: number, request: ServedRequest): Promise<boolean> {
    const { clock, digest, local, logger, network, silenceMsMax } = this.#ports;
    const member = this.#member;
    if (!(await new Promise((resolve) => member.waitForIndex(indexMin, catchUpMs, resolve)))) return false;
    const patience = new Patience(clock, { silenceMsMax, bytesPerMsMin });
    try {
      await this.#withImage(request, async (image, type) => {
        const standing = await member.quarantine.data.copyingTo(to.id);
        const fields = { "remote-peer-id": hexId(to.id), index: image.index, type };
        logger.log("info", "sending a copy of the database for a repair", fields);
        const pieces = counted(image.pieces(), (bytes) => {
          member.metrics.repair.sentBytes += bytes;
        });
        const { headers, body, trailers } = withDigest(digest, patience.during(pieces));
        patience.begin();
        const response = await patience.post(network, {
          url: to.peerUrls[this.#failures % to.peerUrls.length] + copyPath,
          method: "POST",
          headers: {
            ...headersTo(local, to.id),
            ...headers,
            ...standingHeaders(standing),
            "content-type": type,
            [tokenHeader]: token,
            [indexHeader]: String(image.index),
            [termHeader]: String(image.term),
            [senderTermHeader]: String(member.raftStatus().hardState.term),
          },
          body,
          trailers,
          responseBytesMax,
        });
        if (response.status !== Status.done) throw new Error(describeResponse(response));
      });
      return true;
    } finally {
      patience.end();
    }
  }

  #withImage({ headers }: ServedRequest, use: (image: SentImage, type: string) => Promise<void>): Promise<void> {
    const { compression } = this.#ports;
    const { images } = this.#member;
    return compression !== undefined && headers[acceptHeader] === rowStreamType
      ? images.withStream({ compression, takesLeaves: headers[acceptLeavesHeader] === leafStreamType }, use)
      : images.withImage("member", (image) => use(image, "application/octet-stream"));
  }
}
