/** One life of `etcd` on a simulated machine: `startMember` as the program runs it, with ports that are not sockets. */

import type { AdminRoute } from "@etcd-ts/grpc";
import {
  connectInProcess,
  type GrpcServer,
  type GrpcServerOptions,
  type HttpExchange,
  type HttpHandler,
  type InProcessConnection,
} from "@etcd-ts/grpc";
import type { Etcd } from "@etcd-ts/server";
import { type EnteredMember, enterCluster, type Member, type Network } from "@etcd-ts/server/internal";
import type { LaunchParts, Node, Running } from "../cluster.js";
import type { Incarnation } from "../incarnation.js";
import { mountJoinFiles } from "../join-setup.js";
import type { Bucket } from "./bucket.js";
import type { Load, Loader } from "./loader.js";
import { nodeHost } from "./node-host.js";

export interface ProcessPorts extends LaunchParts {
  readonly loader: Loader;
  readonly bucket: Bucket;
  readonly flags: Readonly<Record<string, string>>;
  /** Whether it responds to its peers as a release without repair does. */
  readonly isEarlierRelease: () => boolean;
  /** Whether it has yet to get the data of a recovery. No auditor could judge its responses, so it gets no clients. */
  readonly isBehindRecovery: () => boolean;
  /** Its data are open, and it has sent no Raft message yet. */
  opened(opened: EnteredMember): void;
  /** It has not started, or cannot go on. `isRemoved`: it has learned that its id is not its own any more. */
  ended(error: Error, isRemoved: boolean): void;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly text: string;
}

export interface HttpPost {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

const reconnectMs = 100;
const processMetrics = {
  registerProcessMetrics: async () => {},
  fileDescriptorLimit: () => 65_536,
  openFiles: () => 50,
};
const newRoutes = /^\/members\/(repair|digest)/;
const hashRoutes = /\/members\/(hashkv|digest)/;

export class MemberProcess {
  readonly node: Node;
  readonly incarnation: Incarnation;
  /** Set once it runs Raft. */
  entered: EnteredMember | undefined;
  /** Set while its client port serves gRPC. */
  connection: InProcessConnection | undefined;
  /** Set once its start has ended. */
  etcd: Etcd | undefined;
  #isOutsider = false;
  readonly #running: Running;
  #http: HttpHandler | undefined;
  #adminRoute: AdminRoute | undefined;
  #dismissClients: (() => void) | undefined;

  constructor(node: Node, running: Running) {
    this.node = node;
    this.incarnation = running.incarnation;
    this.#running = running;
    this.incarnation.onDeath(() => this.connection?.close());
  }

  get member(): Member | undefined {
    return this.entered?.member;
  }

  get isServing(): boolean {
    return this.#http !== undefined;
  }

  /** It runs under an identity that is not a member of the cluster. The workload and its auditors do not see it. */
  get isOutsider(): boolean {
    return this.#isOutsider;
  }

  set isOutsider(isOutsider: boolean) {
    this.#isOutsider = isOutsider;
    this.#publish();
  }

  start(ports: ProcessPorts): void {
    const { env, limits } = ports;
    mountJoinFiles(env.disk, () => this.node.clusterSize);
    let isRemoved = false;
    const enter: typeof enterCluster = async (ownEnv, config, options) => {
      const removed: typeof options.removed = (...reason) => {
        isRemoved = true;
        options.removed(...reason);
      };
      const entered = await enterCluster(ownEnv, config, {
        ...options,
        removed,
        limits,
        listenUrls: [this.node.peerUrl],
      });
      if (this.incarnation.alive) ports.opened(entered);
      const connect = async (): Promise<void> => {
        await entered.connect([this.node.peerUrl]);
        this.entered = entered;
        this.#publish();
      };
      return { ...entered, connect };
    };
    const port = { address: "127.0.0.1:2379", isPlain: true, port: { serve: () => {} } };
    const { modules, globals } = nodeHost(env);
    const load: Load = ports.loader({
      globals,
      modules: {
        ...modules,
        "@etcd-ts/grpc": { GrpcServer: this.#serverClass(ports) },
        "backup/s3-store": ports.bucket.module(
          env,
          () => load,
          () => !this.#isOutsider,
        ),
        "server/embed/enter-cluster": { enterCluster: enter },
        "server/platform/memory/host": { memoryBytes: () => 2 ** 33 },
        "server/platform/lmdb/lmdb-probe": { probeLmdb: async () => {} },
        "server/platform/network/ports": {
          bindPorts: async () => ({ clients: [port], metrics: [], peers: new Map(), close: async () => {} }),
        },
        "server/platform/process/process-facts": {
          processFacts: { commandLine: [], fileDescriptorLimit: 65_536, memory: () => ({}) },
        },
        "server/platform/process/process-metrics": processMetrics,
      },
    });
    const network: Network = {
      ...env.network,
      // Such a replica does not check itself, so that it is the leader that finds its wrong data.
      post: (request) =>
        this.node.isReplica && ports.isEarlierRelease() && hashRoutes.test(request.url)
          ? Promise.reject(new Error("connection refused"))
          : env.network.post(request),
      serve: (url, handler) =>
        env.network.serve(url, (request) =>
          ports.isEarlierRelease() && newRoutes.test(request.target) ? request.respond(404, {}, "") : handler(request),
        ),
    };
    const ended = (error: Error): void => {
      if (this.incarnation.alive) ports.ended(error, isRemoved);
    };
    load("etcd")
      .startMember(ports.config(ports.flags), { env: { ...env, network }, onFailure: ended })
      .then((etcd) => {
        this.etcd = etcd;
      }, ended);
  }

  /** Closes the gRPC connection, which is opened again when the member may serve. */
  dismissClients(): void {
    this.#dismissClients?.();
  }

  /** A GET or a POST at the client port. Never settles if the process dies first. */
  request(target: string, post?: HttpPost): Promise<HttpResponse> {
    const http = target === this.#adminRoute?.path ? this.#adminRoute.handler : this.#http;
    if (http === undefined)
      return Promise.reject(Object.assign(new Error("connection refused"), { code: "ECONNREFUSED" }));
    const headers = { host: new URL(this.node.clientUrl).host, ...post?.headers };
    return new Promise((resolve) => {
      const exchange = {
        ...{ protocol: "HTTP/1.1", method: post === undefined ? "GET" : "POST", target, headers },
        ...{ peer: { address: "127.0.0.1:1", tls: false, commonName: undefined }, ended: false },
        ...{ onCancel: () => {}, onDrain: () => {} },
        receive: ({ onData, onEnd }) => {
          if (post === undefined) return;
          onData(Buffer.from(post.body));
          onEnd();
        },
        respond: (status, own, body) => resolve({ status, headers: own, text: Buffer.from(body).toString() }),
      } as const satisfies Partial<HttpExchange>;
      this.incarnation.schedule(0.5, () => http(exchange as unknown as HttpExchange));
    });
  }

  /** Stands for `GrpcServer`. Only that of the client port is ever asked to serve. */
  #serverClass({ env, isBehindRecovery }: ProcessPorts): unknown {
    const disconnect = (): void => {
      const { connection } = this;
      this.connection = undefined;
      this.#publish();
      connection?.close();
    };
    const connect = (options: GrpcServerOptions): void => {
      if (this.#http !== options.http) return;
      if (options.refusal?.() !== undefined || isBehindRecovery())
        return void env.clock.setTimer(reconnectMs, () => connect(options));
      this.connection = connectInProcess(options.services, env.clock);
      this.#publish();
    };
    const close = async (options: GrpcServerOptions): Promise<void> => {
      if (this.#http !== options.http) return;
      this.#http = this.#adminRoute = this.#dismissClients = undefined;
      disconnect();
    };
    const dismiss = (options: GrpcServerOptions): void => {
      if (this.connection === undefined) return;
      disconnect();
      connect(options);
    };
    type Server = Pick<
      GrpcServer,
      "acceptorOf" | "close" | "closeGradually" | "connectionUse" | "dismissRefused" | "serve"
    >;
    const server = (options: GrpcServerOptions): Server => ({
      // What a member serves before it has had a leader is not simulated.
      acceptorOf: () => () => {},
      // Connections have no limit here.
      connectionUse: { busy: { used: 0, limit: 0 }, busiestAddress: { used: 0, limit: 0 } },
      serve: () => {
        this.#http = options.http;
        this.#adminRoute = options.adminRoute;
        this.#dismissClients = () => dismiss(options);
        connect(options);
      },
      dismissRefused: () => dismiss(options),
      close: () => close(options),
      closeGradually: () => close(options),
    });
    function SimServer(options: GrpcServerOptions): object {
      return server(options);
    }
    return SimServer;
  }

  #publish(): void {
    const visible = this.#isOutsider ? undefined : this;
    this.#running.member = visible?.member;
    this.#running.log = visible?.entered?.log;
    this.#running.connection = visible?.connection;
    this.node.memberId = visible?.member?.memberId ?? this.node.memberId;
    this.node.hasServed ||= this.node.serving;
  }
}
