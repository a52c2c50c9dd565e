/**
 * The peer port of a process that may have to serve it before it has a member. The listeners stay open when the member
 * takes over, so that connections made earlier reach the member too.
 */

import { type AbsenceCode, absenceHeader } from "@etcd-ts/api";
import type { Listener, Network, ServedRequest } from "../env.js";

type Handler = (request: ServedRequest) => void;

export interface Refusal {
  readonly code?: AbsenceCode;
  readonly text: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface PeerPortHandlers {
  /** The route that is served with or without a member. */
  readonly ownRoute?: { readonly path: string; serve(request: ServedRequest): void };
  /** Sees the other requests while there is no member, and says why there is none. */
  refuse(request: ServedRequest): Refusal;
  /** Sees the requests that the member gets. */
  observe?(request: ServedRequest): void;
}

export class SharedPeerPort {
  /** The network to give to the member. */
  readonly network: Network;
  readonly #underlying: Network;
  readonly #handlers: PeerPortHandlers;
  readonly #listeners = new Map<string, Listener>();
  #serveMember: Handler | undefined;

  constructor(underlying: Network, handlers: PeerPortHandlers) {
    this.#underlying = underlying;
    this.#handlers = handlers;
    this.network = {
      post: (request) => underlying.post(request),
      openStream: (request) => underlying.openStream(request),
      closeIdle: (url) => underlying.closeIdle?.(url),
      checksumMismatches: () => underlying.checksumMismatches?.() ?? 0,
      serve: async (url, handler) => {
        this.#serveMember = (request) => {
          handlers.observe?.(request);
          handler(request);
        };
        await this.listen(url);
        return { close: () => this.#close(url) };
      },
    };
  }

  /** Does nothing for a URL that is served already. */
  async listen(url: string): Promise<void> {
    if (this.#listeners.has(url)) return;
    this.#listeners.set(url, await this.#underlying.serve(url, (request) => this.#serve(request)));
  }

  async close(): Promise<void> {
    await Promise.all([...this.#listeners.keys()].map((url) => this.#close(url)));
  }

  async #close(url: string): Promise<void> {
    const listener = this.#listeners.get(url);
    this.#listeners.delete(url);
    await listener?.close();
  }

  #serve(request: ServedRequest): void {
    const { ownRoute } = this.#handlers;
    if (request.target === ownRoute?.path) ownRoute.serve(request);
    else if (this.#serveMember !== undefined) this.#serveMember(request);
    else this.#refuse(request);
  }

  #refuse(request: ServedRequest): void {
    const { code, text, headers: own } = this.#handlers.refuse(request);
    const headers = { "content-type": "text/plain; charset=utf-8", connection: "close", ...own };
    request.respond(503, code === undefined ? headers : { ...headers, [absenceHeader]: code }, `${text}\n`);
  }
}
