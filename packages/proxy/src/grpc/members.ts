/**
 * What the proxy says of members: itself, or with `--resolver-prefix` all proxies that are registered under it, so that
 * clients which look for endpoints stay with the proxies.
 *
 * Source: etcd server/proxy/grpcproxy/{cluster,register}.go, client/v3/naming/endpoints.
 */

import { hostname } from "node:os";
import { cluster } from "@etcd-ts/api";
import type { MemberInit } from "@etcd-ts/api/etcdserverpb";
import { type EtcdClient, Session, toText } from "@etcd-ts/client";
import type { MethodHandler } from "@etcd-ts/grpc";
import type { Logger } from "@etcd-ts/server/internal";
import { statusOf } from "./forward.js";

export interface ProxyRegistry {
  readonly client: EtcdClient;
  readonly logger: Logger;
  /** Where clients reach this proxy; not empty. */
  readonly advertised: string;
  /** Under which the proxies know each other; "" = they do not. */
  readonly prefix: string;
  /** Seconds that a proxy which has died stays registered. */
  readonly ttl: number;
}

/** Pause before the proxy tries to register again. */
const retryMs = 1_000;

/** Registers the proxy, and again when its lease is lost, for as long as the process lives. */
export async function keepRegistered({ client, logger, advertised, prefix, ttl }: ProxyRegistry): Promise<void> {
  const value = { Op: 0, Addr: advertised, Metadata: JSON.stringify({ name: hostname() }) };
  for (;;) {
    try {
      const session = await Session.create(client, { ttl });
      await client.kv.put(`${prefix}/${advertised}`, JSON.stringify(value), { lease: session.leaseId });
      logger.log("info", "registered session with lease", { addr: advertised, "lease-ttl": ttl });
      if (!session.lost.aborted) await new Promise((resolve) => session.lost.addEventListener("abort", resolve));
      logger.log("warn", "session expired; possible network partition or server restart");
    } catch (error) {
      logger.log("warn", "failed to create a session", { error });
    }
    await new Promise((resolve) => setTimeout(resolve, retryMs));
  }
}

export function memberListHandler(registry: ProxyRegistry): MethodHandler {
  const { response } = cluster.memberList;
  return {
    kind: "request",
    handle: (call) => {
      listProxies(registry).then(
        (members) => {
          const list = { members };
          call.respond(response.size(list), (target, offset) => void response.encode(list, target, offset));
        },
        (error: unknown) => call.end(statusOf(error)),
      );
    },
  };
}

async function listProxies({ client, advertised, prefix }: ProxyRegistry): Promise<readonly MemberInit[]> {
  const own = { name: hostname(), clientUrls: [advertised] };
  if (prefix === "") return [own];
  const { kvs } = await client.kv.get(`${prefix}/`, { prefix: true, serializable: true });
  const registered = kvs.flatMap(({ value }) => memberOf(toText(value)));
  return registered.length > 0 ? registered : [own];
}

/** None when the value was written by somebody else. */
function memberOf(text: string): readonly MemberInit[] {
  try {
    const { Addr, Metadata } = JSON.parse(text) as { readonly Addr?: unknown; readonly Metadata?: unknown };
    const { name } = JSON.parse(String(Metadata)) as { readonly name?: unknown };
    return typeof Addr === "string" ? [{ name: String(name ?? ""), clientUrls: [Addr] }] : [];
  } catch {
    return [];
  }
}
