/**
 * A deployment with every feature on: members on hosts of their own under DNS names, with `--join`, TLS, authentication,
 * automatic maintenance and continuous backup to S3, and both proxies in front of them.
 */

import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, type Etcd } from "@etcd-ts/client";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { MockS3 } from "../backups/mock-s3.js";
import { Authority } from "../certificates/authority.js";
import { type Host, Network } from "../cluster/network.js";
import { FaultyDisk, SteppedClock } from "../disk-faults/shim.js";
import { OpensslAuthority } from "../kubernetes/node/certificates.js";
import { type CertificateFiles, memberEnvironment } from "../member.js";
import { MockDns } from "../network/mock-dns.js";
import { foreignPrograms, repository } from "../repository.js";
import { Service } from "./service.js";

const domain = "etcd.test";
export const password = "secret";
/** The cluster has three or five members; the last machine is for a clone. */
const machineCount = 6;

export interface Machine {
  readonly name: string;
  readonly host: Host;
  readonly dataDirectory: string;
  readonly clientUrl: string;
  /** Plain HTTP, for `/readyz` and `/metrics`. */
  readonly metricsUrl: string;
  readonly service: Service;
  readonly disk: FaultyDisk;
  readonly clock: SteppedClock;
  /** The directory of the build that it runs. */
  release: string;
  /** Besides those that all members have. */
  flags: readonly string[];
}

export interface ToolResult {
  readonly code: number;
  readonly output: string;
}

export interface SiteOptions {
  /** Whether the backups are encrypted. */
  readonly isEncrypted: boolean;
  /** Whether the certificates have RSA-2048 keys, and not P-521 keys. */
  readonly hasRsaKeys: boolean;
}

export class Site {
  readonly network: Network;
  readonly dns: MockDns;
  readonly s3: MockS3;
  readonly directory: string;
  readonly machines: readonly Machine[];
  readonly proxies: readonly { readonly url: string; readonly service: Service }[];
  /** Undefined when backups are not encrypted. */
  readonly recipient: string | undefined;
  readonly #authority: Authority | OpensslAuthority;
  readonly #files: CertificateFiles;
  readonly #clients: Etcd[] = [];
  #size = 3;

  /** Only in namespaces of its own, whose resolver it redirects to its name server. */
  static async create(directory: string, { isEncrypted, hasRsaKeys }: SiteOptions): Promise<Site> {
    const network = Network.create();
    writeFileSync("/etc/resolv.conf", `nameserver ${network.ownAddress}\n`);
    const identity = await generateIdentity();
    writeFileSync(join(directory, "identity"), identity);
    const [dns, s3] = await Promise.all([MockDns.start(53, network.ownAddress), MockS3.start(network.ownAddress)]);
    const recipient = isEncrypted ? await identityToRecipient(identity) : undefined;
    const authority = hasRsaKeys ? new OpensslAuthority(directory, "rsa") : new Authority(directory, "authority");
    return new Site(directory, { network, dns, s3, recipient }, authority);
  }

  private constructor(
    directory: string,
    parts: Pick<Site, "network" | "dns" | "s3" | "recipient">,
    authority: Authority | OpensslAuthority,
  ) {
    this.network = parts.network;
    this.dns = parts.dns;
    this.s3 = parts.s3;
    this.directory = directory;
    this.recipient = parts.recipient;
    writeFileSync(this.file("token"), "the token of this cluster");
    writeFileSync(this.file("password"), password);
    this.resize(this.#size);
    this.machines = Array.from({ length: machineCount }, (_, ordinal) => this.#machine(`etcd-${ordinal}`));
    this.dns.names.set(`proxy.${domain}`, { addresses: [this.network.ownAddress] });
    this.#authority = authority;
    this.#files = this.#authority.sign("member", [...this.dns.names.keys()]);
    this.proxies = [
      this.#proxy("gateway", 23_790, ["--retry-delay=1s"]),
      this.#proxy("grpc-proxy", 23_791, [
        ...[`--cacert=${this.#authority.certificate}`, `--cert-file=${this.#files.certificate}`],
        `--key-file=${this.#files.key}`,
      ]),
    ];
  }

  get size(): number {
    return this.#size;
  }

  /** The machines that the configured size includes. */
  get members(): readonly Machine[] {
    return this.machines.slice(0, this.#size);
  }

  /** What clients are configured with: the members that exist at every size. */
  get endpoints(): readonly string[] {
    return this.machines.slice(0, 3).map(({ clientUrl }) => clientUrl);
  }

  get backupUrl(): string {
    return this.s3.url("backups");
  }

  file(name: string): string {
    return join(this.directory, name);
  }

  resize(size: number): void {
    this.#size = size;
    writeFileSync(this.file("size"), `${size}\n`);
  }

  /** Closed with the site. */
  connect(endpoints: string | readonly string[], username = "root"): Etcd {
    const tls = { caFile: this.#authority.certificate };
    const etcd = connect(endpoints, { tls, credentials: { username, password }, waitForReady: true });
    this.#clients.push(etcd);
    return etcd;
  }

  /** Runs our etcdctl or Go's. Never rejects. */
  etcdctl(
    kind: "ours" | "go",
    words: readonly string[],
    endpoints = this.endpoints,
    user = "root",
  ): Promise<ToolResult> {
    const program = kind === "go" ? join(foreignPrograms, "etcdctl") : join(repository, "bin/etcdctl");
    const flags = [`--endpoints=${endpoints}`, `--cacert=${this.#authority.certificate}`, `--user=${user}:${password}`];
    return new Promise((resolve) => {
      execFile(program, [...flags, ...words], { env: memberEnvironment, timeout: 120_000 }, (error, stdout, stderr) =>
        resolve({ code: error === null ? 0 : Number(error.code ?? -1), output: stdout || stderr }),
      );
    });
  }

  async close(): Promise<void> {
    for (const etcd of this.#clients) etcd.close();
    await Promise.all([...this.machines, ...this.proxies].map(({ service }) => service.stop()));
    this.s3.close();
    this.dns.close();
    this.network.close();
  }

  #machine(name: string): Machine {
    const host = this.network.addHost();
    const hostName = `${name}.${domain}`;
    this.dns.names.set(hostName, { addresses: [host.address] });
    mkdirSync(this.file(name));
    const disk = new FaultyDisk(this.file(name), this.file(`${name}.disk`));
    const clock = new SteppedClock(this.file(`${name}.clock`));
    const shims = Object.entries(clock.environment(disk.environment())).map(([key, value]) => `${key}=${value}`);
    const command = (): string[] => [
      ...[...host.command, "env", ...shims, process.execPath, join(machine.release, "bin/etcd"), `--name=${name}`],
      ...[`--data-dir=${machine.dataDirectory}`, `--advertise-client-urls=${machine.clientUrl}`],
      `--initial-advertise-peer-urls=https://${hostName}:2380`,
      ...this.#commonFlags(),
      ...machine.flags,
    ];
    const machine: Machine = {
      ...{ name, host, disk, clock, release: repository, dataDirectory: this.file(`${name}/data`), flags: [] },
      ...{ clientUrl: `https://${hostName}:2379`, metricsUrl: `http://${host.address}:2381` },
      service: new Service(command, this.file(`${name}.log`)),
    };
    return machine;
  }

  #commonFlags(): string[] {
    const { certificate, key } = this.#files;
    return [
      ...["--listen-client-urls=https://0.0.0.0:2379", "--listen-peer-urls=https://0.0.0.0:2380"],
      ...["--listen-metrics-urls=http://0.0.0.0:2381", `--cert-file=${certificate}`, `--key-file=${key}`],
      ...[`--peer-cert-file=${certificate}`, `--peer-key-file=${key}`, "--peer-client-cert-auth"],
      ...[`--peer-trusted-ca-file=${this.#authority.certificate}`, `--join=${domain}`],
      ...[`--join-token-file=${this.file("token")}`, `--cluster-size-file=${this.file("size")}`],
      ...["--join-stable-time=2s", `--initial-root-password-file=${this.file("password")}`, "--bcrypt-cost=4"],
      ...["--auto-maintenance", "--scrub-interval=10s", "--corrupt-check-time=15s"],
      ...["--snapshot-count=200", "--snapshot-catchup-entries=50", `--backup-url=${this.backupUrl}`],
      ...(this.recipient === undefined ? [] : [`--backup-recipient=${this.recipient}`]),
    ];
  }

  #proxy(name: string, port: number, flags: readonly string[]): Site["proxies"][number] {
    const command = [
      ...[process.execPath, join(repository, "bin/etcd"), name, "start", `--endpoints=${this.endpoints}`],
      ...[`--listen-addr=${this.network.ownAddress}:${port}`, ...flags],
    ];
    return { url: `https://proxy.${domain}:${port}`, service: new Service(() => command, this.file(`${name}.log`)) };
  }
}
