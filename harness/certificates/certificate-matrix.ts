/** Holds a member and etcdctl, ours or Go's, to the verdicts of `certificate-layouts.ts`. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { connect, createServer, type SecureVersion, type Server } from "node:tls";
import { Member } from "../member.js";
import { freePort } from "../ports.js";
import { Authority } from "./authority.js";
import type { Layout } from "./certificate-layouts.js";

/** Lets the tests' own end of a connection present certificates that OpenSSL finds too weak. */
const ciphers = "DEFAULT@SECLEVEL=0";

export interface Outcome {
  /** Behind "x509: "; undefined when the certificate was accepted. */
  readonly reason: string | undefined;
  /** The alert that the client received, in OpenSSL's words. */
  readonly alert: string | undefined;
}

type Endpoint = "client" | "peer" | "proxy";

interface Parts {
  readonly member: Member;
  readonly proxy: ChildProcess;
  readonly ports: Readonly<Record<Endpoint, number>>;
  readonly authority: Authority;
}

/** A member that trusts the authorities of all layouts on its client and peer ports, and a gRPC proxy that does too. */
export class VerifyingMember {
  readonly #member: Member;
  readonly #proxy: ChildProcess;
  readonly #ports: Parts["ports"];
  readonly #authority: Authority;

  private constructor({ member, proxy, ports, authority }: Parts) {
    this.#member = member;
    this.#proxy = proxy;
    this.#ports = ports;
    this.#authority = authority;
  }

  static async start(
    command: readonly string[],
    layouts: readonly Layout[],
    directory: string,
  ): Promise<VerifyingMember> {
    const ca = join(directory, "layouts.crt");
    writeFileSync(ca, layouts.map((layout) => layout.ca).join(""));
    const authority = new Authority(directory, "own");
    const [own, list] = [authority.sign("member"), authority.revoke()];
    const [plain, client, peer, proxied] = [await freePort(), await freePort(), await freePort(), await freePort()];
    const files = (prefix: string): string[] => [
      ...[`${prefix}cert-file`, own.certificate, `${prefix}key-file`, own.key, `${prefix}trusted-ca-file`, ca],
      ...[prefix === "--" ? "--client-crl-file" : "--peer-crl-file", list],
    ];
    const peerUrl = `https://127.0.0.1:${peer}`;
    const flags = [
      ...["--listen-client-urls", `http://127.0.0.1:${plain},https://127.0.0.1:${client}`],
      ...["--listen-peer-urls", peerUrl, "--initial-advertise-peer-urls", peerUrl, "--initial-cluster", `m=${peerUrl}`],
      "--peer-skip-client-san-verification",
      ...["--", "--peer-"].flatMap(files),
    ];
    const member = await Member.start({ name: "m", command, clientPort: plain, flags });
    const [program = "", ...args] = [
      ...[...command, "grpc-proxy", "start", `--endpoints=127.0.0.1:${plain}`, `--listen-addr=127.0.0.1:${proxied}`],
      ...[`--data-dir=${join(directory, "proxy")}`, ...files("--")],
    ];
    const proxy = spawn(program, args, { stdio: ["ignore", "ignore", "pipe"] });
    await new Promise((resolve, reject) => {
      let log = "";
      proxy.on("close", () => reject(new Error(`the proxy ended: ${log}`)));
      proxy.stderr.on("data", (chunk: Buffer) => {
        log += chunk.toString();
        if (log.includes("started gRPC proxy")) resolve(undefined);
      });
    });
    return new VerifyingMember({ member, proxy, ports: { client, peer, proxy: proxied }, authority });
  }

  /** Replaces the revocation list of all ports. Serial numbers are in hex. */
  revoke(...serials: readonly string[]): void {
    this.#authority.revoke(...serials.map((serial) => ({ serial: Buffer.from(serial, "hex") })));
  }

  port(endpoint: Endpoint): number {
    return this.#ports[endpoint];
  }

  async admits(layout: Pick<Layout, "cert" | "key">, endpoint: Endpoint): Promise<boolean> {
    return (await this.#request(layout, endpoint, "TLSv1.3")).failure === undefined;
  }

  /** Presents a certificate, or none, and requests `/version`. */
  async #request(
    layout: Pick<Layout, "cert" | "key"> | undefined,
    endpoint: Endpoint,
    maxVersion: SecureVersion,
  ): Promise<{ readonly address: string; readonly failure: string | undefined }> {
    const own = layout && { cert: layout.cert, key: layout.key };
    const socket = connect({
      host: "127.0.0.1",
      port: this.#ports[endpoint],
      rejectUnauthorized: false,
      ciphers,
      maxVersion,
      ...own,
    });
    await once(socket, "connect");
    const address = `"remote-addr":"127.0.0.1:${socket.localPort}"`;
    socket.write("GET /version HTTP/1.1\r\nhost: localhost\r\n\r\n");
    const failure = await new Promise<string | undefined>((resolve) => {
      socket.on("data", () => resolve(undefined)).on("error", ({ message }) => resolve(message));
      socket.on("close", () => resolve("closed"));
    });
    socket.destroy();
    return { address, failure };
  }

  /** Presents a certificate, or none, and finds the reason of a refusal in the member's log. */
  async present(
    layout: Pick<Layout, "cert" | "key"> | undefined,
    endpoint: "client" | "peer",
    maxVersion: SecureVersion,
  ): Promise<Outcome> {
    const logged = readFileSync(this.#member.logFile, "utf8").length;
    const { address, failure } = await this.#request(layout, endpoint, maxVersion);
    if (failure === undefined) return { reason: undefined, alert: undefined };
    for (let waits = 0; waits < 2000; waits++, await delay(5)) {
      const lines = readFileSync(this.#member.logFile, "utf8").slice(logged).split("\n").slice(0, -1);
      const line = lines.find((text) => text.includes(address));
      if (line === undefined) continue;
      const { error } = JSON.parse(line) as { readonly error: string };
      return { reason: error.replace(/^.*?x509: /, ""), alert: / alert ([a-z ]+)/.exec(failure)?.[1] };
    }
    throw new Error(`the member did not log why it refused the connection: ${failure}`);
  }

  close(): Promise<void> {
    this.#proxy.kill("SIGKILL");
    return this.#member.close();
  }
}

/** The alert that Go sends for a reason. */
export function alertFor(reason: string | undefined): string | undefined {
  if (reason === undefined) return undefined;
  if (reason.includes("unknown authority")) return "unknown ca";
  return reason.includes("expired") ? "certificate expired" : "bad certificate";
}

/** A TLS server on the loopback address that presents the layout's certificate. */
export async function presentingServer({
  cert,
  key,
}: Layout): Promise<{ readonly server: Server; readonly port: number }> {
  const server = createServer({ cert, key, ciphers, ALPNProtocols: ["h2"] }, (socket) => {
    socket.on("error", () => socket.destroy()).resume();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { server, port: (server.address() as AddressInfo).port };
}

/** Why Go's etcdctl refuses a server with this layout; undefined when it begins to send a request. */
export async function goClientVerdict(etcdctl: string, layout: Layout, directory: string): Promise<string | undefined> {
  const { server, port } = await presentingServer(layout);
  const ca = join(directory, `ca-${port}.crt`);
  writeFileSync(ca, layout.ca);
  const child = spawn(
    etcdctl,
    [
      `--endpoints=https://localhost:${port}`,
      `--cacert=${ca}`,
      "--debug",
      "--command-timeout=10s",
      "--dial-timeout=10s",
      "get",
      "k",
    ],
    {
      env: {},
    },
  );
  try {
    return await new Promise((resolve, reject) => {
      let log = "";
      server.on("secureConnection", (socket) => socket.once("data", () => resolve(undefined)));
      child.on("close", () => reject(new Error(`etcdctl ended: ${log}`)));
      child.stderr.on("data", (chunk: Buffer) => {
        log += chunk.toString();
        const [, reason] = /x509: (.*)\n/.exec(log) ?? [];
        if (reason !== undefined) resolve(reason);
      });
    });
  } finally {
    child.kill();
    server.close();
  }
}
