/** Tells a port that closes every new connection from one that waits for TLS. A request fails alike on both. */

import { once } from "node:events";
import { dial, inForeground } from "@etcd-ts/grpc";

/** A port that takes the connection waits far longer for the client's first bytes. */
const silenceMs = 400;

/** Whether the port accepts a connection, and closes it although nothing was sent. Never rejects. */
export async function closesAtOnce(url: URL, timeoutMs: number): Promise<boolean> {
  const port = Number(url.port || (url.protocol === "https:" ? 443 : 80));
  const socket = dial({ host: url.hostname.replace(/^\[|\]$/g, ""), port });
  try {
    await inForeground(once(socket, "connect", { signal: AbortSignal.timeout(timeoutMs) }));
    await inForeground(once(socket.resume(), "end", { signal: AbortSignal.timeout(silenceMs) }));
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ECONNRESET";
  } finally {
    socket.destroy();
  }
}
