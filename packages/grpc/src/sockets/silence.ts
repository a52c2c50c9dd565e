/**
 * Closes silent connections. An event loop that was delayed, by a stopped process or a busy machine, runs its timers
 * before it reads the input that arrived meanwhile. The sockets are therefore polled once more before one is closed.
 */

import type { Socket } from "node:net";
import { setImmediate } from "./real-timers.js";

/** To be called when a socket's timeout expires. */
export function destroyIfSilent(socket: Socket): void {
  const { bytesRead } = socket;
  setImmediate(() => {
    if (socket.bytesRead === bytesRead) socket.destroy();
  });
}
