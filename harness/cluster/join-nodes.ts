/** Processes that run with `--join`, whose data directories a test copies and wipes. */

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { memberEnvironment } from "../member.js";
import { freePorts } from "../ports.js";
import { repository } from "../repository.js";
import { commands, until } from "./cluster.js";

const waitMs = 90_000;

type Flags = Readonly<Record<string, string>>;

export interface DoctorReport {
  readonly status: string;
  readonly members: readonly { readonly id: string; readonly name: string; readonly state: string }[];
  readonly checks: readonly { readonly check: string; readonly severity: string; readonly message: string }[];
}

export class JoinNode {
  readonly name: string;
  readonly directory: string;
  readonly client: string;
  readonly peer: string;
  /** Since its last start. */
  log = "";
  #child: ChildProcess | undefined;
  #exited: Promise<unknown> | undefined;

  constructor(name: string, directory: string, [client = "", peer = ""]: readonly string[]) {
    this.name = name;
    this.directory = directory;
    this.client = client;
    this.peer = peer;
  }

  start(more: Flags, [program = "", ...first]: readonly string[] = commands.ours): void {
    const flags = {
      ...{ name: this.name, "data-dir": this.directory },
      ...{ "listen-client-urls": this.client, "advertise-client-urls": this.client },
      ...{ "listen-peer-urls": this.peer, "initial-advertise-peer-urls": this.peer },
      ...more,
    };
    const argv = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    this.log = "";
    this.#child = spawn(program, [...first, ...argv], { stdio: ["ignore", "ignore", "pipe"], env: memberEnvironment });
    this.#child.stderr?.on("data", (piece) => {
      this.log += piece;
    });
    this.#exited = once(this.#child, "close");
  }

  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    this.#child?.kill(signal);
    await this.#exited;
  }

  /** Stops it, and replaces its data directory with a copy of `source`, or with nothing. */
  async mount(source?: string): Promise<void> {
    await this.stop("SIGKILL");
    rmSync(this.directory, { recursive: true, force: true });
    if (source !== undefined) cpSync(source, this.directory, { recursive: true });
  }

  async logs(text: string): Promise<void> {
    await until(`${this.name} logs "${text}"`, waitMs, async () => this.log.includes(text) || undefined);
  }
}

export class JoinNodes {
  readonly root = mkdtempSync(join(tmpdir(), "etcd-join-"));
  readonly nodes: JoinNode[] = [];

  async add(name: string): Promise<JoinNode> {
    const urls = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
    const node = new JoinNode(name, join(this.root, name), urls);
    this.nodes.push(node);
    return node;
  }

  /** The flags of `--join`. The size is that of the latest call, for running members too. */
  flags(founders: readonly JoinNode[], size: number): Flags {
    const [tokenFile, sizeFile] = [join(this.root, "token"), join(this.root, "size")];
    writeFileSync(tokenFile, "a secret of the members\n");
    writeFileSync(sizeFile, `${size}\n`);
    const urls = founders.map(({ peer }) => peer).join();
    return { join: urls, "join-token-file": tokenFile, "cluster-size-file": sizeFile, "join-stable-time": "1s" };
  }

  /** The standard output, whatever the exit status. */
  etcdctl(...words: readonly string[]): Promise<string> {
    return new Promise((resolve) => {
      execFile("node", [join(repository, "bin/etcdctl"), ...words], (_error, output) => resolve(output));
    });
  }

  /** Runs doctor at these members until its report is accepted. */
  diagnosis(at: readonly JoinNode[], isAccepted: (report: DoctorReport) => boolean): Promise<DoctorReport> {
    return until("a report of doctor", waitMs, async () => {
      const endpoints = `--endpoints=${at.map(({ client }) => client).join()}`;
      const report = JSON.parse(await this.etcdctl("doctor", endpoints, "--write-out=json")) as DoctorReport;
      return isAccepted(report) ? report : undefined;
    });
  }

  /** Waits until these members serve and are all the voters; their ids by name. */
  async settled(...voters: readonly JoinNode[]): Promise<Record<string, string>> {
    for (const node of voters) await node.logs("ready to serve client requests");
    const { members } = await this.diagnosis(
      voters,
      ({ members }) => members.length === voters.length && members.every(({ state }) => /leader$|follower/.test(state)),
    );
    return Object.fromEntries(members.map(({ name, id }) => [name, id]));
  }

  /** What concerns `--join` in all logs. */
  get logs(): string {
    return this.nodes.map(({ name, log }) => `${name}:\n${log.match(/.*(automatic|fatal).*/g)?.join("\n")}`).join("\n");
  }

  async close(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop("SIGKILL")));
    rmSync(this.root, { recursive: true });
  }
}
