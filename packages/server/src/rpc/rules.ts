/**
 * What admission asks of a call, RPC by RPC. A new RPC has no rule yet, and the types fail.
 *
 * Source: etcd server/etcdserver/api/v3rpc/util.go.
 */

import { auth, backup, cluster, election, kv, lease, load, lock, maintenance, space, watch } from "@etcd-ts/api";
import { retries } from "@etcd-ts/api/services";

export interface Rule {
  /**
   * Whether a learner without `--replica` serves it. It may be far behind, so it serves only requests about its own
   * state. "serializable" means only when the request accepts the member's local data.
   */
  readonly learner: "serves" | "refuses" | "serializable";
  /**
   * Says who may call the method while authentication is on: anybody, any authenticated user, or only root. With
   * "judged" it depends on what the request touches, which is checked at the read or when the entry is applied.
   */
  readonly access: "anybody" | "user" | "root" | "judged";
}

const services = { auth, backup, cluster, election, kv, lease, load, lock, maintenance, retries, space, watch };
type Services = typeof services;

const judged: Rule = { learner: "refuses", access: "judged" };
const users: Rule = { learner: "refuses", access: "user" };
const root: Rule = { learner: "refuses", access: "root" };

/** The rules are indexed by service and method, as `@etcd-ts/api` names them. */
const rules: { readonly [Name in keyof Services]: { readonly [Method in keyof Services[Name]]: Rule } } = {
  auth: {
    authEnable: root,
    authDisable: root,
    authStatus: judged,
    authenticate: { learner: "refuses", access: "anybody" },
    userAdd: root,
    userGet: judged,
    userList: root,
    userDelete: root,
    userChangePassword: root,
    userGrantRole: root,
    userRevokeRole: root,
    roleAdd: root,
    roleGet: judged,
    roleList: root,
    roleDelete: root,
    roleGrantPermission: root,
    roleRevokePermission: root,
  },
  backup: {
    journal: { learner: "serves", access: "root" },
  },
  cluster: {
    memberAdd: root,
    memberRemove: root,
    memberUpdate: root,
    memberList: users,
    memberPromote: root,
  },
  election: {
    campaign: judged,
    proclaim: judged,
    leader: judged,
    observe: judged,
    resign: judged,
  },
  kv: {
    range: { learner: "serializable", access: "judged" },
    rangeStream: judged,
    put: judged,
    deleteRange: judged,
    txn: judged,
    compact: root,
  },
  lease: {
    leaseGrant: users,
    leaseRevoke: users,
    leaseKeepAlive: judged,
    leaseTimeToLive: users,
    leaseLeases: judged,
  },
  load: {
    clients: { learner: "serves", access: "root" },
    quotas: root,
    top: { learner: "serves", access: "root" },
  },
  lock: {
    lock: judged,
    unlock: judged,
  },
  maintenance: {
    alarm: users,
    status: { learner: "serves", access: "user" },
    defragment: root,
    hash: root,
    hashKv: root,
    snapshot: { learner: "serves", access: "root" },
    moveLeader: root,
    downgrade: root,
  },
  retries: {
    position: { learner: "serves", access: "anybody" },
  },
  space: {
    usage: { learner: "serves", access: "root" },
  },
  watch: {
    watch: judged,
  },
};

const rulesByPath: ReadonlyMap<string, Rule> = new Map(
  Object.entries(services).flatMap(([name, service]) => {
    const ofService: Readonly<Record<string, Rule>> = rules[name as keyof Services];
    return Object.entries(service).map(([method, { path }]) => [path, ofService[method] as Rule] as const);
  }),
);

/** Returns undefined for a method that is not etcd's own. Any client that may connect may call such a method. */
export function ruleOf(path: string): Rule | undefined {
  return rulesByPath.get(path);
}
