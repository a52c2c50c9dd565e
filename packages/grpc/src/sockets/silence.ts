/**
 * Ends connections on which nothing comes. A loop that was held up, by a stopped process or a busy machine, hears of the
 * time that has passed before it reads what has come meanwhile: so the sockets are read once more before one is ended.
 */

import type { Socket } from "node:net";
import { setImmediate } from "./real-timers.js";

/** To be called when a socket's time is over. */
export function destroyIfSilent(socket: Socket): void {
  const { bytesRead } = socket;
  setImmediate(() => {
    if (socket.bytesRead === bytesRead) socket.destroy();
  });
}
