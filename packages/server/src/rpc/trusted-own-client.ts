/** A client within the process that may do everything, whatever users there are. */

import type { EtcdClient } from "@etcd-ts/client";
import type { MemberConfig } from "../config/member-config.js";
import type { Member } from "../member/member.js";
import { Admission } from "./admission.js";
import { authServices } from "./auth.js";
import { backupServices } from "./backup.js";
import { kvServices } from "./kv.js";
import { leaseServices } from "./lease.js";
import { maintenanceServices } from "./maintenance.js";
import { ownClient } from "./own-client.js";
import { watchServices } from "./watch.js";

/** Creates a client for the member itself, or for the program that embeds it. */
export function trustedOwnClient(member: Member, config: MemberConfig): EtcdClient {
  const { clock, logger, metrics, requests, electionTimeoutMs, authentication, quarantine } = member;
  const owner = {
    ...{ clock, logger, metrics, requests, electionTimeoutMs, quarantine, leader: 0n, isLearner: false },
    authentication: {
      permissions: 0,
      callerOf: () => authentication.member,
      learn: (_call: unknown, done: () => void) => done(),
    },
  };
  const services = [
    kvServices(member, config),
    leaseServices(member),
    authServices(member),
    watchServices(member, { ...config, progressNotifyMs: 0 }),
    maintenanceServices(member),
    backupServices(member),
  ];
  return ownClient(new Admission(owner).admitOwn(services), clock);
}
