/** The `controlPlaneEndpoint`: passes TCP connections to an API server that is ready, and ends them when it no longer is. */

import { Agent } from "node:https";
import { connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream";
import { delay } from "../../cluster/cluster.js";
import { apiServerPort, callApiServer } from "./api-server.js";

/** The machines also reach the tests' own servers at this address. */
export const balancerAddress = "10.0.0.100";
const checkIntervalMs = 1000;
const failuresMax = 2;

interface Backend {
  readonly address: string;
  readonly clients: Set<Socket>;
  /** How many checks in a row have failed. */
  failures: number;
}

/** It runs until the process ends. */
export function startLoadBalancer(addresses: readonly string[]): void {
  const backends = addresses.map((address) => ({ address, clients: new Set<Socket>(), failures: failuresMax }));
  for (const backend of backends) void check(backend);
  createServer({ noDelay: true }, (client) => {
    const backend = backends.reduce((best, each) => (each.failures < best.failures ? each : best));
    backend.clients.add(client);
    const server = connect({ host: backend.address, port: apiServerPort, noDelay: true });
    pipeline(client, server, client, () => backend.clients.delete(client));
  }).listen(apiServerPort, balancerAddress);
}

async function check(backend: Backend): Promise<never> {
  // Each new cluster has another authority.
  const agent = new Agent({ keepAlive: true, rejectUnauthorized: false });
  for (;;) {
    if ((await callApiServer(agent, backend.address, "/readyz")) !== undefined) backend.failures = 0;
    else if (backend.failures < failuresMax && ++backend.failures === failuresMax) {
      for (const client of backend.clients) client.destroy();
    }
    await delay(checkIntervalMs);
  }
}
