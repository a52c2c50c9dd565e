/** Random changes to every part of a cluster's replicated state, over so few names that they often undo each other. */

import { type EtcdClient, isEtcdError, op } from "@etcd-ts/client";
import type { ClusterState } from "./state.js";
import { rootPassword, type Subject } from "./subject.js";

/** A uniform integer in [0, count). */
export type Below = (count: number) => number;

/** One request that may make a revision but changes nothing else. */
export function changeKeys(client: EtcdClient, state: ClusterState, below: Below): Promise<unknown> {
  const key = `k${below(6)}`;
  const value = `v${below(3)}`;
  const [lease = "0"] = state.leases[below(state.leases.length + 1)]?.split(":") ?? [];
  const choices = [
    () => client.kv.put(key, value),
    () => client.kv.put(key, value, { lease: BigInt(lease) }),
    () => client.kv.put(key, value, { lease: BigInt(lease) }),
    () => client.kv.delete(key, { prefix: false }),
    () => client.kv.txn({ success: [op.put("a", value), op.delete("k1", { rangeEnd: "k3" }), op.put("z", key)] }),
    () => (below(3) === 0 ? client.kv.delete("", { prefix: true }) : client.kv.put(key, value)),
  ];
  return unlessRefused(choices[below(choices.length)]?.());
}

/** Changes leases, users, roles, alarms or the compaction revision. Only a revocation may make a revision. */
export function changeOtherState(subject: Subject, state: ClusterState, below: Below): Promise<unknown> {
  const { client } = subject;
  const { auth, lease } = client;
  const [id, user, role] = [BigInt(1 + below(4)), `u${below(2)}`, `r${below(2)}`];
  const toggleAuth = () => (state.auth.includes("enabled true") ? auth.disable() : enableAuth(client));
  const choices = [
    () => lease.grant(1000 + below(3), { id }),
    () => lease.grant(1000 + below(3), { id }),
    () => lease.revoke(id),
    () => lease.revoke(id),
    () =>
      state.auth.some((line) => line.startsWith(`user ${user}`)) ? auth.userDelete(user) : auth.userAdd(user, "x"),
    () => (state.auth.some((line) => line.startsWith(`role ${role}`)) ? auth.roleDelete(role) : auth.roleAdd(role)),
    () =>
      below(2) === 0
        ? auth.userGrantRole(user, role)
        : auth.roleGrantPermission(role, { type: "READ", key: `k${below(2)}` }),
    toggleAuth,
    () => setAlarm(subject, state.alarms.length === 0),
    () => client.kv.compact(Math.max(1, state.revision - below(6)), { physical: true }),
  ];
  // An alarm stops writes, so it should not last long.
  return unlessRefused(
    state.alarms.length > 0 && below(2) === 0 ? setAlarm(subject, false) : choices[below(choices.length)]?.(),
  );
}

export async function enableAuth({ auth }: EtcdClient): Promise<void> {
  await unlessRefused(auth.userAdd("root", rootPassword));
  await unlessRefused(auth.roleAdd("root"));
  await auth.userGrantRole("root", "root");
  await auth.enable();
}

/** Raises or clears the NOSPACE alarm of a member 7. */
export async function setAlarm(
  { client, endpoint }: Pick<Subject, "client" | "endpoint">,
  isRaised: boolean,
): Promise<void> {
  // The SDK has no call that raises one.
  const { token = "" } = (await client.auth.status()).enabled
    ? await client.auth.authenticate("root", rootPassword)
    : {};
  const response = await fetch(`http://${endpoint.replace("http://", "")}/v3/maintenance/alarm`, {
    method: "POST",
    headers: token === "" ? {} : { authorization: token },
    body: JSON.stringify({ action: isRaised ? "ACTIVATE" : "DEACTIVATE", memberID: "7", alarm: "NOSPACE" }),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
}

/** The codes of invalid arguments, unknown names, exhausted space, failed preconditions and compacted revisions. */
const refusalCodes: readonly number[] = [3, 5, 8, 9, 11];

async function unlessRefused(request: Promise<unknown> | undefined): Promise<void> {
  try {
    await request;
  } catch (error) {
    if (!isEtcdError(error) || !refusalCodes.includes(error.code)) throw error;
  }
}
