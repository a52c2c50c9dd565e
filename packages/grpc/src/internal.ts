/** The code that paces sockets, for the simulator. */

export type { Http2Connection } from "./core/connection.js";
export { AcceptPriority } from "./sockets/accept-priority.js";
export { FlushBatch } from "./sockets/flush-batch.js";
export { HandshakeQueue } from "./sockets/handshake-queue.js";
export { ReadingLimit } from "./sockets/reading-limit.js";
export { SocketDriver, type SocketLoop } from "./sockets/socket-driver.js";
