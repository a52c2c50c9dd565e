/** The processes of one side. Each starts when a row first needs it, and serves all later rows. */

import { type ChildProcess, fork, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Member } from "../../harness/member.js";
import { freePort } from "../../harness/ports.js";
import { GoLoad } from "../go-program.js";
import type { ServerName } from "../servers.js";
import { type DataName, datasets, type Scale } from "./data.js";
import type { Meter } from "./meter.js";
import { callers } from "./row.js";

/** The programs of a side. Go has no `sdk`: its client is part of `wideload`. */
export interface Build {
  readonly etcd: readonly string[];
  readonly etcdctl: readonly string[];
  readonly etcdutl: readonly string[];
  readonly sdk?: string;
}

/** A request to tests/interop/go/wideload, or to sdk-worker.ts. */
export interface Call {
  readonly op: string;
  readonly endpoint?: string;
  readonly user?: "root" | "app";
  readonly data?: DataName;
  /** Is put before the keys of the records. */
  readonly prefix?: string;
  /** The call is about the records from `from` (0) to `count`, or about so many leases, users or items. */
  readonly from?: number;
  readonly count?: number;
  /** How often it is made (once), and by how many concurrent callers (one). */
  readonly calls?: number;
  readonly callers?: number;
  /** The keys in a transaction or a page. */
  readonly batch?: number;
  readonly watchers?: number;
  readonly lease?: number;
  readonly path?: string;
  /** Values are encoded and decoded as JSON. */
  readonly decodes?: boolean;
  /** A JSON document is written with indentation, as by an editor. */
  readonly indents?: boolean;
  /** The SDK checks a JSON document with a schema. A Go program has the type that it decodes into. */
  readonly hasSchema?: boolean;
}

/** `pods` and `values` hold those records. `scratch` is emptied after each row, and so is `secured`, which has authentication. */
export type Role = DataName | "scratch" | "secured";
export type ProxyKind = "grpc-proxy" | "gateway";

export interface Listener {
  readonly pid: number;
  readonly endpoint: string;
}

export interface Shared {
  readonly directory: string;
  readonly meter: Meter;
  /** The arguments of `wideload`. */
  readonly datasetFiles: readonly string[];
}

const listenMsMax = 30_000;

export class Site {
  readonly name: ServerName;
  readonly build: Build;
  readonly directory: string;
  readonly meter: Meter;
  readonly #load: GoLoad;
  readonly #loadPid: Promise<number>;
  readonly #datasetFiles: readonly string[];
  readonly #members = new Map<Role, Member>();
  readonly #storedCounts = { pods: 0, values: 0 };
  readonly #written = new Set<"scratch" | "secured">();
  readonly #proxies = new Map<string, Listener>();
  readonly #files = new Set<string>();
  readonly #children: ChildProcess[] = [];
  readonly #kill = (): void => {
    for (const child of this.#children) child.kill("SIGKILL");
  };
  #sdkWorker: ChildProcess | undefined;

  constructor(name: ServerName, build: Build, shared: Shared) {
    this.name = name;
    this.build = build;
    this.directory = mkdtempSync(join(shared.directory, `${name}-`));
    this.meter = shared.meter;
    this.#datasetFiles = shared.datasetFiles;
    this.#load = new GoLoad("wideload", shared.datasetFiles);
    this.#loadPid = this.#load.next();
    process.once("exit", this.#kill);
  }

  /** Makes a call with Go's client. */
  async call(to: { readonly endpoint: string }, call: Call): Promise<unknown> {
    await this.#loadPid;
    const dataPrefix = call.data === undefined ? "" : datasets[call.data].prefix;
    return this.#load.next(JSON.stringify({ ...call, endpoint: to.endpoint, dataPrefix }));
  }

  /** The member of a role. One that holds records has those of the scale, which must not decrease. */
  async member(role: Role, scale: Scale): Promise<Member> {
    let member = this.#members.get(role);
    if (member === undefined) {
      member = await Member.start({ name: this.name, command: this.build.etcd, directory: this.directory });
      this.#members.set(role, member);
      if (role === "secured") await this.call(member, { op: "enableAuth" });
    }
    if (role === "scratch" || role === "secured") this.#written.add(role);
    else if (this.#storedCounts[role] < datasets[role].count * scale) {
      const [from, count] = [this.#storedCounts[role], datasets[role].count * scale];
      await this.call(member, { op: "fill", data: role, from, count, batch: datasets[role].batch });
      this.#storedCounts[role] = count;
      await sleep(storeMs);
    }
    return member;
  }

  async proxy(kind: ProxyKind, member: Member): Promise<Listener> {
    const key = `${kind} ${member.endpoint}`;
    const proxy = this.#proxies.get(key) ?? (await this.#startProxy(kind, member));
    this.#proxies.set(key, proxy);
    return proxy;
  }

  /** The side's own client: the SDK in a process of its own, or Go's. */
  async client(): Promise<{ readonly pid: number; call(to: Member, call: Call): Promise<unknown> }> {
    if (this.build.sdk === undefined) return { pid: await this.#loadPid, call: (to, call) => this.call(to, call) };
    const words = [this.build.sdk, ...this.#datasetFiles];
    this.#sdkWorker ??= this.#own(fork(join(import.meta.dirname, "sdk-worker.js"), words));
    const worker = this.#sdkWorker;
    const call = async ({ endpoint }: Member, call: Call): Promise<unknown> => {
      worker.send({ ...call, endpoint });
      return (await once(worker, "message"))[0];
    };
    return { pid: worker.pid as number, call };
  }

  /** The path of a file or directory that `make` creates at its first use. */
  async file(name: string, make: (path: string) => Promise<unknown>): Promise<string> {
    const path = join(this.directory, name);
    if (!this.#files.has(name)) await make(path);
    this.#files.add(name);
    return path;
  }

  /** Removes what a row has written, so that no row depends on those before it. */
  async reset(): Promise<void> {
    for (const role of this.#written) {
      const user = role === "secured" && { user: "root" as const };
      await this.call(this.#members.get(role) as Member, { op: "reset", callers, ...user });
    }
    this.#written.clear();
  }

  async close(): Promise<void> {
    this.#kill();
    await this.#load.close();
    await Promise.all([...this.#members.values()].map((member) => member.stop({ force: true })));
  }

  /** The end of a child that was not killed ends the benchmark, which would otherwise wait for it. */
  #own(child: ChildProcess): ChildProcess {
    this.#children.push(child);
    return child.once("exit", () => {
      if (!child.killed) throw new Error(`${child.spawnargs.join(" ")} has ended`);
    });
  }

  async #startProxy(kind: ProxyKind, member: Member): Promise<Listener> {
    const port = await freePort();
    const endpoint = `127.0.0.1:${port}`;
    const [program = "", ...first] = this.build.etcd;
    const words = [...first, kind, "start", `--endpoints=${member.endpoint}`, `--listen-addr=${endpoint}`];
    const { pid } = this.#own(spawn(program, words, { stdio: "ignore", cwd: this.directory }));
    for (const deadlineMs = performance.now() + listenMsMax; !(await listens(port)); await sleep(20)) {
      if (performance.now() > deadlineMs) throw new Error(`${kind} of ${this.name} does not listen`);
    }
    return { pid: pid as number, endpoint };
  }
}

/** Both servers commit their writes to the database within this time. */
export const storeMs = 110;

function listens(port: number): Promise<boolean> {
  const socket = connect(port, "127.0.0.1");
  return once(socket, "connect")
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}
