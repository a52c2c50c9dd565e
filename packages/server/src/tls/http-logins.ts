/**
 * Which connections have a certificate that signs in over HTTP. A proxy that adds no header looks like any other client, and
 * would lend its user to all its clients. So only a certificate that was issued for this purpose signs in.
 */

import type { PeerInfo } from "@etcd-ts/grpc";

/** The organizational unit in the subject of such a certificate. */
export const httpLoginUnit = "etcd-http-login";

type Client = Pick<PeerInfo, "address" | "commonName">;

/** It holds an entry only while a connection is open. */
export class HttpLogins {
  /** The clients of a unix socket share their address. */
  readonly #connections = new Map<string, Set<{ readonly signsIn: boolean }>>();

  /** `subject` has one attribute on each line. Returns the function to call when the connection has closed. */
  opened(client: Client, subject: string): () => void {
    const key = keyOf(client);
    const connection = { signsIn: subject.split(/\n| \+ /).includes(`OU=${httpLoginUnit}`) };
    const open = this.#connections.get(key) ?? new Set();
    this.#connections.set(key, open.add(connection));
    return () => {
      open.delete(connection);
      if (open.size === 0) this.#connections.delete(key);
    };
  }

  signsIn(client: Client): boolean {
    const open = this.#connections.get(keyOf(client));
    return open !== undefined && [...open].every(({ signsIn }) => signsIn);
  }
}

function keyOf({ address, commonName = "" }: Client): string {
  return `${address} ${commonName}`;
}
