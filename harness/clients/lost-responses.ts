/** A client whose connection is reset after its write was applied and before the response has reached it. */

import type { EtcdClient } from "@etcd-ts/client";
import { until } from "../cluster/cluster.js";
import { CuttableProxy } from "../network/proxy.js";

export class LostResponses {
  readonly #proxy: CuttableProxy;

  private constructor(proxy: CuttableProxy) {
    this.#proxy = proxy;
  }

  /** Clients reach `endpoint` through it. */
  static async start(endpoint: string): Promise<LostResponses> {
    const [host = "", port] = endpoint.split(":");
    return new LostResponses(await CuttableProxy.start({ host, port: Number(port) }));
  }

  get endpoint(): string {
    return `127.0.0.1:${this.#proxy.port}`;
  }

  /** The write's result or error. Its client must have written through here just before, so that it is connected. */
  async lose<T>(write: () => Promise<T>, isApplied: () => Promise<boolean>): Promise<T | Error> {
    this.#proxy.hold();
    const written = write().catch((error: Error) => error);
    await until("the write to be applied", 30_000, async () => (await isApplied()) || undefined);
    this.#proxy.cut();
    return written;
  }

  close(): Promise<void> {
    return this.#proxy.close();
  }
}

/** How often a key was written; 0 for none. */
export async function versionOf(client: EtcdClient, key: string): Promise<number> {
  return (await client.kv.get(key)).kvs[0]?.version ?? 0;
}
