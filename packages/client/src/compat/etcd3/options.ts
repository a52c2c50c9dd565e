/** How a client is set up. */

import type { TlsOptions } from "../../socket-transport.js";
import type { CallOptionsFactory } from "./calls.js";

/** A policy of the package `cockatiel`, or any object that calls `fn` and returns its result. */
export interface IPolicy {
  /** Calls the function, perhaps again, and resolves with its result. */
  execute<T>(fn: () => PromiseLike<T> | T): Promise<T>;
}

/** How a client reaches its servers, and what it does when they fail. */
export interface IOptions {
  /** One server or several: `host:port`, or an http or https URL. Default `127.0.0.1:2379`. */
  hosts?: string[] | string | undefined;
  /** PEM: the authority of the servers' certificates, and the client's own key and certificate. */
  credentials?: { rootCertificate?: Buffer | null; privateKey?: Buffer; certChain?: Buffer } | undefined;
  auth?: { username: string; password: string; callOptions?: CallOptionsFactory | undefined } | undefined;
  /** Options for every call. A call's own options take precedence. */
  defaultCallOptions?: CallOptionsFactory | undefined;
  /** One attempt to connect may take this many milliseconds. Default 30 000. */
  dialTimeout?: number | undefined;
  /**
   * Only the grpc-js options in `channelOptions` below have an effect: message sizes, keepalive, and the name in the
   * server's certificate.
   */
  grpcOptions?: Readonly<Record<string, unknown>> | undefined;
  /**
   * What calls are made through: `global` around all attempts, `host` (one for each host) around each of them. Default: the client
   * itself repeats what may be done twice, or was surely not done.
   */
  faultHandling?:
    | {
        /** The policy of one host, by its address. */
        host?: ((hostname: string) => IPolicy) | undefined;
        global?: IPolicy | undefined;
        /** Has no effect: pauses between attempts to watch again grow to a second. */
        watchBackoff?: unknown;
      }
    | undefined;
}

const defaultHost = "127.0.0.1:2379";

/** Throws for no hosts, and where only some of them are reached over TLS. */
export function hostsOf({ hosts = defaultHost, credentials }: IOptions): readonly string[] {
  const list = typeof hosts === "string" ? [hosts] : hosts;
  if (list.length === 0) throw new Error("Cannot construct an etcd client with no hosts specified");
  const secureCount = list.filter(isSecure).length;
  if (credentials === undefined && secureCount > 0 && secureCount < list.length)
    throw new Error("etcd3 cannot be configured with a mix of secure and insecure hosts");
  return list;
}

/** Credentials mean TLS whatever the hosts' URLs say. */
export function tlsOf(options: IOptions): TlsOptions | undefined {
  const { credentials, grpcOptions } = options;
  if (credentials === undefined && !hostsOf(options).some(isSecure)) return undefined;
  const serverName = grpcOptions?.["grpc.ssl_target_name_override"];
  return {
    ca: credentials?.rootCertificate ?? undefined,
    key: credentials?.privateKey,
    cert: credentials?.certChain,
    serverName: typeof serverName === "string" ? serverName : undefined,
  };
}

const channelOptions = {
  receiveMessageBytesMax: "grpc.max_receive_message_length",
  sendMessageBytesMax: "grpc.max_send_message_length",
  keepaliveTimeMs: "grpc.keepalive_time_ms",
  keepaliveTimeoutMs: "grpc.keepalive_timeout_ms",
} as const;

/** Returns the limits that were given. It leaves out −1, which is grpc-js's value for "no limit". */
export function limitsOf({ grpcOptions = {} }: IOptions): Partial<Record<keyof typeof channelOptions, number>> {
  const given = Object.entries(channelOptions).map(([name, option]) => [name, grpcOptions[option]] as const);
  return Object.fromEntries(given.filter(([, value]) => typeof value === "number" && value >= 0));
}

export function withoutProtocol(host: string): string {
  return host.replace(/^https?:\/\//, "");
}

function isSecure(host: string): boolean {
  return host.startsWith("https:");
}
