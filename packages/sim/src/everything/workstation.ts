/** The machines of clients and of the operator. */

import { EtcdClient, type EtcdClientOptions } from "@etcd-ts/client";
import type { Env } from "@etcd-ts/server/internal";
import { Incarnation } from "../incarnation.js";
import type { SimRandom } from "../random.js";
import { type ClientNetwork, SimTransport } from "../sdk/transport.js";
import { DiskContent, quietDisk } from "../sim-disk.js";
import { createSimEnv, type Machine } from "../sim-env.js";
import type { Bucket } from "./bucket.js";
import type { Load } from "./loader.js";
import type { HttpPost, HttpResponse } from "./member-process.js";
import { nodeHost } from "./node-host.js";
import type { Site } from "./site.js";

export const rootCredentials = { username: "root", password: "root" } as const;

export interface CommandResult {
  readonly exitCode: number;
  readonly output: string;
}

/** A process that is not a member. */
export class Tool {
  readonly process: Incarnation;
  readonly env: Env;
  readonly #site: Site;
  readonly #random: SimRandom;

  /** It runs on an empty machine unless one is given. */
  constructor(site: Site, random: SimRandom, on?: Machine) {
    this.#site = site;
    this.#random = random;
    this.process = new Incarnation(site.world, { crashed: (error) => site.report(`a client crashed: ${error.stack}`) });
    const clocks = { clockRate: 1, wallOffsetMs: site.skippedMs };
    const machine = on ?? {
      host: "operator",
      disk: new DiskContent(),
      databases: new Map(),
      aim: undefined,
      ...clocks,
    };
    this.env = createSimEnv({
      ...{ incarnation: this.process, machine, random, fabric: site.cluster.fabric },
      ...{ diskFaults: () => quietDisk, holdsUpLoop: false, logger: { log: () => {} }, exited: () => {} },
    });
  }

  client(network: ClientNetwork, options: Partial<EtcdClientOptions> = { credentials: rootCredentials }): EtcdClient {
    const { credentials, timeoutMs } = options;
    const { now, setTimer, wallTime } = this.env.clock;
    const clock = { now, setTimer, wallTime, random: () => this.#random.fraction() };
    return new EtcdClient({
      transport: new SimTransport(this.process, this.#random, network),
      clock,
      credentials,
      timeoutMs,
      retryWrites: true,
    });
  }

  /** Runs `etcdctl`, as root while authentication is on. */
  async etcdctl(args: readonly string[]): Promise<CommandResult> {
    let output = "";
    const print = (text: string | Uint8Array): void => {
      output += Buffer.from(text).toString();
    };
    const noInput = (): never => {
      throw new Error("etcdctl has no input here");
    };
    const needsUser = this.#site.timeline?.model.permissions.isOn === true;
    const exitCode = await this.load(this.#site.bucket)("etcdctl").run(
      needsUser && !args.includes("--user=root") ? ["--user=root", ...args] : args,
      {
        ...{ environment: {}, out: print, error: print, terminal: undefined },
        ...{ readInput: noInput, lines: noInput, execute: noInput },
        openOutput: async () => undefined,
        readPassword: async () => rootCredentials.password,
        interruption: () => new AbortController().signal,
      },
    );
    this.process.kill();
    this.#site.checkText("etcdctl", output);
    this.#site.note(`etcdctl ${args.join(" ")}: exit code ${exitCode}\n${output.trimEnd()}`);
    return { exitCode, output };
  }

  load(bucket: Bucket): Load {
    const { modules, globals } = nodeHost(this.env);
    const connect = (options: EtcdClientOptions & { transport?: EtcdClientOptions }): EtcdClient =>
      this.client(this.#site.network((options.transport ?? options).endpoints), options);
    // The fallback to HTTP/1.1 at a quarantined member is left out.
    function DiagnosticTransport({ endpoints }: EtcdClientOptions): object {
      return { endpoints };
    }
    function SimClient(options: EtcdClientOptions): EtcdClient {
      return connect(options);
    }
    const getResponse = (url: URL, { timeoutMs, post }: { timeoutMs: number; post?: HttpPost }) =>
      this.#request(url, timeoutMs, post);
    const getText = (url: URL, options: { timeoutMs: number }) =>
      getResponse(url, options).then(({ status, text }) => (status === 200 ? text : undefined));
    const load: Load = this.#site.loader({
      globals,
      modules: {
        ...modules,
        "@etcd-ts/client": { EtcdClient: SimClient, SocketTransport: undefined },
        "@etcd-ts/grpc": { dial: undefined, httpDialer: undefined, neverProxy: () => {} },
        "ctl/diagnostic-transport": { DiagnosticTransport },
        "backup/s3-store": bucket.module(this.env, () => load),
        "ctl/member-http": { getResponse, getText },
      },
    });
    return load;
  }

  async #request(url: URL, timeoutMs: number, post: HttpPost | undefined): Promise<HttpResponse> {
    if (url.port === "2380") {
      const request = { url: url.href, method: "GET", headers: {}, timeoutMs, responseBytesMax: 1 << 20 } as const;
      const { status, body } = await this.env.network.post(request);
      return { status, headers: {}, text: Buffer.from(body).toString() };
    }
    const server = this.#site.processes.find(({ node }) => node.clientUrl === url.origin);
    return new Promise((resolve, reject) => {
      if (server === undefined) return reject(Object.assign(new Error("connection refused"), { code: "ECONNREFUSED" }));
      this.process.setTimer(timeoutMs, () => reject(Object.assign(new Error("timeout"), { code: "ABORT_ERR" })));
      server.request(url.pathname + url.search, post).then(resolve, reject);
    });
  }
}
