/** Three members that take continuous backups, each of which runs this build or the previous release. */

import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { EtcdClient, type EtcdClientOptions } from "@etcd-ts/client";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { Authority } from "../certificates/authority.js";
import { until } from "../cluster/cluster.js";
import { type DoctorReport, JoinNodes } from "../cluster/join-nodes.js";
import { secure } from "../cluster/secured-nodes.js";
import type { Outcome } from "../programs/etcdctl.js";
import { shell } from "../programs/shell.js";
import { repository } from "../repository.js";
import { buildPreviousRelease, previousRelease } from "./earlier-build.js";
import { type Flags, Program } from "./program.js";

export type Release = "ours" | "previous";

export const directoryOf = (release: Release): string => (release === "ours" ? repository : previousRelease);

/** It only ends a run that hangs. */
export const patienceMs = 60_000;
export const password = "secret";
/** It keeps the members' logs of the last run. */
const logDirectory = join(repository, "build/upgrade-logs");

/** Warnings that describe the test's machine, its short-lived certificates, or its history. */
const unrelatedChecks: readonly string[] = ["disk", "certificates", "compaction"];

export class TwoReleases {
  readonly members: Program[] = [];
  readonly #files: JoinNodes = new JoinNodes();
  /** It is undefined in a cluster without TLS. */
  readonly authority: Authority | undefined;
  readonly #clients: EtcdClient[] = [];
  #flags: Flags = {};

  /** A secured cluster has TLS on all ports, authentication, `--join` and encrypted backups. */
  constructor({ isSecured }: { readonly isSecured: boolean }) {
    this.authority = isSecured ? new Authority(this.#files.root, "authority") : undefined;
  }

  get backupUrl(): string {
    return pathToFileURL(this.file("backups")).href;
  }

  get endpoints(): string[] {
    return this.members.map(({ clientUrl }) => this.#url(clientUrl));
  }

  file(name: string): string {
    return join(this.#files.root, name);
  }

  access(username: string): Pick<EtcdClientOptions, "tls" | "credentials"> {
    if (this.authority === undefined) return {};
    return { tls: { caFile: this.authority.certificate }, credentials: { username, password } };
  }

  /** It signs in as root, and is closed with the cluster. */
  client(members: readonly Program[] = this.members): EtcdClient {
    const endpoints = members.map(({ clientUrl }) => this.#url(clientUrl));
    const client = new EtcdClient({ endpoints, ...this.access("root"), waitForReady: true, timeoutMs: patienceMs });
    this.#clients.push(client);
    return client;
  }

  /** Starts a cluster of one on a restored directory, with this cluster's certificate. */
  async startAlone(member: Program): Promise<void> {
    const { "cert-file": certificate, "key-file": key } = this.#flags;
    const url = this.#url(member.clientUrl);
    member.start({
      "listen-client-urls": url,
      "advertise-client-urls": url,
      "cert-file": certificate,
      "key-file": key,
    });
    assert.ok(await member.ready(), member.log);
  }

  async found(release: Release): Promise<void> {
    buildPreviousRelease();
    rmSync(logDirectory, { recursive: true, force: true });
    mkdirSync(logDirectory);
    mkdirSync(this.file("backups"));
    for (const name of ["m1", "m2", "m3"]) this.members.push(await Program.place(release, name));
    const identity = await generateIdentity();
    writeFileSync(this.file("identity"), identity);
    this.#flags = {
      "initial-cluster": this.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(),
      ...{ "backup-url": this.backupUrl, "corrupt-check-time": "5s" },
      ...(this.authority && this.#securedFlags(this.authority, await identityToRecipient(identity))),
    };
    await this.start(this.members, release);
  }

  launch(member: Program, release: Release, more: Flags = {}): void {
    this.#keepLog(member);
    const urls = Object.entries(member.flags).map(([name, value = ""]) => [name, this.#url(value)]);
    member.start({ ...Object.fromEntries(urls), ...this.#flags, ...more }, { as: release });
  }

  async start(members: readonly Program[], release: Release, more: Flags = {}): Promise<void> {
    for (const member of members) this.launch(member, release, more);
    for (const member of members)
      assert.ok(await member.ready(), `${member.name} as ${release}: ${member.log.slice(-600)}`);
  }

  /** One step of docs/operations/upgrading.md. `meanwhile` runs while the member is stopped. */
  async restart(member: Program, release: Release, meanwhile?: () => Promise<void>): Promise<void> {
    await member.stop();
    await meanwhile?.();
    await this.start([member], release);
    await this.doctorAccepts("previous", ({ check }) => check === "members");
  }

  async leader(): Promise<Program> {
    const { members } = await this.#diagnosis("previous");
    const leader = members.find(({ state }) => state.endsWith("leader"));
    return this.members.find(({ name }) => name === leader?.name) ?? assert.fail("no member leads");
  }

  /** Waits until the checks that count find nothing. */
  async doctorAccepts(
    release: Release,
    counts = ({ check }: DoctorReport["checks"][number]): boolean => !unrelatedChecks.includes(check),
  ): Promise<void> {
    let findings: DoctorReport["checks"] = [];
    await until("clean report of doctor", patienceMs, async () => {
      const { checks } = await this.#diagnosis(release);
      findings = checks.filter((each) => counts(each) && ["warning", "critical"].includes(each.severity));
      return findings.length === 0 || undefined;
    }).catch((error: Error) => assert.fail(`${error.message}: ${JSON.stringify(findings)}`));
  }

  /** Runs a command line with that release's programs. Its etcdctl signs in as root. */
  run(release: Release, command: string): Promise<Outcome> {
    const access = this.authority && { ETCDCTL_CACERT: this.authority.certificate, ETCDCTL_USER: `root:${password}` };
    const variables = { ETCDCTL_ENDPOINTS: this.endpoints.join(), ETCDCTL_COMMAND_TIMEOUT: "60s", ...access };
    return shell(`PATH="${directoryOf(release)}/bin:$PATH"; ${command}`, variables, this.#files.root);
  }

  /** As `run`, but it throws if the command fails. */
  async output(release: Release, command: string): Promise<string> {
    const { exit, out, error } = await this.run(release, command);
    assert.equal(exit, 0, `${command}: ${out}${error}`);
    return out;
  }

  async close(): Promise<void> {
    for (const client of this.#clients) client.close();
    for (const member of this.members) {
      await member.remove();
      this.#keepLog(member);
    }
    await this.#files.close();
  }

  async #diagnosis(release: Release): Promise<DoctorReport> {
    const { out, error } = await this.run(release, "etcdctl doctor --write-out=json");
    return out.startsWith("{") ? (JSON.parse(out) as DoctorReport) : assert.fail(error);
  }

  #securedFlags(authority: Authority, recipient: string): Flags {
    const { certificate, key } = authority.sign("member");
    writeFileSync(this.file("password"), password);
    return {
      ...{ "cert-file": certificate, "key-file": key, "peer-cert-file": certificate, "peer-key-file": key },
      ...{ "peer-trusted-ca-file": authority.certificate, "peer-client-cert-auth": "true" },
      ...{ "initial-root-password-file": this.file("password"), "bcrypt-cost": "4", "backup-recipient": recipient },
      ...this.#files.flags([], this.members.length),
      ...{ join: this.members.map(({ peerUrl }) => secure(peerUrl)).join(), "initial-cluster": undefined },
    };
  }

  #url(url: string): string {
    return this.authority === undefined ? url : secure(url);
  }

  #keepLog({ name, log }: Program): void {
    appendFileSync(join(logDirectory, `${name}.log`), log);
  }
}
