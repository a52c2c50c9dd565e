/** A cluster of one that keeps its cluster id while it is restarted, emptied and restored. Ours runs in this process. */

import { execFile } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { EtcdClient } from "@etcd-ts/client";
import { startEtcd } from "@etcd-ts/server";
import { commands, type Kind } from "../cluster/cluster.js";
import { Member, memberEnvironment } from "../member.js";
import { freePort } from "../ports.js";
import { repository } from "../repository.js";

export const rootPassword = "secret";

/** Runs one of our tools; rejects with its standard error in the message unless it exits with 0. */
export function runTool(program: string, ...words: readonly string[]): Promise<{ stdout: string; stderr: string }> {
  return promisify(execFile)("node", [join(repository, "bin", program), ...words], { env: memberEnvironment });
}

export class Subject {
  readonly kind: Kind;
  readonly dataDirectory: string;
  readonly #peerPort: number;
  #running: { readonly endpoint: string; readonly client: EtcdClient; close(): Promise<void> } | undefined;

  private constructor(kind: Kind, dataDirectory: string, peerPort: number) {
    this.kind = kind;
    this.dataDirectory = dataDirectory;
    this.#peerPort = peerPort;
  }

  static async start(
    kind: Kind,
    dataDirectory: string,
    flags: Readonly<Record<string, string>> = {},
  ): Promise<Subject> {
    const subject = new Subject(kind, dataDirectory, await freePort());
    await subject.start(flags);
    return subject;
  }

  /** It logs in as root whenever authentication is on. */
  get client(): EtcdClient {
    if (this.#running === undefined) throw new Error("the member does not run");
    return this.#running.client;
  }

  get endpoint(): string {
    return this.#running?.endpoint ?? "";
  }

  /** `clientPort` applies to Go etcd. Default: a free one. */
  async start(more: Readonly<Record<string, string>> = {}, clientPort?: number): Promise<void> {
    const flags = {
      ...this.#identity,
      "bcrypt-cost": "4",
      "heartbeat-interval": "10",
      "election-timeout": "100",
      ...more,
    };
    const { endpoint, close } = await (this.kind === "ours"
      ? this.#startOurs(flags)
      : this.#startGo(flags, clientPort));
    const client = new EtcdClient({ endpoints: [endpoint], credentials: { username: "root", password: rootPassword } });
    this.#running = { endpoint, client, close };
  }

  async stop(): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    running?.client.close();
    await running?.close();
  }

  /** As after a crash. */
  async restartWithoutJournal(): Promise<void> {
    await this.stop();
    rmSync(join(this.dataDirectory, "member/journal"), { force: true });
    await this.start();
  }

  /** Stops the member and removes its data. */
  async wipe(): Promise<void> {
    await this.stop();
    rmSync(this.dataDirectory, { recursive: true, force: true });
  }

  /** Replaces the member's data with `etcdutl snapshot restore`, and starts it. Returns what the tool has printed. */
  async restore(source: string, ...words: readonly string[]): Promise<string> {
    await this.wipe();
    const flags = Object.entries(this.#identity).map(([name, value]) => `--${name}=${value}`);
    const forGo = this.kind === "go" ? ["--for-go"] : [];
    const restore = ["snapshot", "restore", source, `--data-dir=${this.dataDirectory}`];
    const { stdout, stderr } = await runTool("etcdutl", ...restore, ...flags, ...forGo, ...words);
    await this.start();
    return stderr + stdout;
  }

  get #peerUrl(): string {
    return `http://127.0.0.1:${this.#peerPort}`;
  }

  get #identity(): Readonly<Record<string, string>> {
    return { name: "m1", "initial-cluster": `m1=${this.#peerUrl}`, "initial-advertise-peer-urls": this.#peerUrl };
  }

  async #startOurs(flags: object): Promise<{ readonly endpoint: string; close(): Promise<void> }> {
    const etcd = await startEtcd({ dataDir: this.dataDirectory, "listen-peer-urls": this.#peerUrl, ...flags });
    return { endpoint: etcd.endpoints[0] ?? "", close: () => etcd.close() };
  }

  async #startGo(
    flags: object,
    clientPort: number | undefined,
  ): Promise<{ readonly endpoint: string; close(): Promise<void> }> {
    const member = await Member.start({
      ...{ name: "m1", command: commands.go, dataDirectory: this.dataDirectory, peerPort: this.#peerPort },
      ...(clientPort === undefined ? {} : { clientPort }),
      flags: Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
    });
    return { endpoint: member.endpoint, close: () => member.close() };
  }
}
