/**
 * Sends a follower that is too far behind the whole database: raft's message and an image behind it, in one POST. The
 * message is given the index, term and configuration of the image, which is newer than what raft had in mind. For their
 * digest see body-digest.ts. A member that says that it takes a row or leaf stream gets that in place of the bbolt image.
 * snapshot-queue.ts decides when a transfer begins.
 *
 * Source: etcd server/etcdserver/api/rafthttp/snapshot_sender.go, server.go sendMergedSnap.
 */

import { shownUrl } from "@etcd-ts/cli";
import type { Message } from "@etcd-ts/raft";
import type { Clock, Compression, Logger, Network } from "../env.js";
import type { Member } from "../member/member.js";
import { beginSnapshot } from "../metrics/measured.js";
import type { SentImage } from "../storage/snapshot/image-maker.js";
import { leafStreamType, rowStreamType } from "../storage/snapshot/row-stream.js";
import { counted } from "./body.js";
import { withDigest, withMessageDigest } from "./body-digest.js";
import { standingHeaders } from "./data-standing.js";
import { hexId, type LocalIdentity, requestHeaders } from "./identity.js";
import { reportsRemoval } from "./message-gate.js";
import type { PeerStatus } from "./peer-status.js";
import { Patience } from "./silence.js";
import { SnapshotQueue, type SnapshotRequest, type Transfer } from "./snapshot-queue.js";
import { encodeMessageFrame } from "./stream-codec.js";
import type { UrlPicker } from "./url-picker.js";
import { v2Membership } from "./v2-membership.js";

export interface SnapshotSenderPorts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly network: Network;
  readonly compression?: Compression | undefined;
  readonly local: LocalIdentity;
  /** How long the receiver may take nothing and say nothing. */
  readonly silenceMsMax: number;
  /** The peer says that this member was removed from the cluster. */
  removed(): void;
  /** A snapshot has arrived at a peer that does not send the headers of etcd-ts. */
  sentToGo(): void;
  /** Whether a learner is about to become a voter, and so does not wait for other learners. */
  isFutureVoter(id: bigint): boolean;
}

/** What the sender needs of this member. */
export type SendingMember = Pick<
  Member,
  "digest" | "holdLog" | "images" | "membership" | "quarantine" | "raftStatus" | "reportSnapshot" | "reportUnreachable"
>;

/**
 * A receiver that reports no progress responds only once everything is on its disk. This much time is allowed for each
 * byte, on top of the usual timeout.
 */
const bytesPerMsMin = 1000;
const imageType = "application/octet-stream";
const responseBytesMax = 64 * 1024;
/** The log is kept for this long after a snapshot arrived. Source: etcd server.go releaseDelayAfterSnapshot. */
const releaseDelayMs = 30_000;
/** Raft tries again at every heartbeat, so the same failure is logged again only after this long. */
const repeatLogMs = 60_000;

export class SnapshotSender {
  readonly #ports: SnapshotSenderPorts;
  readonly #queue: SnapshotQueue;
  /** By follower: until when another snapshot means that the last one did not catch it up. */
  readonly #repeatsUntilMs = new Map<bigint, number>();
  readonly #loggedFailures = new WeakMap<PeerStatus, { readonly error: string; readonly atMs: number }>();

  constructor(ports: SnapshotSenderPorts) {
    this.#ports = ports;
    this.#queue = new SnapshotQueue(ports.clock);
  }

  /** Tells raft through `member` what became of it. */
  send(member: SendingMember, message: Message, picker: UrlPicker, status: PeerStatus): void {
    this.#queue.add({
      to: message.to,
      receiver: () => this.#receiverOf(member, message),
      begin: () => this.#begin(member, message, picker, status),
    });
  }

  stop(): void {
    this.#queue.stop();
  }

  #receiverOf(member: SendingMember, { to, term }: Message): ReturnType<SnapshotRequest["receiver"]> {
    const { hardState, progress } = member.raftStatus();
    const receiver = progress.find(({ id }) => id === to);
    if (hardState.term !== term || receiver?.state !== "snapshot") return "obsolete";
    if (!receiver.isLearner || this.#ports.isFutureVoter(to)) return "voter";
    return receiver.recentActive ? "learner" : "silent learner";
  }

  #begin(member: SendingMember, message: Message, picker: UrlPicker, status: PeerStatus): Transfer {
    const { clock, logger } = this.#ports;
    const release = member.holdLog();
    const url = picker.pick();
    const to = hexId(message.to);
    const { metrics } = status;
    const beganMs = clock.now();
    this.#warnIfRepeated(message.to);
    const ended = beginSnapshot(metrics.snapshotSent, clock);
    const patience = new Patience(clock, { silenceMsMax: this.#ports.silenceMsMax, bytesPerMsMin });
    let progressedAtMs: number | undefined;
    let isAbandoned = false;
    const hasArrived = this.#withImage(member, url, async (image, type) => {
      const standing = await member.quarantine.data.copyingTo(message.to);
      logger.log("info", "sending database snapshot", { "snapshot-index": image.index, "remote-peer-id": to, type });
      const frame = frameOf(message, member, image);
      const body = counted(framed(frame, image), (size) => {
        metrics.sentBytes += size;
        progressedAtMs = clock.now();
      });
      progressedAtMs = clock.now();
      patience.begin();
      const pieces = patience.during(body);
      const sent =
        type === leafStreamType ? withMessageDigest(member.digest, frame, pieces) : withDigest(member.digest, pieces);
      await this.#post(url, { ...sent, headers: { ...sent.headers, ...standingHeaders(standing) } }, patience, type);
      return image.index;
    })
      .finally(() => patience.end())
      .then(
        (index) => {
          status.activate();
          ended("success");
          this.#loggedFailures.delete(status);
          logger.log("info", "sent database snapshot", { "remote-peer-id": to });
          // The follower may still be left behind while it gets what was written meanwhile.
          this.#repeatsUntilMs.set(message.to, clock.now() + 2 * (clock.now() - beganMs) + releaseDelayMs);
          member.reportSnapshot(message.to, "finish", index);
          clock.setTimer(releaseDelayMs, release);
          if (!status.supportsRetries) this.#ports.sentToGo();
          return true;
        },
        (error: unknown) => {
          // An abandoned learner is slow, but it is connected.
          if (!isAbandoned) {
            picker.unreachable(url);
            status.deactivate("post database snapshot", String(error));
          }
          metrics.sentFailures++;
          ended("failure");
          this.#logFailure(message.to, status, String(error));
          member.reportUnreachable(message.to);
          member.reportSnapshot(message.to, "failure");
          release();
          return false;
        },
      );
    const abandon = (reason: string): void => {
      isAbandoned = true;
      patience.abandon(reason);
    };
    return { ended: hasArrived, progressedAtMs: () => progressedAtMs, abandon };
  }

  #logFailure(follower: bigint, status: PeerStatus, error: string): void {
    const { clock, logger } = this.#ports;
    const last = this.#loggedFailures.get(status);
    if (last?.error === error && clock.now() - last.atMs < repeatLogMs) return;
    this.#loggedFailures.set(status, { error, atMs: clock.now() });
    logger.log("warn", "failed to send database snapshot", { "remote-peer-id": hexId(follower), error });
  }

  #warnIfRepeated(follower: bigint): void {
    const { clock, logger } = this.#ports;
    const untilMs = this.#repeatsUntilMs.get(follower);
    this.#repeatsUntilMs.delete(follower);
    if (untilMs === undefined || clock.now() > untilMs) return;
    logger.log("warn", "a follower needs another snapshot right after the last one", {
      "remote-peer-id": hexId(follower),
      advice:
        "if this repeats, more is written during a transfer than the WAL keeps; raise --max-wal-bytes or write less",
    });
  }

  /** The receiver is asked each time: it may have been replaced by Go etcd or another release since the last one. */
  async #withImage(
    member: SendingMember,
    url: string,
    use: (image: SentImage, type: string) => Promise<number>,
  ): Promise<number> {
    const { network, local, compression, silenceMsMax } = this.#ports;
    if (compression !== undefined) {
      const request = { url: `${url}/raft/snapshot`, headers: requestHeaders(local), timeoutMs: silenceMsMax };
      // A proxy may let only the POST through.
      const response = await network.post({ ...request, method: "GET", responseBytesMax }).catch(() => undefined);
      const accepted = response?.headers["accept-post"]?.split(", ") ?? [];
      if (accepted.includes(rowStreamType)) {
        return member.images.withStream({ compression, takesLeaves: accepted.includes(leafStreamType) }, use);
      }
    }
    return member.images.withImage("member", (image) => use(image, imageType));
  }

  async #post(
    url: string,
    { headers, body, trailers }: ReturnType<typeof withDigest>,
    patience: Patience,
    type: string,
  ): Promise<void> {
    const { network, local } = this.#ports;
    const response = await patience.post(network, {
      url: `${url}/raft/snapshot`,
      method: "POST",
      headers: { ...requestHeaders(local), "content-type": type, ...headers },
      body,
      trailers,
      responseBytesMax,
    });
    if (reportsRemoval(response)) this.#ports.removed();
    if (response.status !== 204) {
      const text = new TextDecoder().decode(response.body).trim();
      throw new Error(`unexpected http status ${response.status} while posting to ${shownUrl(url)}: ${text}`);
    }
  }
}

function frameOf(message: Message, member: SendingMember, image: SentImage): Uint8Array {
  const { index, term, confState } = image;
  const data = v2Membership(member.membership);
  return encodeMessageFrame({ ...message, snapshot: { data, metadata: { index, term, confState } } });
}

async function* framed(frame: Uint8Array, image: SentImage): AsyncGenerator<Uint8Array> {
  yield frame;
  yield* image.pieces();
}
