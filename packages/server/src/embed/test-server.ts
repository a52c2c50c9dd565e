/** The member of `etcdForTests`, with the failures that a test can cause. Its clients reach it through a relay. */

import { Relay } from "../platform/network/relay.js";
import { type EmbeddedEtcd, type EmbedOptions, type OwnedEtcd, startOwnedEtcd, unlessEnded } from "./embedded.js";

/** A lock, a term, a lease, an announcement, a job or a worker of the SDK has its lease under this key, or null until it has one. */
const leaseHandle = Symbol.for("etcd-ts.leaseHandle");

interface LeaseHandle {
  readonly id: bigint;
  revoked(): void;
}

/** With these flags the member chooses its own addresses, so no relay can take them. */
const addressFlags = ["listen-client-urls", "advertise-client-urls", "data-dir", "config-file"];

export class TestServer {
  readonly client: EmbeddedEtcd["client"];
  readonly endpoints: readonly string[];
  readonly #options: EmbedOptions;
  readonly #relay: Relay | undefined;
  #member: OwnedEtcd;

  private constructor(options: EmbedOptions, member: OwnedEtcd, endpoints: readonly string[], relay?: Relay) {
    this.#options = options;
    this.#member = member;
    this.#relay = relay;
    this.endpoints = endpoints;
    this.client = member.connect(endpoints);
  }

  static async start(given: EmbedOptions): Promise<TestServer> {
    const { clientUrl = "http://127.0.0.1:0" } = given;
    const scheme = /^https?(?=:\/\/[^,]+$)/.exec(clientUrl)?.[0];
    if (scheme === undefined || addressFlags.some((name) => given[name] !== undefined)) {
      const member = await startOwnedEtcd(given);
      return new TestServer(given, member, member.etcd.endpoints);
    }
    const options = { ...given, clientUrl: `${scheme}://127.0.0.1:0` };
    const member = await startOwnedEtcd(options);
    try {
      const relay = new Relay(member.etcd.endpoints[0] ?? "");
      return new TestServer(options, member, [await relay.listen(clientUrl)], relay);
    } catch (error) {
      await member.etcd.close();
      throw error;
    }
  }

  pause(): void {
    this.#relayFor("pause").pause();
  }

  resume(): void {
    this.#relay?.resume();
  }

  async restart(): Promise<void> {
    const relay = this.#relayFor("restart");
    relay.pause();
    relay.disconnect();
    if (this.#options.memory === true) {
      // A member in memory would lose its data, so it goes on, and does to its leases what a start does.
      await this.#member.asOwner(async ({ lease }) => {
        for (const { id } of (await lease.list()).leases) await lease.keepAliveOnce(id).catch(unlessEnded);
      });
    } else {
      await this.#member.etcd.close();
      this.#member = await startOwnedEtcd(this.#options);
      relay.disconnect(this.#member.etcd.endpoints[0]);
    }
    relay.resume();
  }

  expire(target: object | string | bigint): Promise<void> {
    const handle = (target as { readonly [leaseHandle]?: LeaseHandle | null } | undefined)?.[leaseHandle];
    // A worker without a lease has no job, just as after an expiry.
    if (handle === null) return Promise.resolve();
    return this.#member.asOwner(async ({ kv, lease }) => {
      const entry =
        typeof target === "string" ? (await kv.get(target)).kvs[0] : (target as { readonly lease?: unknown });
      const id = handle?.id ?? (typeof target === "bigint" ? target : entry?.lease);
      if (typeof id !== "bigint" || id === 0n) {
        const what = typeof target === "string" ? `the key ${JSON.stringify(target)}` : "its argument";
        throw new TypeError(
          `expire finds no lease for ${what}; pass a lock, a lease or the like, or a key that has a ttl`,
        );
      }
      await lease.revoke(id).catch(unlessEnded);
      handle?.revoked();
    });
  }

  /** Removes what a test has left, with its history. */
  async reset(): Promise<void> {
    this.resume();
    await this.#member.etcd.reset();
    await this.#member.asOwner(async ({ kv }) => {
      // A compaction keeps the events of its own revision, so the last revision is that of a key that no test uses.
      const key = "__etcd-ts/between-tests";
      if ((await kv.get(key)).header.revision === 1) return;
      await kv.put(key, "");
      await kv.compact((await kv.delete(key)).header.revision);
    });
  }

  async close(): Promise<void> {
    this.client.close();
    await this.#relay?.close();
    await this.#member.etcd.close();
  }

  #relayFor(method: string): Relay {
    if (this.#relay !== undefined) return this.#relay;
    throw new Error(`${method} needs one TCP address: use the options clientUrl and dataDir instead of etcd's flags`);
  }
}
