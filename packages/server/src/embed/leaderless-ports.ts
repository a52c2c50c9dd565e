/**
 * The client ports of a member that has had no leader since its start. They serve only what a recovery needs: its route,
 * and the cluster report. gRPC connections are refused and all probes fail, so that clients go on avoiding the member.
 */

import { leaderlessTimeoutsMin } from "@etcd-ts/api";
import type { AdminRoute } from "@etcd-ts/grpc";
import { GrpcServer, type PortService } from "@etcd-ts/grpc";
import { clusterSurvey } from "../cluster-report/survey.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Env, Timer } from "../env.js";
import { withAccess } from "../http/access.js";
import { reportHandler } from "../http/console.js";
import { guarding, type MemberHandler } from "../http/guarded-exchange.js";
import { hostRule } from "../http/hosts.js";
import { plainError, respondWith } from "../http/response.js";
import { pathOf } from "../http/target.js";
import type { Member } from "../member/member.js";
import type { ClientPort } from "../platform/network/ports.js";
import { tlsGuard } from "../platform/security/tls.js";
import type { ClientAccess } from "./client-ports.js";

const connectionsMax = 1024;
const reason = "this member has had no quorum since it started";

/** The ports stay bound, and the member's own server takes them over. Returns what ends the wait or closes the connections. */
export function serveWhileLeaderless(
  env: Env,
  config: MemberConfig,
  member: Member,
  { ports, tls, adminRoute }: ClientAccess & { readonly adminRoute: AdminRoute },
): (graceMs: number) => Promise<void> {
  let server: GrpcServer | undefined;
  let closed: Promise<void> | undefined;
  const open = (): void => {
    const http = guarding(reportOnly(env, config, member), env.logger);
    const opened = new GrpcServer({ services: new Map(), http, adminRoute, refusal: () => reason, connectionsMax });
    server = opened;
    for (const client of ports.clients) {
      const accept = opened.acceptorOf(portServiceOf(env, config, { tls }, client));
      client.port.serve((socket) => (closed === undefined ? accept(socket) : socket.destroy()));
    }
    env.logger.log("warn", `${reason}; its client ports serve only "etcdctl doctor" and "etcdctl recover"`);
  };
  let timer: Timer | undefined;
  const wait = (): void => {
    timer = env.clock.setTimer(leaderlessTimeoutsMin * config.electionMs, () =>
      member.leader === 0n ? open() : wait(),
    );
  };
  // A quarantine makes the member's own server open the ports, and that must keep them.
  if (!member.quarantine.isActive) wait();
  const stopListening = member.quarantine.onChange(() => timer?.cancel());
  return (graceMs) => {
    timer?.cancel();
    stopListening();
    closed ??= server?.close(graceMs) ?? Promise.resolve();
    return closed;
  };
}

/** How a client port takes connections before the member's own server does. */
export function portServiceOf(
  env: Env,
  config: MemberConfig,
  { tls }: Pick<ClientAccess, "tls">,
  { isSecure, isPlain, only }: ClientPort,
): PortService {
  const guard = tlsGuard(config.clientTls, env, { endpoint: "client", checksAddress: false });
  const secure: PortService = isSecure && tls !== undefined ? { tls, guard, takesPlain: isPlain } : {};
  return { ...secure, ...(only && { only }) };
}

function reportOnly(env: Env, config: MemberConfig, member: Member): MemberHandler {
  const survey = clusterSurvey(member, env.network);
  const report = reportHandler(async () => JSON.stringify(await survey()));
  const unavailable = respondWith(() => plainError(503, reason));
  const hasReport = config.enableConsole && config.enableGrpcGateway;
  const hosts = hostRule({
    whitelist: config.hostWhitelist,
    listenUrls: [...config.listenClientUrls, ...config.listenClientHttpUrls],
    advertisedUrls: config.advertiseClientUrls,
  });
  const handler: MemberHandler = (exchange) =>
    (hasReport && pathOf(exchange) === "/console/cluster.json" ? report : unavailable)(exchange);
  return withAccess(handler, { cors: config.cors, hosts });
}
