/**
 * The ports of a member, all bound before its data are touched: a start that fails at one of them has begun nothing, and
 * who connects early waits instead of being refused. Source: etcd server/embed/etcd.go StartEtcd.
 */

import { lstat, unlink } from "node:fs/promises";
import { connect } from "node:net";
import {
  BoundPort,
  type BoundPortOptions,
  bindHost,
  canonicalAddress,
  isUnspecified,
  joinHostPort,
  type PortService,
} from "@etcd-ts/grpc";
import type { MemberUrl } from "@etcd-ts/store";
import type { MemberConfig } from "../../config/member-config.js";

/** What one port serves to clients. */
export interface ClientPort extends Pick<PortService, "only"> {
  readonly port: BoundPort;
  /** `host:port`, or the path of a unix socket; with the port that was bound. */
  readonly address: string;
  /** Whether the system has chosen the port. */
  readonly isChosen: boolean;
  readonly isPlain: boolean;
  readonly isSecure: boolean;
}

export interface MemberPorts {
  /** By the URL's text. */
  readonly peers: ReadonlyMap<string, BoundPort>;
  readonly clients: readonly ClientPort[];
  readonly metrics: readonly ClientPort[];
  close(): Promise<void>;
}

type BoundUrls = Pick<
  MemberConfig,
  "listenClientHttpUrls" | "listenClientUrls" | "listenMetricsUrls" | "listenPeerUrls" | "socketReusePort"
>;

/** Rejects with the system's error when one of them cannot be bound; then none is. */
export async function bindPorts(config: BoundUrls): Promise<MemberPorts> {
  const { listenClientUrls, listenClientHttpUrls, listenMetricsUrls, listenPeerUrls } = config;
  const all = [...listenClientUrls, ...listenClientHttpUrls, ...listenMetricsUrls, ...listenPeerUrls].filter(
    ({ host }) => !isUnspecified(host),
  );
  const bound: BoundPort[] = [];
  const bind = async (url: MemberUrl, options?: BoundPortOptions): Promise<BoundPort> => {
    // A port that is also bound to one IPv6 address cannot be bound to all of them.
    const ipv4Only =
      url.host === "0.0.0.0" &&
      url.port !== "0" &&
      all.some((other) => other.port === url.port && other.host.includes(":"));
    const port = await bindUrl(url, { ...options, ipv4Only, reusePort: config.socketReusePort });
    bound.push(port);
    return port;
  };
  const close = async (): Promise<void> => {
    await Promise.all(bound.map((port) => port.close()));
  };
  const bindGroups = async (urls: readonly MemberUrl[], only?: PortService["only"]): Promise<ClientPort[]> => {
    const ports: ClientPort[] = [];
    for (const group of byAddress(urls)) ports.push(clientPort(group, await bind(group[0] as MemberUrl), only));
    return ports;
  };
  try {
    const peers = new Map<string, BoundPort>();
    // Members that start together ask each other what they know: they would wait for one another.
    for (const url of listenPeerUrls) peers.set(url.text, await bind(url, { closesEarly: true }));
    const isSplit = listenClientHttpUrls.length > 0;
    const clients = await bindGroups(listenClientUrls, isSplit ? "grpc" : undefined);
    clients.push(...(await bindGroups(listenClientHttpUrls, "http")));
    return { peers, clients, metrics: await bindGroups(listenMetricsUrls), close };
  } catch (error) {
    await close();
    throw error;
  }
}

/** http:// and https:// may share a port. Ports that the system is to choose are as many as there are URLs. */
function byAddress(urls: readonly MemberUrl[]): readonly (readonly MemberUrl[])[] {
  const groups = new Map<string, MemberUrl[]>();
  for (const [i, url] of urls.entries()) {
    const key = url.port === "0" ? String(i) : addressOf({ ...url, host: listenHost(url) }, url.port);
    groups.set(key, [...(groups.get(key) ?? []), url]);
  }
  return [...groups.values()];
}

function listenHost({ host }: MemberUrl): string {
  return isUnspecified(host) ? "::" : canonicalAddress(host);
}

function clientPort(urls: readonly MemberUrl[], port: BoundPort, only: PortService["only"]): ClientPort {
  const [first] = urls as readonly [MemberUrl];
  const isSecure = urls.some(isOverTls);
  const number = typeof port.address === "string" ? "" : String(port.address.port);
  return {
    port,
    address: addressOf(first, number),
    isChosen: first.port === "0",
    isSecure,
    isPlain: !urls.every(isOverTls),
    ...(only && { only }),
  };
}

export function isOverTls({ scheme }: MemberUrl): boolean {
  return scheme === "https" || scheme === "unixs";
}

function isSocketPath({ scheme }: MemberUrl): boolean {
  return scheme === "unix" || scheme === "unixs";
}

function addressOf(url: MemberUrl, port: string): string {
  return isSocketPath(url) ? url.host : joinHostPort(url.host, port);
}

/** Rejects with the system's error. */
export async function bindUrl(
  url: MemberUrl,
  options: BoundPortOptions & { readonly reusePort?: boolean } = {},
): Promise<BoundPort> {
  if (isSocketPath(url)) return bindSocketPath(url.host, options);
  const { host } = url;
  const port = Number(url.port || 0);
  if (options.reusePort !== true) return BoundPort.bind({ host, port }, options);
  // Node.js sets SO_REUSEPORT itself from version 22.12 on only.
  const { createReuseportFd } = await import("node-unix-socket");
  const bind = (address: string): number => createReuseportFd(port, address);
  return BoundPort.bind({ fd: options.ipv4Only === true ? bind(host) : await bindHost(host, bind) }, options);
}

/** A socket file that an earlier process has left behind is removed, unless a process is listening on it. */
async function bindSocketPath(path: string, options: BoundPortOptions): Promise<BoundPort> {
  try {
    return await BoundPort.bind({ path }, options);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE" || !(await isDeadSocket(path))) throw error;
    await unlink(path);
    return BoundPort.bind({ path }, options);
  }
}

async function isDeadSocket(path: string): Promise<boolean> {
  if (!(await lstat(path)).isSocket()) return false;
  return new Promise((resolve) => {
    const socket = connect({ path }, () => {
      socket.destroy();
      resolve(false);
    });
    socket.on("error", (error: NodeJS.ErrnoException) => resolve(error.code === "ECONNREFUSED"));
  });
}
