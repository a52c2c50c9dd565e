/** Maintenance of members. Calls that take an endpoint go to that member. Source: etcd client/v3/maintenance.go. */

import { backup, load, maintenance, space } from "@etcd-ts/api";
import type { JournalResponse } from "@etcd-ts/api/backuppb";
import {
  AlarmRequest_AlarmAction,
  type AlarmResponse,
  AlarmType,
  type DefragmentResponse,
  DowngradeRequest_DowngradeAction,
  type DowngradeResponse,
  type HashKVResponse,
  type HashResponse,
  type MoveLeaderResponse,
  type SnapshotResponse,
  type StatusResponse,
} from "@etcd-ts/api/etcdserverpb";
import type { ClientsResponse, TopResponse } from "@etcd-ts/api/loadpb";
import type { UsageResponse } from "@etcd-ts/api/spacepb";
import type { Caller, CallOptions, WithHeader } from "./caller.js";

/** The member that gets the request. By default it is chosen round-robin. */
export interface EndpointOptions extends CallOptions {
  readonly endpoint?: string | undefined;
}

const repeatable = { repeatable: true };
const once = { repeatable: false };

/** The service Maintenance: members one by one. Source: etcd rpc.proto, service Maintenance. */
export class MaintenanceClient {
  readonly #caller: Caller;

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /** Version, sizes in bytes, leader and raft state of a member. */
  status(options: EndpointOptions = {}): Promise<WithHeader<StatusResponse>> {
    return this.#caller.unary(maintenance.status, {}, { ...repeatable, endpoint: options.endpoint }, options);
  }

  /** Alarms that are raised. */
  alarmList(options: CallOptions = {}): Promise<WithHeader<AlarmResponse>> {
    return this.#alarm("GET", 0n, "NONE", options);
  }

  /** Ends one alarm, as `alarmList` names it; responds with what was ended. */
  alarmDisarm(
    memberId: bigint,
    alarm: keyof typeof AlarmType,
    options: CallOptions = {},
  ): Promise<WithHeader<AlarmResponse>> {
    return this.#alarm("DEACTIVATE", memberId, alarm, options);
  }

  /** Gives the database's free pages back. Has no deadline of its own. */
  defragment(options: EndpointOptions = {}): Promise<WithHeader<DefragmentResponse>> {
    const rules = { ...once, endpoint: options.endpoint, untimed: true };
    return this.#caller.unary(maintenance.defragment, {}, rules, options);
  }

  /** Hash of the member's whole database. */
  hash(options: EndpointOptions = {}): Promise<WithHeader<HashResponse>> {
    return this.#caller.unary(maintenance.hash, {}, { ...repeatable, endpoint: options.endpoint }, options);
  }

  /** Hashes the keys and values up to `revision`; 0 means the current one. All members return the same hash. */
  hashKv(options: EndpointOptions & { readonly revision?: number } = {}): Promise<WithHeader<HashKVResponse>> {
    const { endpoint, revision } = options;
    return this.#caller.unary(maintenance.hashKv, { revision }, { ...repeatable, endpoint }, options);
  }

  /**
   * The prefixes that take the space of a member's database, the largest first. `depth`: how many parts between "/"
   * make one, 2 by default; `limit`: how many are returned, 0 means all. Members of Go etcd do not know the call:
   * `unimplemented`.
   */
  spaceUsage(
    options: EndpointOptions & { readonly depth?: number; readonly limit?: number } = {},
  ): Promise<WithHeader<UsageResponse>> {
    const { endpoint, depth, limit } = options;
    return this.#caller.unary(space.usage, { depth, limit }, { ...repeatable, endpoint, untimed: true }, options);
  }

  /**
   * Measures a member's requests for `durationMs` (default 2000), and resolves with the busiest prefixes, users and
   * addresses, the slowest requests and the lagging watchers. For root only. Go etcd responds `unimplemented`.
   */
  top(
    options: EndpointOptions & { readonly durationMs?: number; readonly depth?: number; readonly limit?: number } = {},
  ): Promise<WithHeader<TopResponse>> {
    const { endpoint, durationMs = 2000, depth, limit, timeoutMs = durationMs + 10_000 } = options;
    return this.#caller.unary(
      load.top,
      { durationMs, depth, limit },
      { ...repeatable, endpoint },
      { ...options, timeoutMs },
    );
  }

  /** The authorities and the expiring certificates of a member's connected clients. For root only. */
  clients(options: EndpointOptions = {}): Promise<WithHeader<ClientsResponse>> {
    return this.#caller.unary(load.clients, {}, { ...repeatable, endpoint: options.endpoint }, options);
  }

  /**
   * One page of a member's recent changes to leases, users, roles, alarms and the compaction revision, after the Raft
   * entry `afterIndex`. Backups use it. Members of Go etcd do not know the call: `unimplemented`.
   */
  journal(options: EndpointOptions & { readonly afterIndex?: number } = {}): Promise<WithHeader<JournalResponse>> {
    const { endpoint, afterIndex } = options;
    return this.#caller.unary(backup.journal, { afterIndex }, { ...repeatable, endpoint }, options);
  }

  /** The contacted member, which must be the leader, hands leadership to `targetId`. */
  moveLeader(targetId: bigint, options: EndpointOptions = {}): Promise<WithHeader<MoveLeaderResponse>> {
    const { endpoint } = options;
    return this.#caller.unary(maintenance.moveLeader, { targetId }, { ...repeatable, endpoint }, options);
  }

  /** The member's database as a file, piece by piece; the last 32 bytes are the SHA-256 of the others. */
  snapshot(options: EndpointOptions = {}): AsyncIterableIterator<SnapshotResponse> {
    return this.#caller.serverStream(maintenance.snapshot, {}, options);
  }

  /** Prepares the cluster for an older version, such as "3.6", or gives that up. */
  downgrade(
    action: keyof typeof DowngradeRequest_DowngradeAction,
    version: string,
    options: CallOptions = {},
  ): Promise<WithHeader<DowngradeResponse>> {
    const request = { action: DowngradeRequest_DowngradeAction[action], version };
    return this.#caller.unary(maintenance.downgrade, request, once, options);
  }

  #alarm(
    action: keyof typeof AlarmRequest_AlarmAction,
    memberId: bigint,
    alarm: keyof typeof AlarmType,
    options: CallOptions,
  ): Promise<WithHeader<AlarmResponse>> {
    const request = { action: AlarmRequest_AlarmAction[action], memberId, alarm: AlarmType[alarm] };
    return this.#caller.unary(maintenance.alarm, request, repeatable, options);
  }
}
