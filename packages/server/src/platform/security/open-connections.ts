/**
 * Finds the open connections whose certificate was revoked after their handshake. Only a list that can be read counts, so a
 * file that is missing or half written costs no connection.
 */

import type { TLSSocket } from "node:tls";
import { clearTimeout, revokedSerial, setInterval, type TrustStore } from "@etcd-ts/grpc";
import { revoked } from "../../tls/certificate-rules.js";
import type { RevocationList } from "../../tls/revocation-list.js";
import type { RevocationFile } from "./revocation-file.js";

const checkIntervalMs = 1000;

export class OpenConnections {
  readonly #file: RevocationFile;
  readonly #onRevoked: (socket: TLSSocket, error: string) => void;
  /** Each has the authorities that admitted it, so that a change of the CA file does not change its verdict. */
  readonly #sockets: Map<TLSSocket, TrustStore> = new Map();
  #checked: RevocationList | undefined;
  /** It runs only while a connection is open. */
  #timer: NodeJS.Timeout | undefined;

  constructor(file: RevocationFile, onRevoked: (socket: TLSSocket, error: string) => void) {
    this.#file = file;
    this.#onRevoked = onRevoked;
  }

  /** Keeps an admitted socket until it closes. */
  add(socket: TLSSocket, trust: TrustStore): void {
    if (socket.destroyed) return;
    this.#sockets.set(socket, trust);
    this.#timer ??= setInterval(() => this.check(), checkIntervalMs).unref();
    socket.once("close", () => {
      this.#sockets.delete(socket);
      if (this.#sockets.size > 0) return;
      clearTimeout(this.#timer);
      this.#timer = undefined;
    });
  }

  /** For a socket that no guard has checked. */
  addAndCheck(socket: TLSSocket, trust: TrustStore): void {
    this.add(socket, trust);
    const list = attempt(() => this.#file.read());
    if (typeof list === "object") this.#checkOne(socket, trust, list);
  }

  /** Runs every second, and looks at the connections only if the list has changed. */
  check(): void {
    const list = attempt(() => this.#file.read());
    if (typeof list !== "object" || list === this.#checked) return;
    this.#checked = list;
    for (const [socket, trust] of this.#sockets) this.#checkOne(socket, trust, list);
  }

  #checkOne(socket: TLSSocket, trust: TrustStore, list: RevocationList): void {
    if (socket.destroyed) return;
    const error = attempt(() => revoked(list, (serials) => revokedSerial(socket, trust, serials)));
    if (error !== undefined) this.#onRevoked(socket, error);
  }
}

/** A file or a certificate that cannot be read is no evidence of a revocation. */
function attempt<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
