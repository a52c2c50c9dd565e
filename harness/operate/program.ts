/** A member as an operator starts it, ours or Go's: with any flags, in a directory of its own, expected to end or not. */

import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../ports.js";
import { foreignPrograms, repository } from "../repository.js";
import { previousRelease } from "./earlier-build.js";

/** Older Go etcd is there after `tests/interop/build.sh debian 3.5 3.6`, the previous release after `buildPreviousRelease`. */
export type Kind = "ours" | "previous" | "go" | "go3.4" | "go3.5" | "go3.6";

const programs: Readonly<Record<Kind, readonly [string, ...string[]]>> = {
  ours: [process.execPath, join(repository, "bin/etcd")],
  previous: [process.execPath, join(previousRelease, "bin/etcd")],
  go: [join(foreignPrograms, "server")],
  "go3.4": [join(foreignPrograms, "debian/etcd")],
  "go3.5": [join(foreignPrograms, "etcd-3.5")],
  "go3.6": [join(foreignPrograms, "etcd-3.6")],
};

export type Flags = Readonly<Record<string, string | undefined>>;

export interface StartOptions {
  readonly environment?: Readonly<Record<string, string>>;
  /** Another user's. */
  readonly uid?: number;
  /** Where it runs; its own directory unless given. */
  readonly directory?: string;
  /** Words before the program, such as `unshare`. */
  readonly under?: readonly string[];
  /** Whose program it is this time. */
  readonly as?: Kind;
}

/** What was started and has not been removed yet. */
const placed = new Set<Program>();

export async function removeAll(): Promise<void> {
  for (const program of placed) await program.remove();
}

export class Program {
  readonly name: string;
  readonly kind: Kind;
  /** Removed by `remove`; where the process runs. */
  readonly directory: string;
  readonly port: number;
  readonly peerPort: number;
  /** Whose program was started last. */
  runs: Kind;
  /** Since the last start. */
  log = "";
  #child: ChildProcess | undefined;
  #exit: Promise<string> = Promise.resolve("not started");

  private constructor(kind: Kind, name: string, [port, peerPort]: readonly [number, number]) {
    this.name = name;
    this.kind = kind;
    this.runs = kind;
    this.port = port;
    this.peerPort = peerPort;
    this.directory = mkdtempSync(join(tmpdir(), "etcd-operate-"));
    placed.add(this);
  }

  static async place(kind: Kind, name = "m1"): Promise<Program> {
    return new Program(kind, name, (await freePorts(2)) as unknown as readonly [number, number]);
  }

  get dataDirectory(): string {
    return join(this.directory, "data");
  }

  get clientUrl(): string {
    return `http://127.0.0.1:${this.port}`;
  }

  get peerUrl(): string {
    return `http://127.0.0.1:${this.peerPort}`;
  }

  /** The flags of a cluster of one. */
  get flags(): Flags {
    return {
      name: this.name,
      "data-dir": this.dataDirectory,
      "listen-client-urls": this.clientUrl,
      "advertise-client-urls": this.clientUrl,
      "listen-peer-urls": this.peerUrl,
      "initial-advertise-peer-urls": this.peerUrl,
      "initial-cluster": `${this.name}=${this.peerUrl}`,
    };
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** Starts it with other flags, or without some (undefined). */
  start(differences: Flags = {}, options: StartOptions = {}): this {
    const words = Object.entries({ ...this.flags, ...differences }).flatMap(([name, value]) =>
      value === undefined ? [] : [`--${name}=${value}`],
    );
    const [command = "", ...rest] = [...(options.under ?? []), ...programs[options.as ?? this.kind], ...words];
    const { NODE_EXTRA_CA_CERTS: _, NOTIFY_SOCKET: __, ...environment } = process.env;
    const child = spawn(command, rest, {
      cwd: options.directory ?? this.directory,
      env: { ...environment, ...options.environment },
      stdio: ["ignore", "pipe", "pipe"],
      ...(options.uid === undefined ? {} : { uid: options.uid, gid: options.uid }),
    });
    this.#child = child;
    this.runs = options.as ?? this.kind;
    this.log = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding("utf8").on("data", (text: string) => {
        this.log += text;
      });
    }
    this.#exit = new Promise((resolve) => {
      child.once("error", (error) => resolve(error.message));
      child.once("close", (code, signal) => resolve(signal ?? `exit ${code}`));
    });
    return this;
  }

  /** How the process ends: `exit 1`, `SIGTERM`; `runs on` when it has not in time. */
  ended(withinMs = 15_000): Promise<string> {
    return within(withinMs, this.#exit, "runs on");
  }

  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<string> {
    this.#child?.kill(signal);
    return this.#exit;
  }

  /** Waits until the log has a text; false when the process ended, or was silent about it, instead. */
  async says(text: string, withinMs = 60_000): Promise<boolean> {
    const deadline = performance.now() + withinMs;
    while (!this.log.includes(text)) {
      if (performance.now() > deadline || this.#child?.exitCode !== null || this.#child.signalCode !== null) {
        return this.log.includes(text);
      }
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
    return true;
  }

  /** Waits until it serves clients; false when it does not. */
  async ready(): Promise<boolean> {
    if (!(await this.says("ready to serve client requests"))) return false;
    // Go's member says so a moment before.
    for (let tried = 0; tried < 100; tried++) {
      const isOpen = await fetch(this.clientUrl).then(
        () => true,
        (error: Error) => (error.cause as NodeJS.ErrnoException | undefined)?.code !== "ECONNREFUSED",
      );
      if (isOpen) return true;
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
    return false;
  }

  /** What the last line that ends a start says. */
  get reason(): string {
    const lines = this.log.split("\n").filter((line) => /"level":"(fatal|panic|error)"/.test(line));
    const last = JSON.parse(lines.at(-1) ?? "{}") as { msg?: string; error?: string };
    return last.error ?? last.msg ?? this.log.slice(-300);
  }

  async remove(): Promise<void> {
    placed.delete(this);
    await this.stop("SIGKILL");
    rmSync(this.directory, { recursive: true, force: true });
  }
}

/** `late` when the promise takes longer. */
export async function within<T, L>(ms: number, promise: Promise<T>, late: L): Promise<T | L> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<L>((resolve) => {
    timer = setTimeout(() => resolve(late), ms);
  });
  return Promise.race([promise, timeout]).finally(() => clearTimeout(timer));
}
