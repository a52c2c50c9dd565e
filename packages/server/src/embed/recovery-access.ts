/** Connects the route of `etcdctl recover` with a member: it checks who asks, and writes the audit record. */

import { errorSpecs, type RecoveryRequest, type RecoveryResponse, recoveryPath } from "@etcd-ts/api";
import { shortened } from "@etcd-ts/cli";
import type { AdminRoute } from "@etcd-ts/grpc";
import { type RecoveryPorts, RecoveryService } from "../bootstrap/recovery-service.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Env, LineSink } from "../env.js";
import { isRelayedRequest } from "../http/access.js";
import { guarding, type MemberExchange } from "../http/guarded-exchange.js";
import { type Password, recoveryRoute, respond } from "../http/recovery-route.js";
import type { Member } from "../member/member.js";
import { plainStatusOf } from "../refusal.js";

export interface RecoveryAccessPorts extends RecoveryPorts {
  readonly auditLines: LineSink | undefined;
  /** Closes the member, and opens it again. */
  reopen(): void;
}

export function recoveryAccess(env: Env, config: MemberConfig, member: Member, ports: RecoveryAccessPorts): AdminRoute {
  const service = new RecoveryService(env, config, member, ports);
  const route = recoveryRoute(async (exchange, request, password) => {
    const { user, refusal } = await authorize(member, exchange, request, password);
    const response = refusal ?? (await service.handle(request));
    const { address, commonName } = exchange.peer;
    const record = {
      ...{ ts: new Date(env.clock.wallTime()).toISOString(), event: "recovery", request },
      ...{ user: shortened(user) || undefined, common_name: commonName && shortened(commonName), address },
      ...{ result: response.kind, reason: "reason" in response ? response.reason : undefined },
    };
    ports.auditLines?.write(`${JSON.stringify(record)}\n`);
    respond(exchange, response);
    if (response.kind === "accepted") ports.reopen();
  });
  return { path: recoveryPath, handler: guarding(route, env.logger) };
}

async function authorize(
  member: Member,
  exchange: MemberExchange,
  { action }: RecoveryRequest,
  password: Password | undefined,
): Promise<{ readonly user: string; readonly refusal?: RecoveryResponse }> {
  const { auth, authentication, quarantine, membership, memberId } = member;
  const unavailable = (reason: string) =>
    ({ user: "", refusal: { kind: "failed", code: "unavailable", reason } }) as const;
  // Its table of users may be damaged or empty, and an empty one lets everybody in.
  if (quarantine.isActive) return unavailable("this member is quarantined");
  if (membership.member(memberId) === undefined) return unavailable("this member does not have the cluster's data yet");
  // A promotion needs a quorum, so it is decided by the current users and roles.
  if (action === "promote" && (member.leader === 0n || !(await isCurrent(member)))) {
    return unavailable("this member has no leader");
  }
  const peer = isRelayedRequest(exchange) ? { commonName: undefined } : exchange.peer;
  const call = { header: (name: string) => exchange.headers[name], peer };
  const caller = await authentication.checkLocally(call, password, exchange);
  const denial = "refusal" in caller ? caller.refusal : auth.refuseAdmin(caller);
  const user = "refusal" in caller ? (password?.name ?? "") : caller.username;
  if (denial === undefined) return { user };
  const code = denial === "requestTooManyRequests" ? "unavailable" : "denied";
  const text = typeof denial === "string" ? errorSpecs[denial].message : plainStatusOf(denial).message;
  const reason = `${text} (a recovery needs the password or the certificate of a user with the root role)`;
  return { user, refusal: { kind: "failed", code, reason } };
}

function isCurrent(member: Member): Promise<boolean> {
  return new Promise((resolve) => member.linearizableRead((refusal) => resolve(refusal === undefined)));
}
