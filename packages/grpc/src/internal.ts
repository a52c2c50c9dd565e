/** The code that paces sockets, for the simulator. */

export { FlushBatch } from "./sockets/flush-batch.js";
export { HandshakeQueue } from "./sockets/handshake-queue.js";
export { SocketDriver, type SocketLoop } from "./sockets/socket-driver.js";
