/** Patroni from PyPI, with PostgreSQL and Python from conda-forge. PostgreSQL refuses root, so root runs them as nobody. */

import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, cpSync, existsSync, mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../cluster/cluster.js";
import { freePorts } from "../ports.js";
import { foreignPrograms } from "../repository.js";
import { linesOf } from "./libraries.js";

const version = "4.1.6";
const prefix = join(foreignPrograms, `patroni-${version}`);
const program = (name: string): string => join(prefix, "bin", name);
const nobody = 65_534;
const isRoot = process.getuid?.() === 0;

export async function installPatroni(): Promise<void> {
  if (existsSync(program("patroni"))) return;
  await linesOf([
    "micromamba",
    "create",
    "-y",
    "-q",
    "-p",
    prefix,
    "-c",
    "conda-forge",
    "postgresql=18",
    "python=3.12",
    "pip",
  ]);
  await linesOf([
    program("python"),
    "-m",
    "pip",
    "install",
    "--quiet",
    `patroni[etcd3]==${version}`,
    "psycopg[binary]",
  ]);
}

/** What Patroni's REST API says of a node. */
export interface NodeStatus {
  readonly role?: string;
  readonly replication_state?: string;
  readonly postmaster_start_time?: string;
}

export class PatroniNode {
  readonly name: string;
  readonly #directory: string;
  readonly #port: number;
  readonly #restPort: number;
  #child: ChildProcess | undefined;

  /** `settings` is the text for `patroni.yml` that says how to reach etcd, with the files of `userFolder` in `etcd`. */
  static async place(parent: string, name: string, userFolder: string, settings: string): Promise<PatroniNode> {
    const [port = 0, restPort = 0] = await freePorts(2);
    const directory = join(parent, name);
    mkdirSync(directory);
    writeFileSync(join(directory, "log"), "");
    cpSync(userFolder, join(directory, "etcd"), { recursive: true });
    const credentials = { username: "postgres", password: "secret" };
    const [address, restAddress] = [`127.0.0.1:${port}`, `127.0.0.1:${restPort}`];
    const own = {
      name,
      restapi: { listen: restAddress, connect_address: restAddress },
      // 20 seconds is the shortest lease that Patroni allows.
      bootstrap: { dcs: { ttl: 20, loop_wait: 2, retry_timeout: 8, postgresql: { use_pg_rewind: true } } },
      postgresql: {
        ...{ listen: address, connect_address: address, data_dir: join(directory, "data"), bin_dir: program("") },
        authentication: { superuser: credentials, replication: { ...credentials, username: "replicator" } },
        parameters: { unix_socket_directories: directory, fsync: "off" },
        pg_hba: ["host all all 127.0.0.1/32 trust", "host replication all 127.0.0.1/32 trust"],
      },
    };
    const lines = Object.entries(own).map(([key, value]) => `${key}: ${JSON.stringify(value)}\n`);
    writeFileSync(join(directory, "patroni.yml"), settings.replaceAll("/etc/patroni", directory) + lines.join(""));
    if (isRoot) execFileSync("chown", ["--recursive", `${nobody}:${nobody}`, directory]);
    return new PatroniNode(name, directory, port, restPort);
  }

  private constructor(name: string, directory: string, port: number, restPort: number) {
    this.name = name;
    this.#directory = directory;
    this.#port = port;
    this.#restPort = restPort;
  }

  get log(): string {
    return readFileSync(join(this.#directory, "log"), "utf8");
  }

  start(): void {
    const log = openSync(join(this.#directory, "log"), "a");
    this.#child = spawn(program("patroni"), ["patroni.yml"], {
      ...{ cwd: this.#directory, env: { HOME: this.#directory, PATH: "/usr/bin:/bin" }, stdio: ["ignore", log, log] },
      ...(isRoot ? { uid: nobody, gid: nobody } : {}),
    });
    closeSync(log);
  }

  /** Ends Patroni and PostgreSQL as a crash of the machine does, so the node's keys stay until its lease ends. */
  async crash(): Promise<void> {
    if (this.#child?.kill("SIGKILL")) await once(this.#child, "exit");
    const pidFile = join(this.#directory, "data/postmaster.pid");
    if (!existsSync(pidFile)) return;
    process.kill(Number.parseInt(readFileSync(pidFile, "utf8"), 10), "SIGQUIT");
    await until("end of PostgreSQL", 60_000, async () => !existsSync(pidFile) || undefined);
  }

  /** It is empty while Patroni does not respond. */
  async status(): Promise<NodeStatus> {
    const response = await fetch(`http://127.0.0.1:${this.#restPort}/patroni`).catch(() => undefined);
    return ((await response?.json()) ?? {}) as NodeStatus;
  }

  async sql(statement: string): Promise<string> {
    const server = ["--host=127.0.0.1", `--port=${this.#port}`, "--username=postgres"];
    return (await linesOf([program("psql"), ...server, "--no-psqlrc", "-At", `--command=${statement}`])).join();
  }

  async patronictl(...words: readonly string[]): Promise<string> {
    return (
      await linesOf([program("patronictl"), "--config-file", join(this.#directory, "patroni.yml"), ...words])
    ).join("\n");
  }
}
