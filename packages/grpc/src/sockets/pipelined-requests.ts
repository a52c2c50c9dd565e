/**
 * Requests that a client sends over HTTP/1.1 before it has read the last answer. Node hands out hundreds of them in one
 * turn; here each is begun when the answer before it has left, so that a client gets no more work done at a time than
 * by asking and reading. Source: Go net/http conn.serve, which reads one request at a time.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { setImmediate } from "./real-timers.js";

type Listener = (request: IncomingMessage, response: ServerResponse) => void;

/** Requests that may wait on one connection; one more ends it. Node still parses the rest of that read, 64 KiB at most. */
const waitingMax = 100;

/** `onOverflow` is called before a connection with too many waiting requests is closed. */
export function serializePipelined(listener: Listener, onOverflow?: (socket: Socket) => void): Listener {
  /** Behind the request that is being answered, by connection. */
  const waiting = new WeakMap<Socket, (() => void)[]>();
  return (request, response) => {
    const { socket } = request;
    if (socket.destroyed) return;
    const begin = (): void => {
      response.once("close", () => {
        const next = socket.destroyed ? undefined : waiting.get(socket)?.shift();
        if (next === undefined) waiting.delete(socket);
        // Answers that the system takes at once would else follow each other within one turn.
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
