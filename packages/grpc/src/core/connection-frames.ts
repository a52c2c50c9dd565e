/**
 * The frames that manage a connection: SETTINGS, PING, GOAWAY and WINDOW_UPDATE. They are validated and applied here.
 * Source: RFC 9113 §6.5 to §6.9.
 */
import { BandwidthPings } from "./bandwidth-pings.js";
import { type ControlFrames, pingPurpose } from "./control-frames.js";
import type { FloodGuard } from "./flood-guard.js";
import type { ConnectionLimits, LimitName } from "./limits.js";
import { applySettings } from "./peer-settings.js";
import { PingPolicy } from "./ping-policy.js";
import { ErrorCode, Flag, initialWindowBytes, readUint32, streamIdMax, windowBytesMax } from "./protocol.js";
import type { SendScheduler } from "./send-scheduler.js";
import { wrongLength } from "./stream-frames.js";
import type { StreamTable } from "./stream-table.js";
import { latin1String } from "./text.js";

/** The connection that the frames belong to. */
export interface ConnectionFramesOwner {
  /** The time of the last event, in milliseconds. */
  now(): number;
  setPeerStreamsMax(count: number): void;
  /** The peer's settings have been applied. */
  onSettings(): void;
  /** The peer has acknowledged the PING that followed our first GOAWAY. */
  onDrainPing(): void;
  /** The peer has acknowledged the PING of `InputLag`. */
  onLagPing(): void;
  /** The peer has not processed our streams above `lastStreamId`, and takes no new ones. */
  onGoAway(lastStreamId: number, code: ErrorCode, debug: string): void;
  /** The peer broke a rule on a stream. */
  streamError(streamId: number, code: ErrorCode, why: string): void;
  /** The peer broke a rule of the connection. */
  fail(code: ErrorCode, why: string): void;
  reportLimit(limit: LimitName): void;
  wantFlush(): void;
}

export interface ConnectionFramesParts {
  readonly isServer: boolean;
  readonly limits: ConnectionLimits;
  readonly table: StreamTable;
  readonly scheduler: SendScheduler;
  readonly control: ControlFrames;
  readonly guard: FloodGuard;
}

/** Visiting this many streams because of one frame costs the peer one token, like a frame without effect. */
const streamsSeenPerToken = 1000;
/** Waking this many streams also costs one token, because each may then send a frame of one byte. */
const streamsWokenPerToken = 50;
/**
 * grpc-go raises its window by a third or more at a time, up to 16 MiB, however many streams are open. Such steps are few,
 * and free. Source: grpc-go internal/transport/bdp_estimator.go.
 */
const freeWindowGrowth = 1.3;
const freeWindowBytesMax = 16 * 1024 * 1024;

/** The frames' payloads are `bytes[start..end)`, valid only during the calls. */
export class ConnectionFrames {
  /** The peer's first SETTINGS have come. */
  settingsSeen = false;
  /** The peer has sent GOAWAY. */
  peerGoingAway = false;

  readonly #owner: ConnectionFramesOwner;
  readonly #isServer: boolean;
  readonly #table: StreamTable;
  readonly #scheduler: SendScheduler;
  readonly #control: ControlFrames;
  readonly #guard: FloodGuard;
  readonly #pingPolicy: PingPolicy;
  readonly #bandwidthPings = new BandwidthPings();
  #largestPeerWindowBytes: number = initialWindowBytes;

  constructor(owner: ConnectionFramesOwner, parts: ConnectionFramesParts) {
    this.#owner = owner;
    this.#isServer = parts.isServer;
    this.#table = parts.table;
    this.#scheduler = parts.scheduler;
    this.#control = parts.control;
    this.#guard = parts.guard;
    this.#pingPolicy = new PingPolicy(parts.limits.keepalive);
  }

  onSettings(flags: number, streamId: number, bytes: Uint8Array, start: number, end: number): void {
    if (streamId !== 0) return this.#owner.fail(ErrorCode.protocolError, "SETTINGS on a stream");
    if ((flags & Flag.ack) !== 0) {
      if (end !== start) this.#owner.fail(ErrorCode.frameSizeError, wrongLength);
      return;
    }
    if ((end - start) % 6 !== 0) return this.#owner.fail(ErrorCode.frameSizeError, wrongLength);
    if (this.settingsSeen && !this.#guard.countIdleFrame()) return;
    const target = {
      announceTableOff: () => this.#scheduler.announceTableOff(),
      setPeerStreamsMax: (count: number) => this.#owner.setPeerStreamsMax(count),
      setInitialWindow: (size: number) => this.#setInitialWindow(size),
      fail: (code: ErrorCode, why: string) => this.#owner.fail(code, why),
    };
    if (!applySettings(target, { bytes, start, end, isServer: this.#isServer })) return;
    this.settingsSeen = true;
    this.#control.settingsAck();
    this.#owner.onSettings();
  }

  #setInitialWindow(bytes: number): boolean {
    if (!this.#scheduler.setStreamWindow(bytes)) return true;
    const streams = this.#table.list((stream) => stream.unsentBytes > 0 || stream.sendCredit > 0);
    const isFree = bytes >= this.#largestPeerWindowBytes * freeWindowGrowth && bytes <= freeWindowBytesMax;
    this.#largestPeerWindowBytes = Math.max(this.#largestPeerWindowBytes, bytes);
    const cost = this.#table.size / streamsSeenPerToken + streams.length / streamsWokenPerToken;
    if (!isFree && !this.#guard.countIdleFrame(cost, "the windows of too many streams changed too often")) return false;
    if (!this.#scheduler.lookAtWindows(streams)) {
      this.#owner.fail(ErrorCode.flowControlError, "SETTINGS_INITIAL_WINDOW_SIZE overflows a window");
      return false;
    }
    this.#owner.wantFlush();
    return true;
  }

  onPing(flags: number, streamId: number, bytes: Uint8Array, start: number, end: number): void {
    if (streamId !== 0) return this.#owner.fail(ErrorCode.protocolError, "PING on a stream");
    if (end - start !== 8) return this.#owner.fail(ErrorCode.frameSizeError, wrongLength);
    if ((flags & Flag.ack) !== 0) {
      const purpose = readUint32(bytes, start) === 0 ? readUint32(bytes, start + 4) : 0;
      if (purpose === pingPurpose.drain) this.#owner.onDrainPing();
      else if (purpose === pingPurpose.lag) this.#owner.onLagPing();
      else this.#guard.countIdleFrame();
      return;
    }
    if (!this.#isServer) {
      this.#control.pingAck(bytes, start, end);
      this.#guard.countIdleFrame();
      return;
    }
    const { wrote, takenBytes, framedBytes } = this.#scheduler;
    if (this.#bandwidthPings.mayWait(bytes, start, takenBytes + framedBytes))
      this.#control.pingAckLater(bytes, start, end);
    else this.#control.pingAck(bytes, start, end);
    this.#scheduler.wrote = false;
    if (!this.#pingPolicy.allows(this.#owner.now(), { wrote, streams: this.#table.size })) {
      this.#owner.reportLimit("pings");
      this.#owner.fail(ErrorCode.enhanceYourCalm, "too_many_pings");
    }
  }

  onGoAway(streamId: number, bytes: Uint8Array, start: number, end: number): void {
    if (streamId !== 0) return this.#owner.fail(ErrorCode.protocolError, "GOAWAY on a stream");
    if (end - start < 8) return this.#owner.fail(ErrorCode.frameSizeError, wrongLength);
    if (this.peerGoingAway && !this.#guard.countIdleFrame()) return;
    this.peerGoingAway = true;
    const code = readUint32(bytes, start + 4);
    const debug = latin1String(bytes, start + 8, Math.min(end, start + 8 + 1024));
    this.#owner.onGoAway(readUint32(bytes, start) & streamIdMax, code, debug);
  }

  onWindowUpdate(streamId: number, bytes: Uint8Array, start: number, end: number): void {
    if (end - start !== 4) return this.#owner.fail(ErrorCode.frameSizeError, wrongLength);
    const increment = readUint32(bytes, start) & windowBytesMax;
    if (streamId === 0) {
      if (increment === 0) return this.#owner.fail(ErrorCode.protocolError, "WINDOW_UPDATE of 0");
      if (!this.#scheduler.addConnectionWindow(increment)) {
        this.#owner.fail(ErrorCode.flowControlError, "connection window too large");
        return;
      }
    } else {
      const stream = this.#table.get(streamId);
      if (stream === undefined) {
        if (this.#table.isIdle(streamId)) this.#owner.fail(ErrorCode.protocolError, "WINDOW_UPDATE on an idle stream");
        return;
      }
      if (increment === 0) return this.#owner.streamError(streamId, ErrorCode.protocolError, "WINDOW_UPDATE of 0");
      if (!this.#scheduler.addStreamWindow(stream, increment)) {
        return this.#owner.streamError(streamId, ErrorCode.flowControlError, "stream window too large");
      }
    }
    if (this.#scheduler.waiting) this.#owner.wantFlush();
  }
}
