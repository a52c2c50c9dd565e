/** A cluster's whole replicated state in one shape, read through the client API or from the rows of a backup. */

import { latin1FromBytes } from "@etcd-ts/api";
import { decodeRole, decodeUser, type Permission } from "@etcd-ts/api/authpb";
import { decodeAlarmMember } from "@etcd-ts/api/etcdserverpb";
import { decodeKeyValue, type KeyValue } from "@etcd-ts/api/mvccpb";
import { eachRow, type RestorePoint } from "@etcd-ts/backup";
import type { EtcdClient } from "@etcd-ts/client";
import { decodeLeaseRow, decodeRevisionKey } from "@etcd-ts/store";

/** Lists are sorted. */
export interface ClusterState {
  readonly revision: number;
  readonly keys: readonly string[];
  readonly auth: readonly string[];
  readonly leases: readonly string[];
  readonly alarms: readonly string[];
  /** 0 = never. */
  readonly compaction: number;
}

export async function keysOf(client: EtcdClient): Promise<Pick<ClusterState, "revision" | "keys">> {
  const { header, kvs } = await client.kv.get("", { prefix: true });
  return { revision: header.revision, keys: kvs.map(keyText).sort() };
}

export async function stateOf(client: EtcdClient): Promise<ClusterState> {
  const { auth, lease, maintenance } = client;
  const [keys, status, { users }, { roles }, { leases }, { alarms }, { compactRevision }] = await Promise.all([
    keysOf(client),
    auth.status(),
    auth.userList(),
    auth.roleList(),
    lease.list(),
    maintenance.alarmList(),
    maintenance.hashKv(),
  ]);
  const accounts = await Promise.all([
    ...users.map(async (name) => `user ${name}: ${(await auth.userGet(name)).roles}`),
    ...roles.map(async (name) => roleText(name, (await auth.roleGet(name)).perm)),
  ]);
  const ttls = await Promise.all(leases.map(async ({ id }) => `${id}: ${(await lease.timeToLive(id)).grantedTtl}`));
  return {
    ...keys,
    auth: [...accounts, `enabled ${status.enabled}`, `revision ${status.authRevision}`].sort(),
    leases: ttls.sort(),
    alarms: alarms.map(({ memberId, alarm }) => `${memberId}: ${alarm}`).sort(),
    compaction: Math.max(0, compactRevision),
  };
}

export async function restoredStateOf(point: RestorePoint): Promise<ClusterState> {
  const keys = new Map<string, string>();
  const lists = { accounts: [] as string[], leases: [] as string[], alarms: [] as string[] };
  const found = { revision: 1, compaction: 0, enabled: false, authRevision: 1n };
  await eachRow(point, (bucket, key, value) => {
    const name = latin1FromBytes(key);
    if (bucket === "key") {
      const { main, tombstone } = decodeRevisionKey(key);
      const record = decodeKeyValue(value);
      found.revision = main;
      if (tombstone) keys.delete(latin1FromBytes(record.key));
      // A restore that bumps the revision adds a record without a key.
      else if (record.key.length > 0) keys.set(latin1FromBytes(record.key), keyText(record));
    } else if (bucket === "authUsers") lists.accounts.push(`user ${name}: ${decodeUser(value).roles}`);
    else if (bucket === "authRoles") lists.accounts.push(roleText(name, decodeRole(value).keyPermission));
    else if (bucket === "lease") lists.leases.push(`${decodeLeaseRow(value).id}: ${decodeLeaseRow(value).ttl}`);
    else if (bucket === "alarm")
      lists.alarms.push(`${decodeAlarmMember(key).memberId}: ${decodeAlarmMember(key).alarm}`);
    else if (name === "authEnabled") found.enabled = value[0] === 1;
    else if (name === "authRevision") found.authRevision = Buffer.from(value).readBigUInt64BE();
    else if (name === "scheduledCompactRev") found.compaction = decodeRevisionKey(value).main;
    return undefined;
  });
  return {
    revision: Math.max(found.revision, found.compaction),
    keys: [...keys.values()].sort(),
    auth: [...lists.accounts, `enabled ${found.enabled}`, `revision ${found.authRevision}`].sort(),
    leases: lists.leases.sort(),
    alarms: lists.alarms.sort(),
    compaction: found.compaction,
  };
}

/** Ids of the leases that keys name but that do not exist: such keys would never expire. */
export function missingLeases({ keys, leases }: ClusterState): readonly string[] {
  const named = keys.map((text) => text.slice(text.lastIndexOf(" ") + 1)).filter((id) => id !== "0");
  return named.filter((id) => !leases.some((lease) => lease.startsWith(`${id}:`)));
}

function keyText({ key, value, createRevision, modRevision, version, lease }: KeyValue): string {
  return `${latin1FromBytes(key)}=${latin1FromBytes(value)} ${createRevision} ${modRevision} ${version} ${lease}`;
}

/** The API shows made-up permissions for the role root. */
function roleText(name: string, permissions: readonly Permission[]): string {
  const shown = name === "root" ? [] : permissions;
  return `role ${name}: ${shown.map(({ key, permType }) => `${latin1FromBytes(key)}/${permType}`)}`;
}
