/**
 * Serialises pipelined HTTP/1.1 requests. Node emits hundreds of them in one event-loop iteration. Here each starts
 * only when the previous response has been sent, so that pipelining gets a client no more concurrent work than
 * sequential requests do. Source: Go net/http conn.serve, which reads one request at a time.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { setImmediate } from "./real-timers.js";

type Listener = (request: IncomingMessage, response: ServerResponse) => void;

/** Requests that may wait on one connection; one more ends it. Node still parses the rest of that read, 64 KiB at most. */
const waitingMax = 100;

/** `onOverflow` is called before a connection with too many waiting requests is closed. */
export function serializePipelined(listener: Listener, onOverflow?: (socket: Socket) => void): Listener {
  /** For each connection, the requests that wait for the one in progress. */
  const waiting = new WeakMap<Socket, (() => void)[]>();
  return (request, response) => {
    const { socket } = request;
    if (socket.destroyed) return;
    const begin = (): void => {
      response.once("close", () => {
        const next = socket.destroyed ? undefined : waiting.get(socket)?.shift();
        if (next === undefined) waiting.delete(socket);
        // Responses that the kernel takes at once would otherwise follow each other within one event-loop iteration.
        else setImmediate(() => socket.destroyed || next());
      });
      listener(request, response);
    };
    const queue = waiting.get(socket);
    if (queue === undefined) {
      waiting.set(socket, []);
      begin();
    } else if (queue.push(begin) > waitingMax) {
      onOverflow?.(socket);
      socket.destroy();
    }
  };
}
