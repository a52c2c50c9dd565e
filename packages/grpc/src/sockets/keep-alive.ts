import type { Socket } from "node:net";

/** Source: etcd client/pkg/transport/keepalive_listener.go. */
const idleMs = 30_000;

/** Turns on TCP keepalive, so that a connection to a host that has vanished is closed although nothing is sent on it. */
export function enableKeepAlive(socket: Socket): void {
  socket.setKeepAlive(true, idleMs);
}
