/** Decides what the client ports serve over a member's life: nothing, then perhaps only a recovery, and then everything. */

import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import type { Member } from "../member/member.js";
import { peerConnectionUse } from "../platform/network/peer-http.js";
import { requestTimeoutMs } from "../request-timeout.js";
import { type ClientAccess, ClientPorts } from "./client-ports.js";
import type { MemberBackup } from "./continuous-backup.js";
import { serveWhileLeaderless } from "./leaderless-ports.js";
import { recoveryAccess } from "./recovery-access.js";
import { type ResourceSources, resourceMeter, type TlsInUse } from "./resource-rows.js";
import { securityMeter } from "./security-view.js";

export interface ClientSideParts {
  readonly access: ClientAccess;
  readonly tlsInUse: TlsInUse;
  readonly backup: MemberBackup | undefined;
  reopen(): void;
}

export class ClientSide {
  readonly #ports: ClientPorts;
  readonly #serveWhileLeaderless: () => (graceMs: number) => Promise<void>;
  #closeLeaderless: ((graceMs: number) => Promise<void>) | undefined;
  #graceMs: number;

  constructor(env: Env, config: MemberConfig, member: Member, { access, tlsInUse, backup, reopen }: ClientSideParts) {
    this.#graceMs = requestTimeoutMs(config);
    const adminRoute = recoveryAccess(env, config, member, {
      auditLines: access.auditLines,
      backups: backup && (() => backup.lastLife(member)),
      reopen: () => {
        // Without a quorum no call can end well. Only the response to the recovery has to be sent.
        this.#graceMs = config.heartbeatMs;
        reopen();
      },
    });
    const withRoute = { ...access, adminRoute };
    this.#ports = new ClientPorts(env, config, member, withRoute);
    const connections: ResourceSources["connections"] = () => {
      const { busy, busiestAddress } = this.#ports.connectionUse;
      const peers = peerConnectionUse(access.ports.peers.values());
      return { "client-connections": busy, "address-connections": busiestAddress, "peer-connections": peers };
    };
    member.metrics.resources = resourceMeter(env, config, member, { tls: tlsInUse, connections });
    member.metrics.security = securityMeter(config, tlsInUse);
    const startedMs = env.clock.now();
    member.metrics.uptimeSeconds = () => Math.floor((env.clock.now() - startedMs) / 1000);
    this.#serveWhileLeaderless = () => serveWhileLeaderless(env, config, member, withRoute);
  }

  get advertisedUrls(): readonly string[] {
    return this.#ports.advertisedUrls;
  }

  /** Call this when the member has been started. */
  start(): void {
    this.#ports.serveMetrics();
    this.#closeLeaderless = this.#serveWhileLeaderless();
  }

  /** Call this when the member is ready. */
  serve(): void {
    this.#ports.serve();
    void this.#closeLeaderless?.(this.#graceMs);
  }

  async close(): Promise<void> {
    await Promise.all([this.#closeLeaderless?.(this.#graceMs), this.#ports.close(this.#graceMs)]);
  }
}
