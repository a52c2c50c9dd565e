/**
 * The receiving end of a stream: dials the peer, decodes what it sends, and dials again when the stream ends, at most
 * ten times a second. A stream that is silent for too long is dead: the peer sends signs of life.
 *
 * Source: etcd server/etcdserver/api/rafthttp/stream.go (streamReader).
 */

import { DecodeError } from "@etcd-ts/api";
import { shownUrl } from "@etcd-ts/cli";
import type { Message } from "@etcd-ts/raft";
import type { Clock, Logger, Network, PeerStream, Timer } from "../env.js";
import type { PeerRefusal } from "./exclusion.js";
import { hexId, isReleaseTooOld, type LocalIdentity, parseHexId, releaseTooOld, requestHeaders } from "./identity.js";
import type { PeerStatus } from "./peer-status.js";
import { restoreConflict, restoreHeader } from "./restore-id.js";
import { setSilenceTimer } from "./silence.js";
import { type StreamDecoder, StreamFormatError } from "./stream-codec.js";
import type { UrlPicker } from "./url-picker.js";

export const dialRetryMs = 100;
/** Source: etcd client/pkg/transport/transport.go, TLSHandshakeTimeout. */
const handshakeTimeoutMs = 10_000;

export interface StreamReaderPorts {
  readonly clock: Clock;
  readonly network: Network;
  readonly logger: Logger;
  readonly local: LocalIdentity;
  readonly remoteId: bigint;
  readonly picker: UrlPicker;
  readonly status: PeerStatus;
  readonly dialTimeoutMs: number;
  readonly silenceMsMax: number;
  /** An attempt to open the stream has ended. `refusal` is set if the peer does not count this member in. */
  dialled(refusal: PeerRefusal | undefined): void;
}

export class StreamReader {
  readonly #ports: StreamReaderPorts;
  readonly #path: string;
  readonly #makeDecoder: (onMessage: (message: Message) => void) => StreamDecoder;
  readonly #onMessage: (message: Message) => void;
  #stream: PeerStream | undefined;
  #url = "";
  #timer: Timer | undefined;
  #lastHeardAt = 0;
  /** Status of the last response, if either side refused the stream: it is logged when it changes, not ten times a second. */
  #refusedWith: number | undefined;
  readonly #stopping = new AbortController();

  constructor(
    ports: StreamReaderPorts,
    options: {
      /** `/raft/stream/msgapp/` or `/raft/stream/message/`. */
      readonly path: string;
      readonly makeDecoder: (onMessage: (message: Message) => void) => StreamDecoder;
      readonly onMessage: (message: Message) => void;
    },
  ) {
    this.#ports = ports;
    this.#path = options.path;
    this.#makeDecoder = options.makeDecoder;
    this.#onMessage = options.onMessage;
  }

  start(): void {
    this.#dial().catch((error: unknown) => {
      this.#ports.status.deactivate("dial remote peer", String(error));
      this.#retry();
    });
  }

  stop(): void {
    this.#stopping.abort(new Error("the stream reader has stopped"));
    this.#timer?.cancel();
    this.#stream?.close();
  }

  /** Gives up a stream that has fallen silent, and opens another. */
  redial(): void {
    const stream = this.#stream;
    if (stream === undefined) return;
    stream.close();
    // A firewall that has forgotten this connection has forgotten the others too.
    this.#ports.network.closeIdle?.(`${this.#url}${this.#path}`);
    this.#lost(stream, "i/o timeout");
  }

  async #dial(): Promise<void> {
    const { local, picker, status } = this.#ports;
    const url = picker.pick();
    let stream: PeerStream;
    try {
      stream = await this.#open(url);
    } catch (error) {
      if (this.#stopped) return;
      picker.unreachable(url);
      status.deactivate(`dial remote peer`, String(error));
      this.#ports.dialled(undefined);
      return this.#retry();
    }
    if (this.#stopped) return stream.close();
    const clusterId = parseHexId(stream.headers["x-etcd-cluster-id"]);
    const isForeign = clusterId !== undefined && clusterId !== local.clusterId;
    const isAccepted = stream.status === 200 && !isForeign;
    if (isAccepted && !isReleaseTooOld(stream.headers)) {
      this.#read(stream, url);
      return this.#ports.dialled(undefined);
    }
    stream.close();
    const refusal = isForeign ? undefined : refusalIn(stream, local);
    this.#ports.dialled(refusal);
    if (isAccepted) return this.#refuseOldRelease(url);
    // The member may go on after this report, and then needs the stream when the right peer is back.
    if (refusal === "removed") return this.#retry();
    // One of another cluster that lets us in is as bad as one that refuses us.
    const refusedWith = stream.status === 200 ? 412 : stream.status;
    this.#logRefusal(refusedWith, url, refusal);
    picker.unreachable(url);
    status.deactivate("dial remote peer", `unexpected http status ${refusedWith}`);
    this.#retry();
  }

  #refuseOldRelease(url: string): void {
    const { logger, remoteId, status } = this.#ports;
    const fields = { "peer-id": hexId(remoteId), url: shownUrl(url), why: releaseTooOld };
    if (this.#refusedWith !== 200) logger.log("error", "a peer's release is too old", fields);
    this.#refusedWith = 200;
    status.deactivate("dial remote peer", releaseTooOld);
    this.#retry();
  }

  get #stopped(): boolean {
    return this.#stopping.signal.aborted;
  }

  /**
   * A TLS handshake gets more time, because members that are short of CPU would otherwise begin it again and again. The
   * peer counts as inactive after the dial timeout all the same.
   */
  #open(url: string): Promise<PeerStream> {
    const { clock, network, local, remoteId, status, dialTimeoutMs } = this.#ports;
    const request = {
      url: `${url}${this.#path}${hexId(local.memberId)}`,
      method: "GET",
      headers: { ...requestHeaders(local), "x-raft-to": hexId(remoteId) },
      timeoutMs: dialTimeoutMs,
      signal: this.#stopping.signal,
    } as const;
    if (!/^(https|unixs):/.test(url)) return network.openStream(request);
    const late = (): void => status.deactivate("dial remote peer", `no response in ${dialTimeoutMs} ms`);
    const timer = clock.setTimer(dialTimeoutMs, late);
    return network
      .openStream({ ...request, connectTimeoutMs: dialTimeoutMs, timeoutMs: dialTimeoutMs + handshakeTimeoutMs })
      .finally(() => timer.cancel());
  }

  #read(stream: PeerStream, url: string): void {
    this.#stream = stream;
    this.#url = url;
    this.#refusedWith = undefined;
    this.#ports.status.introduced(stream.headers);
    this.#ports.status.streamOpened();
    this.#ports.status.activate();
    this.#lastHeardAt = this.#ports.clock.now();
    const decoder = this.#makeDecoder(this.#onMessage);
    stream.start(
      (chunk) => {
        this.#lastHeardAt = this.#ports.clock.now();
        this.#ports.status.heard();
        this.#ports.status.metrics.receivedBytes += chunk.length;
        try {
          decoder.push(chunk);
        } catch (error) {
          // Anything else is a fault of this member's, which must not be taken for the peer's.
          if (!(error instanceof StreamFormatError || error instanceof DecodeError)) throw error;
          this.#ports.status.metrics.receivedFailures++;
          stream.close();
          this.#lost(stream, String(error));
        }
      },
      (error) => this.#lost(stream, error === undefined ? undefined : String(error)),
    );
    this.#watchSilence();
  }

  #watchSilence(): void {
    const { clock, silenceMsMax } = this.#ports;
    const restMs = this.#lastHeardAt + silenceMsMax - clock.now();
    this.#timer = setSilenceTimer(clock, Math.max(restMs, 0), () => {
      if (clock.now() - this.#lastHeardAt < silenceMsMax) return this.#watchSilence();
      this.redial();
    });
  }

  /** The end of a stream without error does not make the peer inactive: it may just have attached a newer one. */
  #lost(stream: PeerStream, error: string | undefined): void {
    if (this.#stream !== stream || this.#stopped) return;
    this.#stream = undefined;
    this.#timer?.cancel();
    if (error !== undefined) this.#ports.status.deactivate("read stream", error);
    this.#ports.status.streamClosed();
    this.#retry();
  }

  #logRefusal(status: number, url: string, refusal: PeerRefusal | undefined): void {
    if (this.#refusedWith === status) return;
    this.#refusedWith = status;
    const usual =
      status === 412 ? "it has another cluster id, or its version is incompatible" : "it may not know us yet";
    const why = refusal === undefined ? usual : "its data do not come from the same restore";
    const { logger, remoteId } = this.#ports;
    logger.log("warn", "a peer refuses our stream", { "peer-id": hexId(remoteId), url: shownUrl(url), status, why });
  }

  #retry(): void {
    if (this.#stopped) return;
    this.#timer = this.#ports.clock.setTimer(dialRetryMs, () => this.start());
  }
}

function refusalIn({ status, headers }: PeerStream, local: LocalIdentity): PeerRefusal | undefined {
  if (status === 410) return "removed";
  const conflict = restoreConflict(local.restoreId?.(), headers[restoreHeader]);
  return conflict && `${conflict} restore`;
}
