/**
 * Ports for servers that a test starts, and starts again. They lie below those that the system gives to outgoing
 * connections and to `listen(0)`, so nothing takes one by chance while its server is down.
 *
 * Test processes share the range in blocks. A process owns a block while it listens on the block's first port, so the
 * kernel decides who gets it and releases it when the process ends.
 */

import { createServer, type Server } from "node:net";

const first = 10_000;
const blockSize = 20;
/** The range ends at 32,000. Source: Linux's net.ipv4.ip_local_port_range begins at 32768; elsewhere it is 49152. */
const blockCount = 1100;
/** A process that needs more, such as a long soak, uses its oldest ports again. */
const ownedBlocksMax = 100;
/** Prime, so that processes with neighbouring ids begin far apart. */
const stride = 7919;

const unused: number[] = [];
const used: number[] = [];
let nextBlock = (process.pid * stride) % blockCount;

/** A port that nobody listens on at 127.0.0.1, and that no other test process is given while this one lives. */
export async function freePort(): Promise<number> {
  for (let tried = 0; tried < blockCount * blockSize; tried++) {
    const port = unused.shift() ?? (used.length >= ownedBlocksMax * (blockSize - 1) ? used.shift() : undefined);
    if (port === undefined) {
      await tryNextBlock();
      continue;
    }
    used.push(port);
    // Programs other than our tests, and servers left behind by a killed test, know nothing of the blocks.
    const probe = await listen(port);
    if (probe !== undefined) return new Promise((resolve) => probe.close(() => resolve(port)));
  }
  throw new Error(`no port from ${first} to ${first + blockCount * blockSize - 1} is free`);
}

export async function freePorts(howMany: number): Promise<readonly number[]> {
  const ports: number[] = [];
  while (ports.length < howMany) ports.push(await freePort());
  return ports;
}

async function tryNextBlock(): Promise<void> {
  const base = first + nextBlock * blockSize;
  nextBlock = (nextBlock + 1) % blockCount;
  const lock = await listen(base);
  if (lock === undefined) return;
  lock.unref();
  for (let port = base + 1; port < base + blockSize; port++) unused.push(port);
}

/** Undefined when the port is taken. */
function listen(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", () => resolve(undefined));
    server.listen(port, "127.0.0.1", () => resolve(server));
  });
}
