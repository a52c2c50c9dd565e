/**
 * One raft message per POST: the channel of last resort, used while no stream is attached and towards members that are
 * not peers yet. At most four posts are under way and 64 messages wait.
 *
 * Source: etcd server/etcdserver/api/rafthttp/pipeline.go.
 */

import { messageBytes } from "@etcd-ts/api";
import { encodeMessage, sizeMessage } from "@etcd-ts/api/raftpb";
import { shownUrl } from "@etcd-ts/cli";
import type { Message } from "@etcd-ts/raft";
import type { Network, PostResponse } from "../env.js";
import { waitLimits } from "../scheduler/limits.js";
import { type LocalIdentity, requestHeaders } from "./identity.js";
import { reportsRemoval } from "./message-gate.js";
import type { PeerStatus } from "./peer-status.js";
import type { UrlPicker } from "./url-picker.js";

const postsMax = 4;
const responseBytesMax = 64 * 1024;
/** A large message still arrives over a connection that is this slow. */
const bytesPerMsMin = 100;

export interface PipelinePorts {
  readonly network: Network;
  readonly local: LocalIdentity;
  readonly picker: UrlPicker;
  readonly status: PeerStatus;
  /** Milliseconds that a small message may take until it is answered. */
  readonly responseMsMax: number;
  reportUnreachable(): void;
  /** The peer says that this member was removed from the cluster. */
  removed(): void;
}

export class Pipeline {
  readonly #ports: PipelinePorts;
  readonly #queue: Message[] = [];
  #posting = 0;
  #stopped = false;

  constructor(ports: PipelinePorts) {
    this.#ports = ports;
  }

  /** False when the message could not be queued. */
  send(message: Message): boolean {
    if (this.#stopped || this.#queue.length >= waitLimits.peerPipelineMessages) return false;
    this.#queue.push(message);
    this.#pump();
    return true;
  }

  stop(): void {
    this.#stopped = true;
    this.#queue.length = 0;
  }

  #pump(): void {
    while (this.#posting < postsMax) {
      const message = this.#queue.shift();
      if (message === undefined) return;
      this.#posting++;
      this.#post(message)
        .catch((error: unknown) => this.#failed(String(error)))
        .finally(() => {
          this.#posting--;
          this.#pump();
        });
    }
  }

  async #post(message: Message): Promise<void> {
    const { network, local, picker, status, responseMsMax } = this.#ports;
    const url = picker.pick();
    const body = messageBytes({ size: sizeMessage, encode: encodeMessage }, message);
    let response: PostResponse;
    try {
      response = await network.post({
        url: `${url}/raft`,
        method: "POST",
        headers: { ...requestHeaders(local), "content-type": "application/protobuf" },
        body,
        timeoutMs: responseMsMax + body.length / bytesPerMsMin,
        responseBytesMax,
      });
    } catch (error) {
      picker.unreachable(url);
      throw error;
    }
    if (this.#stopped) return;
    if (reportsRemoval(response)) return this.#ports.removed();
    if (response.status !== 204) {
      picker.unreachable(url);
      throw new Error(`unexpected http status ${response.status} while posting to ${shownUrl(url)}`);
    }
    status.activate();
    status.metrics.sentBytes += body.length;
  }

  #failed(cause: string): void {
    if (this.#stopped) return;
    this.#ports.status.deactivate("post raft message", cause);
    this.#ports.status.metrics.sentFailures++;
    this.#ports.reportUnreachable();
  }
}
