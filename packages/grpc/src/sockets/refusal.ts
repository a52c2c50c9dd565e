/**
 * How a server turns gRPC clients away from a port on which it still serves HTTP/1.1, and how that is recognised.
 *  A gRPC client counts a connection as ready once the server's SETTINGS have come, and sends calls on it. So a refused
 *  connection gets none: in the clear its only frame is a GOAWAY, and over TLS the handshake fails for lack of a common
 *  protocol. Both show that no request was processed, so a TCP proxy may offer the connection to another server.
 *  Source: RFC 9113 §3.4 and §6.8; RFC 7301 §3.2.
 */

import type { Socket } from "node:net";
import { ErrorCode, FrameType, frameHeaderBytes, writeFrameHeader, writeUint32 } from "../core/protocol.js";
import { setTimeout } from "./real-timers.js";

/** How long a refused client has to read the GOAWAY and close. */
const goodbyeMs = 1000;
/** An unencrypted TLS record with the fatal alert no_application_protocol. Its third byte is a minor version. */
const alertRecord = [21, 3, undefined, 0, 2, 2, 120];
/** A GOAWAY frame of less than 64 KiB whose last stream is 0, with the code REFUSED_STREAM. */
const goAwayFrame = [0, undefined, undefined, FrameType.goAway, ...Array<number>(12).fill(0), ErrorCode.refusedStream];

/** Ends a connection that has sent the preface of HTTP/2. `why` is ASCII. */
export function refuseHttp2(socket: Socket, why: string): void {
  const frame = Buffer.alloc(frameHeaderBytes + 8 + why.length);
  writeFrameHeader(frame, 0, 8 + why.length, FrameType.goAway, 0, 0);
  writeUint32(frame, frameHeaderBytes + 4, ErrorCode.refusedStream);
  frame.write(why, frameHeaderBytes + 8, "latin1");
  // Closing on unread bytes would reset the connection, and could destroy the frame in flight.
  socket.resume();
  socket.end(frame);
  setTimeout(() => socket.destroy(), goodbyeMs).unref();
}

/** Whether the first bytes that a server has sent are such a refusal. */
export function isRefusal(first: Uint8Array): boolean {
  return [alertRecord, goAwayFrame].some((form) => form.every((byte, at) => byte === undefined || byte === first[at]));
}

/** Whether the reason that a channel has ended with is such a refusal. */
export function isRefusalText(why: string): boolean {
  return /received GOAWAY: REFUSED_STREAM|alert no application protocol/.test(why);
}
