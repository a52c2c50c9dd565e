/**
 * Another member, as this one reaches it: a stream in each direction for appends, one for everything else, and the
 * pipeline while neither is there.
 *
 * Source: etcd server/etcdserver/api/rafthttp/peer.go.
 */

import { type Message, MessageType } from "@etcd-ts/raft";
import type { Clock, Logger, Network, ServedBody } from "../env.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import type { PeerRefusal } from "./exclusion.js";
import { hexId, type LocalIdentity } from "./identity.js";
import { malformed, misdirected } from "./message-gate.js";
import { PeerStatus } from "./peer-status.js";
import { Pipeline } from "./pipeline.js";
import { respondsOnNewConnection } from "./port-probe.js";
import { Prober } from "./prober.js";
import { setSilenceTimer } from "./silence.js";
import {
  AppendStreamDecoder,
  AppendStreamEncoder,
  MessageStreamDecoder,
  MessageStreamEncoder,
} from "./stream-codec.js";
import { StreamReader } from "./stream-reader.js";
import { StreamWriter } from "./stream-writer.js";
import { UrlPicker } from "./url-picker.js";

export interface PeerEnvironment {
  readonly clock: Clock;
  readonly network: Network;
  readonly logger: Logger;
  readonly local: LocalIdentity;
  readonly dialTimeoutMs: number;
  /** How long a peer may be silent while it is read from; see `--raft-read-timeout`. */
  readonly readTimeoutMs: number;
  readonly metrics: Pick<MemberMetrics, "peer" | "removePeer">;
  /** A message from any member, whether it is known or not. */
  received(message: Message): void;
  isRemoved(id: bigint): boolean;
  /** Of the last entry that this member has applied; 0 before it runs. */
  appliedIndex(): number;
  /** A peer can be reached, after it could not. */
  becameActive(): void;
  /** The last stream with a peer has closed. */
  disconnected(id: bigint): void;
  reportUnreachable(id: bigint): void;
  /** A peer says that this member was removed from the cluster. */
  removed(by: bigint): void;
  /** See `StreamReaderPorts`. */
  dialled(id: bigint, refusal: PeerRefusal | undefined): void;
}

export type StreamKind = "append" | "message";

export class Peer {
  readonly id: bigint;
  readonly picker: UrlPicker;
  readonly status: PeerStatus;
  readonly #environment: PeerEnvironment;
  readonly #pipeline: Pipeline;
  readonly #appendWriter: StreamWriter;
  readonly #messageWriter: StreamWriter;
  readonly #readers: readonly StreamReader[];
  readonly #prober: Prober;
  /** Why a message was dropped last: it may come again and again. */
  #lastFault: string | undefined;

  constructor(environment: PeerEnvironment, id: bigint, urls: readonly string[]) {
    const { clock, network, logger, local, dialTimeoutMs, readTimeoutMs, appliedIndex } = environment;
    this.id = id;
    this.#environment = environment;
    this.picker = new UrlPicker(urls);
    this.status = new PeerStatus(
      clock,
      logger,
      id,
      environment.metrics.peer(hexId(id)),
      () => environment.becameActive(),
      () => environment.disconnected(id),
    );
    const reports = {
      reportUnreachable: () => environment.reportUnreachable(id),
      removed: () => environment.removed(id),
    };
    const { picker, status } = this;
    this.#pipeline = new Pipeline({ network, local, picker, status, responseMsMax: readTimeoutMs, ...reports });
    const writerPorts = { clock, status, heartbeatMs: readTimeoutMs / 3, ...reports };
    this.#appendWriter = new StreamWriter(writerPorts, () => new AppendStreamEncoder());
    this.#messageWriter = new StreamWriter(writerPorts, () => new MessageStreamEncoder());
    const readerPorts = {
      clock,
      network,
      logger,
      local,
      remoteId: id,
      picker,
      status,
      dialTimeoutMs,
      dialled: (refusal: PeerRefusal | undefined) => environment.dialled(id, refusal),
      silenceMsMax: readTimeoutMs,
    };
    const onMessage = (message: Message): void => this.#receive(message);
    this.#readers = [
      new StreamReader(readerPorts, {
        path: "/raft/stream/msgapp/",
        makeDecoder: (deliver) => new AppendStreamDecoder(local.memberId, id, deliver),
        onMessage,
      }),
      new StreamReader(readerPorts, {
        path: "/raft/stream/message/",
        makeDecoder: (deliver) => new MessageStreamDecoder(deliver),
        onMessage,
      }),
    ];
    const { metrics } = status;
    this.#prober = new Prober({ clock, network, logger, remoteId: id, picker, metrics, appliedIndex });
  }

  start(): void {
    for (const reader of this.#readers) reader.start();
    this.#prober.start();
  }

  /**
   * Replaces the streams from a peer that should be sending, if it responds on a new connection while they stay silent for
   * another `waitMs`. Otherwise only the read timeout would end them.
   */
  async redialIfSilent(waitMs: number): Promise<void> {
    const { clock, network, dialTimeoutMs } = this.#environment;
    const { heardAtMs, connectedSince } = this.status;
    if (connectedSince === undefined || clock.now() - heardAtMs < waitMs) return;
    if (!(await respondsOnNewConnection(network, this.picker.pick(), dialTimeoutMs))) return;
    setSilenceTimer(clock, waitMs, () => {
      if (this.status.heardAtMs === heardAtMs) for (const reader of this.#readers) reader.redial();
    });
  }

  /** The peer dialled us for a stream of this kind. */
  attach(kind: StreamKind, body: ServedBody): void {
    (kind === "append" ? this.#appendWriter : this.#messageWriter).attach(body);
  }

  /** Any message but a snapshot, which is sent with its database. It leaves with the next `flush`, or before. */
  send(message: Message): void {
    if (this.#channelFor(message).send(message)) return;
    this.status.metrics.sentFailures++;
    this.#environment.reportUnreachable(this.id);
  }

  flush(): void {
    this.#appendWriter.flush();
    this.#messageWriter.flush();
  }

  /** Raft tolerates loss: what is not let through is dropped. */
  #receive(message: Message): void {
    const fault = misdirected(message, this.#environment) ?? malformed(message);
    if (fault === undefined) return this.#environment.received(message);
    this.status.metrics.receivedFailures++;
    if (fault === this.#lastFault) return;
    this.#lastFault = fault;
    this.#environment.logger.log("warn", "dropped a message of a peer", { "peer-id": hexId(this.id), error: fault });
  }

  stop(): void {
    for (const reader of this.#readers) reader.stop();
    this.#prober.stop();
    this.#environment.metrics.removePeer(hexId(this.id));
    this.#appendWriter.close();
    this.#messageWriter.close();
    this.#pipeline.stop();
  }

  #channelFor(message: Message): { send(message: Message): boolean } {
    if (message.type === MessageType.app && this.#appendWriter.isAttached) return this.#appendWriter;
    return this.#messageWriter.isAttached ? this.#messageWriter : this.#pipeline;
  }
}
