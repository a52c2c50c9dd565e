/**
 * The systemd journal, by the stream that `systemd-cat` uses: Node has no datagram sockets of the kind its native
 * protocol asks for. It needs an event loop, so it runs on a thread, which goes on while the process exits.
 *
 * Source: systemd src/libsystemd/sd-journal/journal-send.c, sd_journal_stream_fd.
 */

import { createConnection, type Socket } from "node:net";
import type { Batch, Output } from "./output.js";

/** Syslog's priorities by zap's levels. */
const priorities: Readonly<Record<string, number>> = { debug: 7, info: 6, warn: 4, error: 3, fatal: 2 };
/** The level is the first field of a JSON line, and the second of a console line. */
const lineStart = /^(?:\{"level":"|\S+\t)(\w+)/gm;

export class JournalOutput implements Output {
  readonly #path: string;
  #socket: Socket | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  send({ bytes, done }: Batch): void {
    if (!this.#socket?.writable) this.#socket = this.#connect();
    const text = new TextDecoder().decode(bytes);
    this.#socket.write(
      text.replace(lineStart, (start, level: string) => `<${priorities[level] ?? 6}>${start}`),
      (error) => done(error ? { writtenBytes: 0, error: error.message } : { writtenBytes: bytes.length }),
    );
  }

  poll(): void {
    // The socket makes progress by itself.
  }

  close(): void {
    this.#socket?.destroy();
  }

  #connect(): Socket {
    // The journal shuts its own direction down as soon as it has accepted.
    const socket = createConnection({ path: this.#path, allowHalfOpen: true });
    // The header has the identifier, the unit, the priority, whether lines have their own, and three ways of forwarding.
    socket.write("etcd\n\n6\n1\n0\n0\n0\n");
    // Each write reports its own failure.
    return socket.on("error", () => {}).unref();
  }
}
