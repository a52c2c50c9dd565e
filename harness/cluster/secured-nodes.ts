/** Processes with TLS on all ports and authentication, for the tests of `etcdctl recover`. */

import { EtcdClient } from "@etcd-ts/client";
import { Authority } from "../certificates/authority.js";
import { etcdctl, type Outcome } from "../programs/etcdctl.js";
import { commands } from "./cluster.js";
import { type JoinNode, JoinNodes } from "./join-nodes.js";

type Flags = Readonly<Record<string, string>>;

export const secure = (url: string): string => url.replace("http:", "https:");

export class SecuredNodes extends JoinNodes {
  readonly authority = new Authority(this.root, "authority");
  readonly #own = this.authority.sign("member");
  readonly #users = { root: this.authority.sign("root"), reader: this.authority.sign("reader") };
  readonly #clients: { close(): void }[] = [];
  readonly #launches = new Map<JoinNode, () => void>();

  /** Starts the voters of a new cluster, and turns authentication on. Root's password is `secret`. */
  async found(
    count: number,
    flagsOf: (node: JoinNode, at: number) => Flags = () => ({}),
    programs: readonly (readonly string[])[] = [],
  ): Promise<readonly JoinNode[]> {
    for (let n = 1; n <= count; n++) await this.add(`m${n}`);
    const initial = this.nodes.map(({ name, peer }) => `${name}=${secure(peer)}`).join();
    for (const [at, node] of this.nodes.entries()) {
      const flags = flagsOf(node, at);
      this.launch(node, "join" in flags ? flags : { "initial-cluster": initial, ...flags }, programs[at]);
    }
    for (const node of this.nodes) await node.logs("ready to serve client requests");
    const { auth } = this.client(this.nodes);
    await auth.userAdd("root", "secret");
    await auth.userGrantRole("root", "root");
    await auth.userAdd("reader", "secret");
    await auth.enable();
    return [...this.nodes];
  }

  launch(node: JoinNode, more: Flags, program: readonly string[] = commands.ours): void {
    const [client, peer, ca] = [secure(node.client), secure(node.peer), this.authority.certificate];
    const { certificate, key } = this.#own;
    const flags = {
      ...{ "listen-client-urls": client, "advertise-client-urls": client },
      ...{ "listen-peer-urls": peer, "initial-advertise-peer-urls": peer },
      ...{ "cert-file": certificate, "key-file": key, "trusted-ca-file": ca, "client-cert-auth": "true" },
      ...{ "peer-cert-file": certificate, "peer-key-file": key, "peer-trusted-ca-file": ca },
      ...{ "peer-client-cert-auth": "true", "heartbeat-interval": "50", "election-timeout": "500", "bcrypt-cost": "4" },
      ...more,
    };
    this.#launches.set(node, () => node.start(flags, program));
    this.restart(node);
  }

  /** Starts a member that has stopped, with the flags that it had. */
  restart(node: JoinNode): void {
    this.#launches.get(node)?.();
  }

  tls(user: "root" | "reader" = "root"): { caFile: string; certFile: string; keyFile: string } {
    const { certificate, key } = this.#users[user];
    return { caFile: this.authority.certificate, certFile: certificate, keyFile: key };
  }

  /** It has root's certificate, and is closed with the members. */
  client(nodes: readonly JoinNode[]): EtcdClient {
    const endpoints = nodes.map(({ client }) => secure(client));
    const client = new EtcdClient({ endpoints, tls: this.tls(), waitForReady: true, timeoutMs: 60_000 });
    this.#clients.push(client);
    return client;
  }

  /** Runs etcdctl with the certificate of `user`. */
  run(at: readonly JoinNode[], words: readonly string[], user: "root" | "reader" = "root"): Promise<Outcome> {
    const { caFile, certFile, keyFile } = this.tls(user);
    const endpoints = at.map(({ client }) => secure(client)).join();
    return etcdctl(endpoints, [...words, `--cacert=${caFile}`, `--cert=${certFile}`, `--key=${keyFile}`]);
  }

  /** The distinct hashes of these members, after a write. */
  async hashes(nodes: readonly JoinNode[]): Promise<readonly number[]> {
    const { revision } = (await this.client(nodes).kv.put("hashed", "")).header;
    const hashes = nodes.map(async (node) => {
      const client = this.client([node]);
      await client.kv.get("hashed");
      return (await client.maintenance.hashKv({ revision })).hash;
    });
    return [...new Set(await Promise.all(hashes))];
  }

  override close(): Promise<void> {
    for (const client of this.#clients) client.close();
    return super.close();
  }
}
