/** An HTTP proxy for CONNECT. It takes every host for 127.0.0.1, so a name that exists nowhere is reached only through it. */

import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import type { Duplex } from "node:stream";

export interface ConnectProxy {
  /** `host:port`. */
  readonly address: string;
  /** The `host:port` of each request, also of those that were refused. */
  readonly targets: string[];
  close(): void;
}

/** It refuses requests without `credentials`, which are `name:password`, and repeats the ones that it got. */
export async function startConnectProxy(credentials: string): Promise<ConnectProxy> {
  const targets: string[] = [];
  const sockets = new Set<Duplex>();
  const server = createServer().on("connect", ({ url = "", headers }, client: Duplex) => {
    targets.push(url);
    sockets.add(client.on("error", () => {}));
    const given = Buffer.from(headers["proxy-authorization"]?.replace("Basic ", "") ?? "", "base64").toString();
    if (given !== credentials) return void client.end(`HTTP/1.1 407 Not ${given}\r\n\r\n${given}`);
    const upstream = connect(Number(url.split(":").at(-1)), "127.0.0.1", () => {
      client.write("HTTP/1.1 200 OK\r\n\r\n");
      client.pipe(upstream).pipe(client);
    });
    upstream.on("error", () => client.destroy());
    client.on("close", () => upstream.destroy());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    targets,
    close() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
