/**
 * Members as production runs them: client and peer TLS with RSA-2048 certificates, and authentication. The load is a user
 * who is not root, and whom the common name of its certificate identifies.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { resolve } from "node:path";
import { EtcdClient } from "@etcd-ts/client";
import { OpensslAuthority } from "../harness/kubernetes/node/certificates.js";
import { Trio, type TrioOptions } from "../harness/measurement/trio.js";
import { type CertificateFiles, Member, type MemberOptions } from "../harness/member.js";

const user = "app";

export class Security {
  readonly #ca: string;
  readonly #member: CertificateFiles;
  readonly #user: CertificateFiles;
  readonly #root: CertificateFiles;

  /** Makes the certificates, and removes them afterwards. `hosts` are the members' addresses. Needs OpenSSL 3. */
  static async use<T>(parent: string, work: (security: Security) => Promise<T>, hosts?: readonly string[]): Promise<T> {
    const directory = mkdtempSync(resolve(parent, "certificates-"));
    try {
      return await work(new Security(new OpensslAuthority(directory, "rsa"), hosts));
    } finally {
      rmSync(directory, { recursive: true, force: true });
    }
  }

  private constructor(authority: OpensslAuthority, hosts: readonly string[] | undefined) {
    this.#ca = authority.certificate;
    this.#member = authority.sign("member", hosts);
    this.#user = authority.sign(user);
    this.#root = authority.sign("root");
  }

  /** For the load generators that are written in Go. */
  get loadFlags(): readonly string[] {
    return [
      ...[`-cacert=${this.#ca}`, `-cert=${this.#user.certificate}`, `-key=${this.#user.key}`],
      ...[`-root-cert=${this.#root.certificate}`, `-root-key=${this.#root.key}`],
    ];
  }

  /** For the SDK. */
  tlsOf(who: "user" | "root"): { readonly caFile: string; readonly certFile: string; readonly keyFile: string } {
    const { certificate, key } = who === "root" ? this.#root : this.#user;
    return { caFile: this.#ca, certFile: certificate, keyFile: key };
  }

  /** The user may read and write the keys with the prefix. */
  async startMember(server: MemberOptions, prefix: string): Promise<Member> {
    return this.enableAuthentication(await Member.start(this.withTls(server)), prefix);
  }

  /** As `startMember`. The JSON gateway refuses certificates once authentication is on, so the trio's status is not available. */
  async startTrio(server: MemberOptions, prefix: string): Promise<Trio> {
    return this.enableAuthentication(await Trio.start(this.withTls(server)), prefix);
  }

  withTls(server: MemberOptions): TrioOptions {
    const { certificate, key } = this.#member;
    const flags = [
      ...["--client-cert-auth", `--trusted-ca-file=${this.#ca}`],
      ...["--peer-client-cert-auth", `--peer-trusted-ca-file=${this.#ca}`],
      ...[`--peer-cert-file=${certificate}`, `--peer-key-file=${key}`],
    ];
    return { ...server, tls: this.#member, peerScheme: "https", flags: [...flags, ...(server.flags ?? [])] };
  }

  async enableAuthentication<T extends Member | Trio>(server: T, prefix: string): Promise<T> {
    const tls = { caFile: this.#ca, certFile: this.#member.certificate, keyFile: this.#member.key };
    const client = new EtcdClient({ endpoints: [`https://${server.host}:${server.port}`], tls });
    try {
      const { auth } = client;
      await auth.roleAdd(user);
      await auth.roleGrantPermission(user, { type: "READWRITE", key: prefix, prefix: true });
      for (const name of ["root", user]) {
        await auth.userAdd(name, name);
        await auth.userGrantRole(name, name);
      }
      await auth.enable();
      return server;
    } catch (error) {
      await server.close();
      throw error;
    } finally {
      client.close();
    }
  }
}
